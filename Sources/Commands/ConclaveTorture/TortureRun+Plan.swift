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
            if let kind, !exchange(&isDisturbed, with: true) { clients.faultBegan(kind) }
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
        var starting: [TortureServer] = []
        for effect in effects {
            switch effect {
            case .links(let links, let condition): for link in links { proxy.set(condition, on: link) }
            case .disconnect(let links):
                proxy.disconnect(links)
                try require("the connections to close") { !proxy.isDisconnecting }
            case .timedPause(let id, let duration): try pause(members.filter { $0.id == id }, for: duration)
            case .process(let fault, let id):
                for server in members where server.id == id {
                    try apply(fault, to: server)
                    if [.restart, .resume, .start].contains(fault), !server.process.hasProcess {
                        starting.append(server)
                    }
                }
            }
        }
        if !starting.isEmpty { try restart(starting) }
    }

    private func apply(_ fault: ProcessFault, to server: TortureServer) throws {
        switch fault {
        case .kill, .restart: crash([server])
        case .pause: try pause([server])
        case .resume: server.process.resume()
        case .stop:
            server.process.stop()
            try require("\(server.name) to stop") { !server.process.isStopping }
        case .start: break
        }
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
