import ConclavePlatform

#if os(Linux)
    import Glibc
#else
    import Darwin
#endif

/// A thread of the operating system.
package struct SystemThread: @unchecked Sendable {
    // SAFETY: the handle is only compared.
    private let handle: pthread_t

    package static var current: SystemThread { SystemThread(handle: pthread_self()) }

    package var isCurrent: Bool { pthread_equal(handle, pthread_self()) != 0 }

    /// Starts a thread that ends when `body` returns.
    package static func start(stackBytes: Int, _ body: @escaping @Sendable () -> Void) throws(Errno) {
        var attributes = pthread_attr_t()
        pthread_attr_init(&attributes)
        defer { pthread_attr_destroy(&attributes) }
        pthread_attr_setdetachstate(&attributes, Int32(PTHREAD_CREATE_DETACHED))
        pthread_attr_setstacksize(&attributes, stackBytes)
        #if os(Linux)
            var thread = pthread_t()
        #else
            var thread: pthread_t?
        #endif
        // SAFETY: the new thread takes over this reference.
        let argument = Unmanaged.passRetained(ThreadBody(body))
        let status = pthread_create(&thread, &attributes, { ThreadBody.run($0) }, argument.toOpaque())
        guard status == 0 else {
            argument.release()
            throw Errno(status)
        }
    }

    /// Whether a thread that the caller starts would inherit a higher nice value than the main thread has.
    package static var passesOnLowPriority: Bool {
        #if os(Linux)
            let kind = Int32(PRIO_PROCESS.rawValue)
            return getpriority(kind, 0) > getpriority(kind, id_t(getpid()))
        #else
            return false
        #endif
    }

    /// Lets other threads that wait for this processor run first.
    package static func yield() { sched_yield() }

    /// Blocks the calling thread. A signal may end that early.
    package static func sleep(for duration: Duration) {
        let (seconds, attoseconds) = duration.components
        var time = timespec(tv_sec: Int(seconds), tv_nsec: Int(attoseconds / 1_000_000_000))
        nanosleep(&time, nil)
    }

    /// Blocks while the 32 bits at `word` are `value`. Also returns after `wake`, after the timeout, which must be
    /// below a second, or spuriously.
    package static func sleep(while word: UnsafeRawPointer, is value: UInt32, timeoutNanoseconds: UInt64) {
        conclave_sleep_while(word, value, timeoutNanoseconds)
    }

    /// Wakes one thread that sleeps on the word. Does not access the word's memory.
    package static func wake(sleeperOn word: UnsafeRawPointer) { conclave_wake_sleeper(word) }
}

private final class ThreadBody {
    private let body: @Sendable () -> Void

    init(_ body: @escaping @Sendable () -> Void) { self.body = body }

    static func run(_ retained: UnsafeMutableRawPointer?) -> UnsafeMutableRawPointer? {
        if let retained { Unmanaged<ThreadBody>.fromOpaque(retained).takeRetainedValue().body() }
        return nil
    }
}
