import ConclaveFaultLanguage
import ConclaveHarness
import ConclaveProgram
import RaftCore

extension TortureRun {
    /// Follows a written plan, whose faults may overlap. What it leaves broken is repaired at the end of the run.
    func follow(_ plan: [PlanLine], _ clients: TortureClients) throws {
        var isDisturbed = false
        func noteRepair() {
            guard isDisturbed, proxy.isHealthy, members.allSatisfy(\.process.isServing) else { return }
            isDisturbed = false
            clients.faultEnded()
        }
        func wait(until time: Duration) throws {
            while clients.now < time, !interrupts.first.isUp {
                try poll()
                noteRepair()
            }
        }
        for line in plan {
            try wait(until: line.time)
            if interrupts.first.isUp { break }
            let servers = line.fault.servers(
                among: members.ids,
                leader: line.fault.aimsAtLeader ? try awaitLeader() : nil
            )
            let kind = TortureKind(line.fault)
            if let kind {
                isDisturbed = true
                clients.faultBegan(kind)
            }
            note(line.fault.text(on: servers), kind: kind)
            try apply(line.fault.effects(on: servers, among: members.ids))
            noteRepair()
        }
        try wait(until: end)
        if isDisturbed {
            note("repair")
            try apply(Fault.repair.effects(on: [], among: members.ids))
            noteRepair()
        }
        try awaitRecovery(clients)
    }

    /// A plan can take the majority away before it names the leader. That is no failure of the cluster.
    private func awaitLeader() throws -> NodeID? {
        var leader: NodeID?
        do {
            try require("a leader") {
                leader = members.map(\.process).leader(behind: proxy)
                return leader != nil
            }
        } catch let finding as Finding where finding.verdict == .unavailable {
            guard !proxy.isHealthy || !members.allSatisfy(\.process.isServing) else { throw finding }
            throw Finding(.undecided, "the plan names the leader, but its earlier faults prevent an election")
        }
        return leader
    }

    private func apply(_ effects: [FaultEffect]) throws {
        let processes = Dictionary(uniqueKeysWithValues: members.map { ($0.id, $0.process) })
        func process(_ id: NodeID) -> HarnessServer {
            guard let process = processes[id] else { preconditionFailure("the plan names the unknown \(id)") }
            return process
        }
        for effect in effects {
            effect.begin(behind: proxy, process)
            guard let awaited = effect.awaited(behind: proxy, process) else { continue }
            try require(awaited) { effect.awaited(behind: proxy, process) == nil }
        }
        let wanted = effects.compactMap(\.serverToStart)
        let starting = members.filter { wanted.contains($0.id) && !$0.process.hasProcess }
        if !starting.isEmpty { try restart(starting) }
    }
}

extension TortureKind {
    /// Nil for a repair.
    init?(_ fault: Fault) {
        switch fault {
        case .kill, .stop, .killAndStart: self = .kill
        case .pause, .suspend: self = .pause
        case .cutBothWays, .split, .isolate, .shape, .disconnect: self = .partition
        case .cut, .deafen: self = .oneWay
        case .slowLink, .slowBothWays: self = .slow
        case .thinLinks: self = .thin
        default: return nil
        }
    }
}
