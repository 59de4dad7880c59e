/// A snapshot is due when the log's growth since the last snapshot reaches either limit.
package struct SnapshotPolicy: Hashable, Sendable {
    package var logBytes = 128 << 20
    package var entries = 500_000
    /// If it is set, a small state has a short log: four times the size of the state, but at least this size.
    package var shortLogBytes: Int?

    package init() {}

    /// The limits for a state of this size. An entry counts as at least 256 bytes.
    package func fitted(toStateBytes stateBytes: Int) -> SnapshotPolicy {
        guard let shortLogBytes else { return self }
        let bytes = max(shortLogBytes, 4 * stateBytes)
        var policy = self
        policy.logBytes = min(logBytes, bytes)
        policy.entries = min(entries, bytes / 256)
        return policy
    }

    package func isDue(bytesSince bytes: Int, entriesSince count: Int) -> Bool { bytes >= logBytes || count >= entries }
}
