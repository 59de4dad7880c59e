import ConclaveKeyValue
import ConclaveRaft

/// What has written a data directory. The files do not say it, and a recovery as the wrong kind gives unusable data.
package enum DataKind: String, Sendable {
    case store, program

    var owner: String { self == .store ? "the key-value store" : "a program's ActorCluster or RaftNode" }

    /// Nil if the data has no evidence, or evidence of both kinds.
    static func shown(by data: Survivor) throws -> DataKind? {
        if let isReadable = try data.isSnapshotReadable(by: KeyValueMachine()) { return isReadable ? .store : .program }
        let kinds = Set<DataKind>(try data.commands().map { KeyValueMachine.canApply($0) ? .store : .program })
        return kinds.count == 1 ? kinds.first : nil
    }
}
