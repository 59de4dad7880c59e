/// The configuration in force at the start of the log, followed by those in the log.
///
/// The last one is in force (rule P3).
package struct ConfigurationHistory: Sendable {
    private struct Record {
        let index: LogIndex
        let configuration: Configuration
    }

    /// Invariant: never empty; indexes ascend.
    private var records: [Record]

    package init(_ configuration: Configuration, at index: LogIndex) {
        records = [Record(index: index, configuration: configuration)]
    }

    var current: Configuration { records[records.count - 1].configuration }

    /// The index of the entry or snapshot that `current` came from. Zero for the cluster's first configuration.
    var currentIndex: LogIndex { records[records.count - 1].index }

    /// The configuration in force at `index`, which must not be before the start of the log.
    func configuration(at index: LogIndex) -> Configuration {
        guard let record = records.last(where: { $0.index <= index }) else {
            preconditionFailure("no configuration is known for \(index), in front of \(records[0].index)")
        }
        return record.configuration
    }

    /// The current configuration, after its predecessor if that is known.
    var lastTwo: [Configuration] { records.suffix(2).map(\.configuration) }

    func contains(where isWanted: (Configuration) -> Bool) -> Bool { records.contains { isWanted($0.configuration) } }

    /// The last configuration known to be committed, and the next one if there is any.
    ///
    /// A restart resets the commit index. But each configuration proves that its predecessor is committed (rule P2).
    func sinceCommitted(_ committed: LogIndex) -> [Configuration] {
        currentIndex <= committed ? [current] : lastTwo
    }

    mutating func append(_ configuration: Configuration, at index: LogIndex) {
        assert(index > currentIndex)
        records.append(Record(index: index, configuration: configuration))
    }

    /// Appends the configurations among `entries`, which must be readable. Returns whether there were any.
    @discardableResult
    mutating func append(_ entries: ArraySlice<LogEntry>) -> Bool {
        var found = false
        for entry in entries where entry.kind == .configuration {
            guard let configuration = Configuration(decoding: entry.payload) else {
                preconditionFailure("the configuration at \(entry.index) of \(entry.term) cannot be read")
            }
            append(configuration, at: entry.index)
            found = true
        }
        return found
    }

    /// Returns whether a different configuration is now in force.
    mutating func truncate(from index: LogIndex) -> Bool {
        let count = records.count
        while records.count > 1 && records[records.count - 1].index >= index { records.removeLast() }
        return records.count < count
    }

    mutating func compact(upTo index: LogIndex) {
        guard let place = records.lastIndex(where: { $0.index <= index }) else { return }
        records.removeFirst(place)
    }
}
