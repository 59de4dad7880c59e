/// The configuration in force at the start of the log, followed by those in the log.
///
/// The last one is in force (rule P3). A follower may have several that it does not know to be committed.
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

    /// Whether `id` has a vote in the last configuration known to be committed, or in a later one.
    func mayBeVoter(_ id: NodeID, committed: LogIndex) -> Bool {
        for record in records.reversed() {
            if record.configuration.isVoter(id) { return true }
            if record.index <= committed { return false }
        }
        return false
    }

    /// The last configuration known to be committed, and all later ones.
    func sinceCommitted(_ committed: LogIndex) -> [Configuration] {
        let first = records.lastIndex { $0.index <= committed } ?? 0
        return records[first...].map(\.configuration)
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
