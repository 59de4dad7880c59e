internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveText
internal import RaftCore

// The faults that only written plans have. No seed draws them.

extension FaultTarget {
    func changeBothWays(of servers: [NodeID], _ fault: Fault) -> String? {
        var side = [servers[0]]
        var others = [servers[servers.count - 1]]
        if case .split = fault {
            side = ids.filter(servers.contains)
            others = ids.filter { !servers.contains($0) }
        }
        guard !others.isEmpty else { return nil }
        func change(_ body: (SimulatedNetwork, NodeID, NodeID) -> Void) {
            for network in networks {
                for (one, other) in side.flatMap({ one in others.map { (one, $0) } }) {
                    body(network, one, other)
                    body(network, other, one)
                }
            }
        }
        let links =
            "the links between "
            + [side, others].map { $0.map(name).joined(separator: ", ") }.joined(separator: " and ")
        if case .healLinks = fault {
            change { $0.heal(from: $1, to: $2) }
            return "\(links) heal"
        }
        undo(.heal)
        if case .slowBothWays(_, _, let delay) = fault {
            change { $0.slow(from: $1, to: $2, by: delay) }
            return "\(links) are slower by \(delay.secondsText) s"
        }
        change { $0.cut(from: $1, to: $2) }
        return "\(links) are cut"
    }

    func suspend(_ id: NodeID) -> String? {
        guard host(id)?.isUp == true, let machine = host(id)?.machine else { return nil }
        countFault()
        undo(.resume(id))
        machine.pause(for: timeLeftForFaults)
        return "\(machine.name) pauses"
    }

    /// Nil if the server is down.
    func resume(_ id: NodeID) -> String? {
        guard host(id)?.isUp == true, let machine = host(id)?.machine else { return nil }
        machine.pause(for: .zero)
        return "\(machine.name) resumes"
    }
}
