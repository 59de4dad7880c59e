import Conclave
import ConclaveNet
import ConclaveRaftLog
import ConclaveSystem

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
        // Only epoll reports each signal exactly once.
        guard log.disk is PosixDisk, let events = try? system.socketEvents(.urgent), events is EpollSocketEvents,
            let counter = try? EventCounter()
        else { return nil }
        signal = Socket(adopting: counter.descriptor)
        self.events = events
        guard let writer = DirectWriter(for: log, signal: counter) else { return nil }
        log.use(writer)
    }

    deinit { watch?.cancel() }

    /// - Parameter notify: called when a sync finishes. Not called again until `rearm`.
    func start(notify: @escaping @Sendable () -> Void) throws(SocketError) {
        watch = try events.watch(signal, for: .readable, notify: notify)
    }

    func rearm() { _ = watch?.take() }
}
