import ConclaveAdmin
import ConclaveHarness
import ConclaveKeyValue
import ConclaveLauncher
import ConclaveNet
import ConclaveRaftLog
import RaftCore

extension TortureRun {
    /// Begins a fault, calls `hold`, and ends the fault. A change of the membership takes as long as it needs.
    func inject(_ fault: PlannedFault, hold: () throws -> Void) throws {
        let victims = fault.victims.map { ranking[$0] }
        let others = members.filter { !victims.ids.contains($0.id) }
        func announce(_ text: String) { note(text, kind: fault.kind) }
        func disturb(_ links: [Link], _ condition: LinkCondition, _ text: String, load: () -> Void = {}) throws {
            announce(text)
            for link in links { proxy.set(condition, on: link) }
            defer { proxy.healAll() }
            load()
            try hold()
            note("heal the links")
        }
        switch fault.action {
        case .kill:
            announce("kill \(victims.names)")
            crash(victims)
            try hold()
            try restart(victims)
        case .pause:
            announce("pause \(victims.names)")
            defer { for server in victims { server.process.resume() } }
            try pause(victims)
            try hold()
            note("resume \(victims.names)")
        case .partition(let hasBridge):
            let far = Array(others.dropFirst(hasBridge ? 1 : 0))
            let bridge = hasBridge ? "; \(others[0].name) reaches both sides" : ""
            try disturb(
                Link.between(victims.ids, and: far.ids),
                .cut,
                "cut \(victims.names) off from \(far.names)\(bridge)"
            )
        case .oneWay(isOutgoing: true):
            try disturb(Link.all(from: victims.ids, to: others.ids), .cut, "cut the links from \(victims.names)")
        case .oneWay(isOutgoing: false):
            try disturb(Link.all(from: others.ids, to: victims.ids), .cut, "cut the links to \(victims.names)")
        case .slow(let delay):
            let text = "delay messages to and from \(victims.names) by \(delay.hundredthsText)"
            try disturb(Link.between(victims.ids, and: members.ids), .slow(delay), text)
        case .thin(let rate):
            let text = "limit the links of \(victims.names) to \(rate) kbit/s, and write a large value"
            try disturb(Link.between(victims.ids, and: members.ids), .thin(bitsPerSecond: rate * 1000), text) {
                // The value fills a link for 0.8 s, which is longer than an election timeout.
                victims[0].ask(["SET", "bulk", String(repeating: "x", count: rate * 100)])
            }
        case .damage(let damage):
            crash(victims)
            let disk = try PosixDisk(directory: victims[0].plan.directory, createIfMissing: false)
            let effect = damage == .tornTail ? "leave a torn write in its log" : "flip a bit in its log"
            let isDamaged = try damage.inflict(on: disk)
            announce("kill \(victims.names)" + (isDamaged ? " and \(effect)" : "; its log has nothing to damage"))
            try hold()
            try restart(victims)
        case .replace(let killsLeader): try replace(victims[0], killsLeader: killsLeader)
        case .wrongClock(let seconds): try setWrongClock(of: victims[0], seconds: seconds, hold: hold)
        }
    }

    private func pause(_ servers: [TortureServer]) throws {
        for server in servers { server.process.pause() }
        try require("\(servers.names) to pause") { !servers.contains(where: \.process.isPausing) }
    }

    /// The fault lasts until the servers have read their logs, which takes longer on a slow machine.
    func restart(_ servers: [TortureServer]) throws {
        note("restart \(servers.names)")
        for server in servers { try server.start(in: cluster) }
        try require("\(servers.names) to restart") { servers.allSatisfy { $0.ask(["PING"]) != nil } }
    }

    /// Requests are repeated until the servers show their effect, because a new leader may discard a change.
    private func replace(_ old: TortureServer, killsLeader: Bool) throws {
        let number = Int(members.ids.max()?.rawValue ?? 0) + 1
        let new = try TortureServer(number: number, in: directory, joins: old.plan.clientPort)
        note("replace \(old.name) with the new \(new.name)", kind: .membership)
        // The new server takes the old one's place in the list, so it inherits that server's clients.
        let next = members.map { $0 === old ? new : $0 }
        members.append(new)
        try new.start(in: cluster)
        let add = ["RAFT.NODE", "ADD", "\(number)", "\(SocketAddress.loopback(port: new.plan.peerPort))"]
        if killsLeader {
            let leader = ranking[0]
            leader.ask(add)
            note("kill \(leader.name)")
            crash([leader])
            try restart([leader])
        }
        try require("\(new.name) to become a voter") {
            if areTheVoters(members) { return true }
            ranking[0].ask(add)
            return false
        }
        try require("\(old.name) to be removed") {
            if areTheVoters(next) { return true }
            ranking[0].ask(["RAFT.NODE", "REMOVE", "\(old.id.rawValue)"])
            return false
        }
        crash([old])
        old.deleteData()
        members = next
        note("the members are \(members.names)")
    }

    /// Whether all these servers agree that they are the only members and that each is a voter.
    private func areTheVoters(_ servers: [TortureServer]) -> Bool {
        let wanted = Set(servers.ids.map { "\($0.rawValue)" })
        return servers.allSatisfy { server in
            let known = server.ask(["RAFT.NODE"])?.elements ?? []
            return Set(known.compactMap { $0.field("id")?.plainText }) == wanted
                && known.allSatisfy { $0.field("standing")?.plainText == "voter" }
        }
    }
}
