package import RaftCore

/// The same commands give the same state on every server (Raft §2). Compares hashes.
package struct ReplicaStateChecker {
    private var states: [Int: (hash: UInt64, server: NodeID)] = [:]

    private let unit: String

    /// - Parameter unit: what the counts count.
    package init(unit: String = "commands") { self.unit = unit }

    /// Whether to compare states after `count` commands. Hashing a large state is slow, so comparisons thin out: every
    /// command up to 1,024, every second up to 2,048, then every fourth, and so on.
    package static func compares(after count: Int) -> Bool {
        let steps = max(0, Int.bitWidth - count.leadingZeroBitCount - 10)
        return count & ((1 << steps) - 1) == 0
    }

    /// `count` includes all since the cluster was created.
    package mutating func look(at hash: UInt64, after count: Int, of server: NodeID) -> String? {
        guard let first = states[count] else {
            states[count] = (hash, server)
            return nil
        }
        if first.hash == hash { return nil }
        return Self.violation(after: "\(count) \(unit)", server, differsFrom: first.server)
    }

    /// - Parameter place: the part of the state that differs, if it is known.
    static func violation(after amount: String, _ server: NodeID, differsFrom first: NodeID, in place: String = "")
        -> String
    {
        let other = first == server ? "it had before its restart" : "server \(first) had"
        return "replicated state: after \(amount) server \(server) has a different state than \(other)"
            + (place.isEmpty ? "" : ", in `\(place)`")
            + ": does `apply`, `batchEnded` or a snapshot depend on random numbers, a clock, the order of a dictionary "
            + "or a set, or the size of a batch?"
    }
}
