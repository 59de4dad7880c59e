import ConclaveKeyValue
import ConclaveRaft

/// What has written a data directory. The files do not say it, and a recovery as the wrong kind gives unusable data.
package enum DataKind: String, Sendable {
    case store, program

    var owner: String { self == .store ? "the key-value store" : "a program's ActorCluster or RaftNode" }

    /// Nil if the data has no evidence, or evidence of both kinds.
    static func shown(by data: Survivor) throws -> DataKind? {
        if let isReadable = try data.isSnapshotReadable(by: KeyValueMachine()) { return isReadable ? .store : .program }
        let commands = try data.commands()
        // An actor cluster begins with version 0, which no store has. Its later commands may by chance read as writes.
        if commands.first?.first == 0 { return .program }
        let kinds = Set<DataKind>(commands.map { KeyValueMachine.canApply($0) ? .store : .program })
        return kinds.count == 1 ? kinds.first : nil
    }
}
