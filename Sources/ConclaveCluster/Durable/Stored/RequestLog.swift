/// The request ids that one actor has handled. A pure value.
///
/// The latest `keptCount` ids stay with their answers. An older id stays without them for `retention`, so that a retry
/// is also safe on a busy actor.
struct RequestLog: Sendable {
    struct Entry: Sendable {
        let id: ClusterName
        let time: Microseconds
    }

    static let keptCount = 64
    static let retention: Microseconds = 600_000_000
    static let answerLimitBytes = 4096
    static let overheadBytes = 160

    /// Oldest first.
    private(set) var entries: ArraySlice<Entry> = []
    /// The encoded `Verdict` for each entry. Empty if it is not kept.
    private(set) var answers: [ClusterName: [UInt8]] = [:]
    private(set) var sizeBytes = 0

    /// When the log of an actor without state is removed.
    var expiry: Microseconds { (entries.last?.time ?? 0) + Self.retention }

    mutating func remember(_ id: ClusterName, answer: [UInt8], at now: Microseconds) {
        restore(Entry(id: id, time: now), answer: answer)
        guard let older = entries.dropLast(Self.keptCount).last else { return }
        sizeBytes -= answers.updateValue([], forKey: older.id)?.count ?? 0
        while entries.count > Self.keptCount, let first = entries.first, first.time + Self.retention <= now {
            sizeBytes -= Self.overheadBytes + first.id.bytes.count + (answers.removeValue(forKey: first.id)?.count ?? 0)
            entries.removeFirst()
        }
    }

    /// Appends an entry, and removes none.
    mutating func restore(_ entry: Entry, answer: [UInt8]) {
        guard answers[entry.id] == nil else { return }
        answers[entry.id] = answer
        entries.append(entry)
        sizeBytes += Self.overheadBytes + entry.id.bytes.count + answer.count
    }
}
