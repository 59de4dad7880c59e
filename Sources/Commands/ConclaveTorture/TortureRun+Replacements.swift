import ConclaveAdmin
import ConclaveFaultLanguage
import ConclaveHarness
import ConclaveKeyValue
import ConclaveLauncher
import ConclaveNet
import RaftCore

// Replacements run one at a time while the plan continues, so that other faults can hit them.

extension TortureRun {
    /// See `RoleReport.leader`. The cluster may not know a joining server yet.
    var currentLeader: NodeID? {
        processes.leader(behind: proxy) ?? processes.filter { $0.id != joining?.server.id }.leader(behind: proxy)
    }

    func replace(_ server: TortureServer) throws {
        // A joining server will have the place of the one that it replaces.
        replacements.append(members.firstIndex { $0 === server && $0 !== joining?.server } ?? replacements[0])
        try continueReplacement()
    }

    func finishReplacements() throws {
        while let index = replacements.first {
            let old = members[index]
            try require("\(old.name) to be replaced") {
                try continueReplacement()
                return members[index] !== old
            }
        }
    }

    /// Requests are repeated until the servers show their effect, because a new leader may discard a change.
    func continueReplacement() throws {
        guard let index = replacements.first, let leader = currentLeader.map(member) else { return }
        let old = members[index]
        guard let (new, isVoter) = joining else {
            let number = Int(members.ids.max()?.rawValue ?? 0) + 1
            let new = try TortureServer(number: number, in: directory, joins: leader.plan.clientPort)
            recordEvent("the new \(new.name) joins in place of \(old.name)")
            joining = (new, false)
            members.append(new)
            try new.start(in: cluster)
            return add(new, through: leader)
        }
        guard isVoter || areTheVoters(members, under: leader) else { return add(new, through: leader) }
        joining = (new, true)
        // The new server takes the old one's place in the list, so it inherits that server's clients.
        let next = members.dropLast().map { $0 === old ? new : $0 }
        guard areTheVoters(next, under: leader) else {
            leader.ask(["RAFT.NODE", "REMOVE", old.id.word])
            return
        }
        retire(old)
        members = next
        joining = nil
        replacements.removeFirst()
        clients?.use(members.map(\.address))
        recordEvent("the members are \(members.names)")
    }

    private func add(_ new: TortureServer, through leader: TortureServer) {
        leader.ask(["RAFT.NODE", "ADD", new.id.word, "\(SocketAddress.loopback(port: new.plan.peerPort))"])
    }

    /// Ends a removed server, and its faults.
    private func retire(_ old: TortureServer) {
        shutDown([old])
        old.deleteData()
        for link in Link.between([old.id], and: members.ids) { proxy.set(.healthy, on: link) }
        if wrongClock?.server === old { wrongClock = nil }
        if damaged === old { damaged = nil }
    }

    /// Whether the leader reaches a majority of these servers, and all that it reaches know them as the only voters.
    private func areTheVoters(_ servers: [TortureServer], under leader: TortureServer) -> Bool {
        let wanted = Set(servers.ids.map(\.word))
        let reached = servers.filter { server in
            let links = Link.between([leader.id], and: [server.id])
            return server.process.isServing && links.allSatisfy { proxy.condition(of: $0) != .cut }
        }
        guard reached.count > servers.count / 2 else { return false }
        return reached.allSatisfy { server in
            let known = server.ask(["RAFT.NODE"])?.elements ?? []
            return Set(known.compactMap { $0.field("id")?.plainText }) == wanted
                && known.allSatisfy { $0.field("standing")?.plainText == "voter" }
        }
    }
}
