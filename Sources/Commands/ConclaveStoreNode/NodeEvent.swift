import ConclaveProgram
package import ConclaveRaft
package import RaftCore

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// An event that a server reports to its launcher: with `--json`, one JSON object per line on standard output.
///
/// This format is a contract with all programs that run `conclave node`. Readers must ignore unknown events.
package enum NodeEvent: Equatable, Sendable {
    /// Printed once, when both ports listen:
    /// `{"event":"ready","id":1,"clientPort":7001,"peerPort":7101}`
    case ready(id: NodeID, clientPort: UInt16, peerPort: UInt16)
    /// Printed on each change of role, term or known leader. `leader` is absent if unknown:
    /// `{"event":"role","id":1,"role":"follower","term":3,"leader":2}`
    case role(id: NodeID, role: ServerRole, term: Term, leader: NodeID?)
    /// Printed when a server's log is damaged or lacks acknowledged entries, with the affected entries:
    /// `{"event":"quarantined","id":1,"firstEntry":12,"lastEntry":40}`
    case quarantined(id: NodeID, entries: ClosedRange<LogIndex>)
    /// Printed when the other servers have repaired the log: `{"event":"repaired","id":1}`
    case repaired(id: NodeID)
    /// Printed when the server's standing changes, and at the start unless it is a voter: `voter`, `learner`, `waiting`
    /// (to be added) or `removed`: `{"event":"standing","id":4,"standing":"learner"}`
    case standing(id: NodeID, MemberStanding)

    /// The event as JSON, without a line end.
    var jsonLine: String {
        var line = JSONLine()
        switch self {
        case .ready(let id, let clientPort, let peerPort):
            line.begin("ready", of: id)
            line.addPorts(client: clientPort, peer: peerPort)
        case .role(let id, let role, let term, let leader):
            line.begin("role", of: id)
            line.add("role", role.rawValue)
            line.add("term", term.rawValue)
            if let leader { line.add("leader", leader.rawValue) }
        case .quarantined(let id, let entries):
            line.begin("quarantined", of: id)
            line.addEntries(entries)
        case .repaired(let id):
            line.begin("repaired", of: id)
        case .standing(let id, let standing):
            line.begin("standing", of: id)
            line.add("standing", standing.rawValue)
        }
        return line.text
    }

    package init?(jsonLine: some StringProtocol) {
        guard let wire = try? JSONDecoder().decode(Wire.self, from: Data(jsonLine.utf8)) else { return nil }
        switch wire.event {
        case "ready":
            guard let clientPort = wire.clientPort, let peerPort = wire.peerPort else { return nil }
            self = .ready(id: NodeID(wire.id), clientPort: clientPort, peerPort: peerPort)
        case "role":
            guard let role = wire.role.flatMap(ServerRole.init), let term = wire.term else { return nil }
            self = .role(id: NodeID(wire.id), role: role, term: Term(term), leader: wire.leader.map { NodeID($0) })
        case "quarantined":
            guard let first = wire.firstEntry, let last = wire.lastEntry, first <= last else { return nil }
            self = .quarantined(id: NodeID(wire.id), entries: LogIndex(first)...LogIndex(last))
        case "repaired":
            self = .repaired(id: NodeID(wire.id))
        case "standing":
            guard let standing = wire.standing.flatMap(MemberStanding.init) else { return nil }
            self = .standing(id: NodeID(wire.id), standing)
        default:
            return nil
        }
    }

    private struct Wire: Decodable {
        var event: String
        var id: UInt64
        var clientPort: UInt16?
        var peerPort: UInt16?
        var role: String?
        var term: UInt64?
        var leader: UInt64?
        var firstEntry: UInt64?
        var lastEntry: UInt64?
        var standing: String?
    }
}

package enum ServerRole: String, Equatable, Sendable {
    case leader
    case follower
    /// Includes a server that is in a pre-vote.
    case candidate
}
