import Conclave
import ConclaveNet
import ConclaveRaftLog

/// Syncs a log without blocking a thread, and reports when each sync finishes.
///
/// The kernel signals a descriptor that the workers watch along with their sockets. So one thread reads a client's
/// command, starts the write and sends the reply.
final class BackgroundSync {
    private let signal: Socket
    private let events: any SocketEvents
    private var watch: (any SocketWatch)?

    /// Returns nil, and leaves the log as it is, if the disk or the kernel does not support background syncs.
    init?(of log: WriteAheadLog, in system: ActorSystem) {
        #if os(Linux)
            // Only epoll reports each signal exactly once.
            guard log.disk is PosixDisk, let events = try? system.socketEvents(.urgent), events is EpollSocketEvents,
                let signal = Socket.eventCounter(), let writer = DirectWriter(for: log, signal: signal.descriptor)
            else { return nil }
            self.signal = signal
            self.events = events
            log.use(writer)
        #else
            return nil
        #endif
    }

    deinit { watch?.cancel() }

    /// - Parameter notify: called when a sync finishes. Not called again until `rearm`.
    func start(notify: @escaping @Sendable () -> Void) throws(SocketError) {
        watch = try events.watch(signal, for: .readable, notify: notify)
    }

    func rearm() { _ = watch?.take() }
}
