import ConclaveRaft
import Synchronization

/// The backups that one connection has opened. They end with it.
final class ClientDownloads: Sendable {
    /// More than a server keeps open. An older download still ends when it is idle.
    private static let limit = 16

    private let server: RaftServer<KeyValueMachine>
    /// Nil once the connection is closed.
    private let ids = Mutex<[Int]?>([])

    init(on server: RaftServer<KeyValueMachine>) { self.server = server }

    /// The connection may have closed while the server wrote the snapshot.
    func add(_ id: Int) {
        let isClosed = ids.withLock { ids in
            if ids?.count == Self.limit { ids?.removeFirst() }
            ids?.append(id)
            return ids == nil
        }
        if isClosed { server.closeExport(id) }
    }

    func close() {
        for id in ids.withLock({ $0.take() }) ?? [] { server.closeExport(id) }
    }
}
