import ConclaveFaultLanguage
import ConclaveHarness
import ConclaveKeyValue
import ConclaveLauncher
import ConclaveRaftLog
import RaftCore

extension TortureRun: ProcessDriver {
    var processes: [HarnessServer] { members.map(\.process) }

    func record(_ fault: Fault, on servers: [NodeID], isHarmful: Bool) {
        recordEvent(fault.text(on: servers), kind: TortureKind(fault))
        if let reason = reasonForNoEffect(of: fault, on: servers.map(member), isHarmful: isHarmful) { skip(reason) }
    }

    private func reasonForNoEffect(of fault: Fault, on servers: [TortureServer], isHarmful: Bool) -> String? {
        guard let server = servers.first else { return nil }
        switch fault {
        case .healLinks, .killAndStart: return nil
        case .restart: return server.process.hasProcess ? "\(server.name) is running" : nil
        case .resume: return server.process.isServing ? "\(server.name) is running" : nil
        case .transfer where server.id == currentLeader: return "\(server.name) leads already"
        case .kill, .stop, .pause, .suspend, .disconnect, .transfer:
            return servers.first { !$0.process.hasProcess }.map { "\($0.name) is down" }
        case .wrongClock(_, let seconds):
            let current = wrongClock?.server === server ? wrongClock?.seconds : 0
            return seconds == current ? "the clock of \(server.name) has that time already" : nil
        default: return isHarmful ? nil : "it affects no link"
        }
    }

    private func skip(_ reason: String) {
        recordEvent(reason)
        skipReason = skipReason ?? reason
    }

    func admit(_ change: ProcessFault, of server: NodeID) -> Bool { true }

    func operate(_ fault: Fault, on id: NodeID) throws {
        let server = member(id)
        switch fault {
        case .powerCut: try damage(server, with: .tornTail)
        case .rot:
            // No cluster survives damage to all copies of an entry.
            if let earlier = damaged {
                try requireForPlan("\(earlier.name) to repair its log") {
                    earlier.ask(["GET", "probes"]) != nil && earlier.errors?.allSatisfy(Self.isAboutClock) == true
                }
            }
            try damage(server, with: .flippedBit)
            damaged = server
            try start([id])
        case .wrongClock(_, let seconds): try setClock(of: server, seconds: seconds)
        case .transfer:
            if server.ask(["RAFT.TRANSFER_LEADER", id.word]) == nil { skip("the transfer is not confirmed") }
        case .replace: try replace(server)
        default: preconditionFailure("torture has no fault '\(fault)'")
        }
    }

    /// The fault lasts until the servers have read their logs, which takes longer on a slow machine.
    func start(_ ids: [NodeID]) throws {
        let servers = ids.map(member).filter { !$0.process.hasProcess }
        guard !servers.isEmpty else { return }
        recordEvent("restart \(servers.names)")
        for server in servers { try server.start(in: cluster) }
        try require("\(servers.names) to restart") { servers.allSatisfy { $0.ask(["PING"]) != nil } }
    }

    func member(_ id: NodeID) -> TortureServer {
        guard let server = members.first(where: { $0.id == id }) else { preconditionFailure("\(id) is no member") }
        return server
    }

    private func damage(_ server: TortureServer, with damage: LogDamage) throws {
        crash([server])
        let disk = try PosixDisk(directory: server.plan.directory, createIfMissing: false)
        if try !damage.inflict(on: disk) { skip("the log of \(server.name) has nothing to damage") }
    }
}
