public import ConclavePlatform

/// A set of watched descriptors. Its own descriptor is readable while it has events. The owner closes it.
@usableFromInline
package struct Epoll: Sendable {
    /// Space for the events of one wait.
    @usableFromInline
    package struct Events {
        @inlinable package static var capacity: Int { Int(CONCLAVE_EPOLL_BATCH) }

        @usableFromInline var all = [conclave_epoll_event](repeating: conclave_epoll_event(), count: capacity)
        @usableFromInline var count = 0

        package init() {}

        @inlinable package var indices: Range<Int> { 0..<count }

        /// The bits of `readiness` are 1 for readable, 2 for writable and 4 for a hang-up.
        @inlinable
        package subscript(index: Int) -> (token: UInt64, readiness: UInt32) { (all[index].token, all[index].readiness) }
    }

    @usableFromInline package let descriptor: FileDescriptor

    package init() throws(Errno) { descriptor = FileDescriptor(try checked { conclave_epoll_create() }) }

    /// Reports each time that `file` becomes readable, and with `writing` also writable.
    package func add(_ file: FileDescriptor, writing: Bool = false, token: UInt64) throws(Errno) {
        try checked { conclave_epoll_add(descriptor.rawValue, file.rawValue, writing ? 1 : 0, token) }
    }

    package func modify(_ file: FileDescriptor, writing: Bool, token: UInt64) throws(Errno) {
        try checked { conclave_epoll_modify(descriptor.rawValue, file.rawValue, writing ? 1 : 0, token) }
    }

    package func remove(_ file: FileDescriptor) throws(Errno) {
        try checked { conclave_epoll_remove(descriptor.rawValue, file.rawValue) }
    }

    /// Reports `inner` as long as it has events.
    package func nest(_ inner: Epoll, token: UInt64) throws(Errno) {
        try checked { conclave_epoll_nest(descriptor.rawValue, inner.descriptor.rawValue, token) }
    }

    /// Keeps the set readable as long as `file` is readable, or with `writing` writable, or has hung up.
    package func follow(_ file: FileDescriptor, writing: Bool) throws(Errno) {
        try checked { conclave_epoll_follow(descriptor.rawValue, file.rawValue, writing ? 1 : 0) }
    }

    /// Replaces `events` with at most `limit` new ones. A timeout of -1 waits forever. A signal ends the wait.
    @inlinable
    package func wait(for events: inout Events, limit: Int, timeoutMilliseconds: Int32) throws(Errno) {
        let limit = Int32(min(limit, Events.capacity))
        let count = try checked { conclave_epoll_wait(descriptor.rawValue, &events.all, limit, timeoutMilliseconds) }
        events.count = Int(count)
    }
}

/// An eventfd: a descriptor that becomes readable when it is signalled. The owner closes it.
package struct EventCounter: Sendable {
    package let descriptor: FileDescriptor

    package init() throws(Errno) { descriptor = FileDescriptor(try checked { conclave_eventfd_create() }) }

    package func signal() { conclave_eventfd_signal(descriptor.rawValue) }
}

/// A timerfd: a descriptor that becomes readable at a deadline. The owner closes it.
package struct KernelTimer: Sendable {
    package let descriptor: FileDescriptor

    package init() throws(Errno) { descriptor = FileDescriptor(try checked { conclave_timerfd_create() }) }

    /// - Parameter deadline: a value of `SystemClock.monotonicNanoseconds`. Nil cancels the timer.
    package func set(to deadline: UInt64?) { conclave_timerfd_set(descriptor.rawValue, deadline ?? .max) }

    /// Whether the timer has expired since it was set or taken.
    package func take() -> Bool { conclave_timerfd_take(descriptor.rawValue) != 0 }
}
