import RaftCore

/// Decides when to warn of a server that renews its lease, but whose actors are not connected. A pure value.
struct MissingConnections {
    static let graceNanoseconds: UInt64 = 5_000_000_000

    /// When to warn of each missing server; `.max` after the warning.
    private var warnsAt: [NodeID: UInt64] = [:]

    /// Takes the servers that are missing now. Returns those to warn of, once for each outage.
    mutating func overdue(among missing: [NodeID], at now: UInt64) -> [NodeID] {
        let before = exchange(&warnsAt, with: [:])
        return missing.filter { server in
            let time = before[server] ?? now + Self.graceNanoseconds
            warnsAt[server] = now >= time ? .max : time
            return now >= time
        }
    }
}
