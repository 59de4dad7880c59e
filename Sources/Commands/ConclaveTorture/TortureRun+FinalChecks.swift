import ConclaveAdmin
import ConclaveKeyValue

extension TortureRun {
    private static let keysPerRead = 500

    /// Reads every key of the run, because a fault may have destroyed a key after its last use.
    func readAllKeys(at time: UInt64) throws -> Finding {
        let entries = archive.entries
        for start in stride(from: 0, to: entries.count, by: Self.keysPerRead) {
            let batch = entries[start...].prefix(Self.keysPerRead)
            var values: [RESPReply] = []
            try require("the final reads") {
                values = ranking[0].ask(["MGET"] + batch.map(\.expectation.key))?.elements ?? []
                return values.count == batch.count
            }
            for (entry, value) in zip(batch, values) where try !archive.checkFinalValue(value, of: entry, at: time) {
                let text = "the history of \(entry.expectation.key) does not explain its final value"
                return Finding(archive.judgement.finding.verdict, text)
            }
        }
        return Finding(.passed, "no acknowledged write is lost: all \(entries.count) keys were read back")
    }

    func compareStates() throws -> Finding {
        var replies: [RESPReply] = []
        try require("all servers to reach the same log index") {
            replies = members.compactMap { $0.ask(["RAFT.HASH"]) }
            return replies.count == members.count && Set(replies.map { $0.field("index") }).count == 1
        }
        let index = replies[0].field("index")?.plainText ?? "?"
        let hashes = replies.compactMap { $0.field("hash")?.plainText }
        guard hashes.count == members.count, Set(hashes).count == 1 else {
            let list = zip(members, hashes).map { "\($0.name): \($1)" }.joined(separator: "\n")
            return Finding(.violation, "the servers have different states at index \(index)\n\(list)")
        }
        return Finding(.passed, "all \(members.count) servers have the same state at index \(index)")
    }
}
