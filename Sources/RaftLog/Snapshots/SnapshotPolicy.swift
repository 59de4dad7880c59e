/// A snapshot is due when the log's growth since the last snapshot reaches either limit.
package struct SnapshotPolicy: Hashable, Sendable {
    package var logBytes = 128 << 20
    package var entries = 500_000

    package init() {}

    package func isDue(bytesSince bytes: Int, entriesSince count: Int) -> Bool { bytes >= logBytes || count >= entries }
}
