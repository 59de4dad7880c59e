import Conclave
import ConclaveSystem
import Synchronization

/// Watches sockets with one epoll set. An `EpollPoller` waits for its events.
package final class EpollSocketEvents: SocketEvents {
    private struct Watches {
        /// Keyed by epoll token, so that events for a watch that has since been cancelled find nothing.
        var all: [UInt64: EpollWatch] = [:]
        var lastToken = EpollPoller.lastOwnToken
    }

    let epoll: Epoll
    /// Owns the descriptor of `epoll`.
    let set: Socket
    private let watches = Guarded(Watches())

    init() throws(Errno) {
        epoll = try Epoll()
        set = Socket(adopting: epoll.descriptor)
    }

    package func watch(
        _ socket: Socket,
        for interest: Readiness,
        notify: @escaping @Sendable () -> Void
    ) throws(SocketError) -> any SocketWatch {
        // Register the watch before the kernel can report the socket.
        let watch = watches.withLock { watches in
            watches.lastToken += 1
            let token = watches.lastToken
            let watch = EpollWatch(socket, token, events: self, interest: interest, notify: notify)
            watches.all[token] = watch
            return watch
        }
        do { try epoll.add(socket.descriptor, writing: interest.contains(.writable), token: watch.token) } catch {
            forget(watch)
            throw SocketError(.watch, error)
        }
        return watch
    }

    func find(_ events: Epoll.Events, _ found: inout [(EpollWatch, Readiness)]) {
        watches.withLock { watches in
            for index in events.indices {
                let event = events[index]
                if let watch = watches.all[event.token] {
                    found.append((watch, Readiness(rawValue: event.readiness)))
                }
            }
        }
    }

    fileprivate func forget(_ watch: EpollWatch) {
        // The caller still has a reference. So nothing that `notify` holds is released under the lock.
        watches.withLock { _ = $0.all.removeValue(forKey: watch.token) }
    }
}

final class EpollWatch: SocketWatch {
    fileprivate let token: UInt64
    /// Keeps the descriptor open until `cancel`. Nil after that: the poller may hold this watch a little longer.
    private let socket: Guarded<Socket?>
    private let descriptor: FileDescriptor
    private let events: EpollSocketEvents
    private let notify: @Sendable () -> Void
    private let pending = PendingReadiness()
    private let isCancelled = Atomic(false)
    /// Whether the set reports writability. Only the owner changes it.
    private let isWriting: Atomic<Bool>

    fileprivate init(
        _ socket: Socket,
        _ token: UInt64,
        events: EpollSocketEvents,
        interest: Readiness,
        notify: @escaping @Sendable () -> Void
    ) {
        self.socket = Guarded(socket)
        descriptor = socket.descriptor
        self.token = token
        self.events = events
        self.notify = notify
        isWriting = Atomic(interest.contains(.writable))
    }

    func deliver(_ readiness: Readiness) {
        guard !isCancelled.load(ordering: .acquiring) else { return }
        if pending.add(readiness) { notify() }
    }

    package func take() -> Readiness {
        let readiness = pending.take()
        return isCancelled.load(ordering: .acquiring) ? [] : readiness
    }

    package func again(_ readiness: Readiness) {
        deliver(readiness)
    }

    /// Readability is always reported. Only a change of the interest in writing costs a system call. When that
    /// interest begins, the kernel reports space that is already there.
    package func rearm(for interest: Readiness) {
        let writing = interest.contains(.writable)
        guard !isCancelled.load(ordering: .acquiring), isWriting.exchange(writing, ordering: .relaxed) != writing
        else {
            return
        }
        do { try events.epoll.modify(descriptor, writing: writing, token: token) } catch {
            preconditionFailure("epoll_ctl failed: \(error)")
        }
    }

    package func cancel() {
        guard !isCancelled.exchange(true, ordering: .acquiringAndReleasing) else { return }
        withExtendedLifetime(socket.withLock { $0.take() }) {
            do { try events.epoll.remove(descriptor) } catch { preconditionFailure("epoll_ctl failed: \(error)") }
        }
        events.forget(self)
    }
}
