package import RaftCore

/// If two logs have an entry with the same index and term, they are equal up to that entry (Raft §5.3).
///
/// By induction it is enough that index and term determine an entry and the term of the one before it.
package struct LogMatchingChecker: Sendable {
    private struct Origin {
        let term: Term
        let previousTerm: Term
        let kind: LogEntry.Kind
        let payload: [UInt8]
    }

    /// The first copy seen of each entry, grouped by log index, starting at index 1.
    private var origins: [[Origin]] = []

    package init() {}

    package mutating func written(_ entry: LogEntry, behind previousTerm: Term, by server: NodeID) -> String? {
        let place = Int(entry.index.rawValue) - 1
        while origins.count <= place { origins.append([]) }
        guard let known = origins[place].first(where: { $0.term == entry.term }) else {
            origins[place].append(
                Origin(term: entry.term, previousTerm: previousTerm, kind: entry.kind, payload: entry.payload)
            )
            return nil
        }
        if known.previousTerm == previousTerm, known.kind == entry.kind, known.payload == entry.payload { return nil }
        return
            "log matching: server \(server) wrote an entry \(entry.index) of \(entry.term) that differs from the first"
    }
}
