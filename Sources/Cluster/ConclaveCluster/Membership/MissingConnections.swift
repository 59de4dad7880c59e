import ConclaveClusterState
import RaftCore

/// Decides when to warn of a server that renews its lease, but whose actors are not connected. A pure value.
struct MissingConnections {
    static let graceNanoseconds: Nanoseconds = 5_000_000_000

    /// When to warn of each missing server; `.max` after the warning.
    private var warnsAt: [NodeID: Nanoseconds] = [:]

    /// Takes the servers that are missing now. Returns those to warn of, once for each outage.
    mutating func overdue(among missing: [NodeID], at now: Nanoseconds) -> [NodeID] {
        if missing.isEmpty, warnsAt.isEmpty { return [] }
        let before = exchange(&warnsAt, with: [:])
        return missing.filter { server in
            let time = before[server] ?? now + Self.graceNanoseconds
            warnsAt[server] = now >= time ? .max : time
            return now >= time
        }
    }
}
