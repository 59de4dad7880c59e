import ConclaveCollections

/// The log in memory: consecutive entries, addressed by index.
///
/// Returns copies of entries, not slices. A slice would share the buffer, and the next append would copy the whole log.
struct EntryLog: Sendable {
    /// Invariant: `entries[i].index == start.index + 1 + i`, and terms never decrease.
    private var entries: [LogEntry]
    /// The position before the first entry. A snapshot covers the entries up to here.
    private(set) var start: LogPosition
    private var payloadBytes = 0

    /// `entries` must be consecutive and follow `start`, with terms that never decrease.
    init(_ entries: some Sequence<LogEntry>, behind start: LogPosition = .start) {
        self.entries = Array(entries)
        self.start = start
        var previous = start
        for entry in self.entries {
            precondition(
                entry.index == previous.index.next && entry.term >= previous.term,
                "a restored log must be consecutive: \(entry.index) \(entry.term) follows \(previous)"
            )
            previous = LogPosition(index: entry.index, term: entry.term)
            payloadBytes += entry.payload.count
        }
    }

    /// An upper estimate of the log's memory. An array can have twice the capacity that it needs.
    var memoryBytes: Int { payloadBytes + entries.count * Self.entryOverheadBytes }

    /// The part of `memoryBytes` for the entries after `low`, up to `high`.
    func memoryBytes(behind low: LogIndex, upTo high: LogIndex) -> Int {
        payloadBytes(behind: low, upTo: high) + (high - low) * Self.entryOverheadBytes
    }

    static var entryOverheadBytes: Int { 2 * MemoryLayout<LogEntry>.stride + 48 }

    var lastIndex: LogIndex { start.index + entries.count }

    var last: LogPosition {
        entries.isEmpty ? start : LogPosition(index: lastIndex, term: entries[entries.count - 1].term)
    }

    /// Nil if there is neither an entry nor `start` at `index`.
    func term(at index: LogIndex) -> Term? {
        let offset = index - start.index
        if offset == 0 { return start.term }
        return offset > 0 && offset <= entries.count ? entries[offset - 1].term : nil
    }

    /// Whether the log has this position. If so, all earlier entries match too (log matching, Raft §5.3).
    func contains(_ position: LogPosition) -> Bool { term(at: position.index) == position.term }

    /// Copies the entries in `range`, all of which must be in the log.
    func copy(_ range: ClosedRange<LogIndex>) -> [LogEntry] {
        Array(entries[(range.lowerBound - start.index - 1)...(range.upperBound - start.index - 1)])
    }

    struct Batch {
        let first: LogIndex
        let entries: [LogEntry]
        let bytes: Int

        /// No entries. Index zero never has an entry.
        static let none = Batch(first: .zero, entries: [], bytes: 0)
    }

    /// Copies entries from `first` on: at most `count`, and at most `bytes` of payload, but always at least one.
    func batch(from first: LogIndex, count: Int, bytes: Int) -> Batch {
        let low = first - start.index - 1
        let limit = min(entries.count, low + count)
        var high = low
        var size = 0
        while high < limit {
            let more = entries[high].payload.count
            if high > low && size + more > bytes { break }
            size += more
            high += 1
        }
        return Batch(first: first, entries: Array(entries[low..<high]), bytes: size)
    }

    mutating func append(_ entry: LogEntry) {
        assert(entry.index == lastIndex.next && entry.term >= last.term)
        entries.append(entry)
        payloadBytes += entry.payload.count
    }

    mutating func append(_ more: ArraySlice<LogEntry>) {
        assert(more.first.map { $0.index == lastIndex.next && $0.term >= last.term } ?? true)
        entries.append(contentsOf: more)
        for position in more.indices { payloadBytes += more[position].payload.count }
    }

    mutating func truncate(from index: LogIndex) {
        payloadBytes -= payloadBytes(behind: index - 1, upTo: lastIndex)
        entries.removeLast(lastIndex - index + 1)
    }

    /// Removes the entry at `index` and all before it. The time is proportional to the entries that remain.
    mutating func compact(upTo index: LogIndex) {
        guard index > start.index else { return }
        guard let term = term(at: index) else { preconditionFailure("compaction to \(index), beyond \(lastIndex)") }
        payloadBytes -= payloadBytes(behind: start.index, upTo: index)
        entries.removeFirst(index - start.index)
        // The entries that were kept for a peer may have been many times the usual number.
        if entries.capacity > max(4 * entries.count, 1 << 18) { entries = entries.map(\.self) }
        start = LogPosition(index: index, term: term)
    }

    func payloadBytes(behind low: LogIndex, upTo high: LogIndex) -> Int {
        var bytes = 0
        for offset in (low - start.index)..<max(high - start.index, low - start.index) {
            bytes += entries[offset].payload.count
        }
        return bytes
    }

    /// The index just before the longest run of entries that ends at `end` and fits into `tail`. Takes time
    /// proportional to the length of that run.
    func startOfTail(_ tail: LogTail, upTo end: LogIndex) -> LogIndex {
        let high = end - start.index
        var low = high
        var bytes = 0
        while low > 0 && high - low < tail.entries {
            bytes += entries[low - 1].payload.count
            if bytes > tail.bytes { break }
            low -= 1
        }
        return start.index + low
    }

    /// The last position up to `index` at which this log can agree with another log that has `term` at `index`
    /// (rule P13; etcd `findConflictByTerm`).
    func lastPosition(atOrBefore index: LogIndex, termAtMost term: Term) -> LogPosition {
        // Entries before the start are committed, so the logs agree there.
        let limit: Int = max(0, min(index, lastIndex) - start.index)
        let count = (0..<limit).partitioningIndex { entries[$0].term > term }
        return count == 0 ? start : LogPosition(index: start.index + count, term: entries[count - 1].term)
    }
}
