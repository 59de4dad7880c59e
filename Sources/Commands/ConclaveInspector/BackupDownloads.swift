import ConclaveCluster
import ConclaveHTTP
import Synchronization

/// The backups that clients have asked for, by the ids of their requests.
///
/// Each part of a download has its own connection. A client may hold one more, and its download then ends with that.
final class BackupDownloads: Sendable {
    /// A server keeps this many snapshots open.
    private static let openLimit = 4
    private static let rememberedLimit = 64

    private enum Phase {
        case writing
        case written(Result<BackupReport, ClusterError>)
        /// The client has the id of the snapshot.
        case reading(Int?)
        /// The held connection has ended first. A request that was in flight must not begin the backup again.
        case abandoned
    }

    private struct State {
        /// The least recently changed comes first.
        private var backups: [(request: String, phase: Phase)] = []
        var writingCount = 0
        var holdCount = 0

        subscript(request: String) -> Phase? {
            get { backups.first { $0.request == request }?.phase }
            set {
                backups.removeAll { $0.request == request }
                if let newValue { backups.append((request, newValue)) }
                if backups.count > BackupDownloads.rememberedLimit { backups.removeFirst() }
            }
        }
    }

    private let repairs: DurableRepairs
    private let state = Mutex(State())

    init(_ repairs: DurableRepairs) { self.repairs = repairs }

    /// Begins a backup, or tells how far it is. A large snapshot takes longer than a request may.
    func report(on request: String) throws -> BackupReport {
        let known = try state.withLock { state -> BackupReport? in
            switch state[request] {
            case .writing?: return BackupReport()
            case .abandoned?: throw HTTPRefusal.backupClosed
            case .written(let result)?:
                state[request] = .reading(try? result.get().id)
                return try result.get()
            case .reading?, nil:
                guard state.writingCount < Self.openLimit else { throw HTTPRefusal.busy }
                state.writingCount += 1
                state[request] = .writing
                return nil
            }
        }
        if let known { return known }
        repairs.beginBackup { [self] result in
            let isWanted = state.withLock { state in
                state.writingCount -= 1
                guard case .writing? = state[request] else { return false }
                state[request] = .written(result.map { BackupReport(id: $0.id, bytes: $0.bytes) })
                return true
            }
            if !isWanted, case .success(let backup) = result { repairs.closeBackup(backup.id) }
        }
        return BackupReport()
    }

    /// Ties a backup to the caller's connection. The backup may begin earlier or later.
    func hold(_ request: String) throws(HTTPRefusal) -> HTTPConnection.Answer {
        try state.withLock { state throws(HTTPRefusal) in
            guard state.holdCount < Self.openLimit else { throw .busy }
            state.holdCount += 1
        }
        return .held { self.end(request) }
    }

    private func end(_ request: String) {
        let id = state.withLock { state -> Int? in
            state.holdCount -= 1
            let phase = state[request]
            if case .reading(let id)? = phase {
                state[request] = nil
                return id
            }
            state[request] = .abandoned
            guard case .written(.success(let report))? = phase else { return nil }
            return report.id
        }
        if let id { repairs.closeBackup(id) }
    }
}

extension HTTPRefusal {
    static let backupClosed = notFound("This backup is no longer open, or is shorter. Begin a new one.")
        .with(.backupClosed)
}
