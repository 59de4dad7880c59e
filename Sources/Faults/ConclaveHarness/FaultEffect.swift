package import ConclaveFaultLanguage
package import RaftCore

package enum ProcessFault: CaseIterable, Sendable {
    /// SIGKILL. The server stays down.
    case kill
    case pause
    /// Ends a pause, or starts a server that is down.
    case resume
    /// SIGKILL and a start.
    case restart
    /// SIGTERM. The server stays down.
    case stop
    /// Starts a server that is down.
    case start
}

/// A part of what a `Fault` does to real processes.
package enum FaultEffect: Equatable, Sendable {
    case links([Link], LinkCondition)
    case disconnect([Link])
    case process(ProcessFault, NodeID)
    case timedPause(NodeID, Duration)
}

extension Fault {
    /// Whether the fault needs to know the leader.
    package var aimsAtLeader: Bool { places.contains(.leader) }

    /// The servers in the fault's places.
    /// - Parameters:
    ///   - all: in the order of their places.
    ///   - leader: not nil if `aimsAtLeader`.
    package func servers(among all: [NodeID], leader: NodeID?) -> [NodeID] {
        separating(places.map { $0 == .leader ? leader ?? $0 : all[Int($0.rawValue) - 1] }, among: all)
    }

    /// The fault in words, with its servers if they differ from its places: `kill leader (server 2)`.
    package func text(on servers: [NodeID]) -> String {
        guard servers != places else { return unambiguousText }
        return
            "\(unambiguousText) (server\(servers.count == 1 ? "" : "s") \(servers.map(\.word).joined(separator: ", ")))"
    }

    /// What to do, in this order.
    /// - Parameter servers: see `servers(among:leader:)`.
    /// - Precondition: `isPossibleOnProcesses`.
    package func effects(on servers: [NodeID], among all: [NodeID]) -> [FaultEffect] {
        let first = Array(servers.prefix(1))
        let last = Array(servers.suffix(1))
        let heal = FaultEffect.links(Link.all(from: all, to: all), .healthy)
        switch self {
        case .cut: return [.links(Link.all(from: first, to: last), .cut)]
        case .cutBothWays: return [.links(Link.between(first, and: last), .cut)]
        case .split, .isolate:
            return [.links(Link.between(all.filter(servers.contains), and: all.filter { !servers.contains($0) }), .cut)]
        case .deafen: return [.links(Link.all(from: all, to: first), .cut)]
        case .shape(let shape, _):
            let start = all.firstIndex(of: servers[0]) ?? 0
            let places = Dictionary(uniqueKeysWithValues: zip(all[start...] + all[..<start], 0...))
            let links = Link.all(from: all, to: all)
            let cut = links.filter { !shape.joins(places[$0.from] ?? 0, places[$0.to] ?? 0, of: all.count) }
            return [.links(cut, .cut), .links(links.filter { !cut.contains($0) }, .healthy)]
        case .slowLink(_, _, let delay): return [.links(Link.all(from: first, to: last), .slow(delay))]
        case .slowBothWays(_, _, let delay): return [.links(Link.between(first, and: last), .slow(delay))]
        case .thinLinks(_, let rate): return [.links(Link.between(first, and: all), .thin(bitsPerSecond: rate * 1000))]
        case .disconnect: return [.disconnect(Link.between(first, and: last))]
        case .healLinks: return [.links(Link.between(first, and: last), .healthy)]
        case .heal: return [heal]
        case .pause(_, let duration): return [.timedPause(servers[0], duration)]
        case .suspend: return [.process(.pause, servers[0])]
        case .resume: return [.process(.resume, servers[0])]
        case .kill: return [.process(.kill, servers[0])]
        case .stop: return [.process(.stop, servers[0])]
        case .restart: return [.process(.start, servers[0])]
        case .killAndStart: return [.process(.restart, servers[0])]
        case .repair: return [heal] + all.map { .process(.resume, $0) }
        default: preconditionFailure("only a simulation has the fault '\(self)'")
        }
    }
}
