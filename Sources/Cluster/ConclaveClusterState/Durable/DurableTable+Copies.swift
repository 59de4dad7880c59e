extension DurableTable {
    /// The bytes of request ids that a batch copies, if a copy of this table was taken at `time`.
    ///
    /// The ids of a few busy actors can be most of the table, and one more id copies all those of its actor.
    package func copiedBytes(by batch: CommitBatch, afterCopyAt time: Microseconds) throws(UnreadableClusterData) -> Int
    {
        var bytes: [ActorKey: Int] = [:]
        try batch.forEachCommit { commit in
            for case .remember in commit.steps {
                if let log = requests(of: commit.actor), log.lastTime <= time { bytes[commit.actor] = log.arrayBytes }
            }
        }
        return bytes.values.reduce(0, +)
    }
}
