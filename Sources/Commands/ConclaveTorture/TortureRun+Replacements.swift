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
            let count = replacements.count
            try require("\(members[index].name) to be replaced") {
                try continueReplacement()
                return replacements.count < count
            }
        }
    }

    /// Requests are repeated until the servers show their effect, because a new leader may discard a change.
    func continueReplacement() throws {
        guard let index = replacements.first, let leader = currentLeader.map(member) else { return }
        switch styles[0] {
        case .newID: try addThenRemove(at: index, under: leader)
        case .sameID, .newAddress: try removeThenAdd(at: index, under: leader)
        }
    }

    private func addThenRemove(at index: Int, under leader: TortureServer) throws {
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
        endReplacement()
    }

    private func removeThenAdd(at index: Int, under leader: TortureServer) throws {
        if let new = joining?.server {
            return areTheVoters(members, under: leader) ? endReplacement() : add(new, through: leader)
        }
        let old = members[index]
        guard isRemovalCommitted(of: old, under: leader) else {
            leader.ask(["RAFT.NODE", "REMOVE", old.id.word])
            return
        }
        retire(old)
        let keepsAddress = styles[0] == .sameID
        let new = try TortureServer(
            number: Int(old.id.rawValue),
            in: directory,
            joins: leader.plan.clientPort,
            at: keepsAddress ? old : nil
        )
        recordEvent("\(old.name) is removed; an empty one joins at \(keepsAddress ? "the same" : "a new") address")
        joining = (new, false)
        members[index] = new
        // As an operator would, this corrects `--peers` for the founders' next start.
        cluster.servers = cluster.servers.map { $0.id == new.id ? new.plan : $0 }
        try new.start(in: cluster)
        // Clients notice if the server acts on an old configuration while it catches up.
        clients?.use(members.map(\.address))
        add(new, through: leader)
    }

    /// Servers also list a configuration that is not committed. A later write commits it.
    private func isRemovalCommitted(of old: TortureServer, under leader: TortureServer) -> Bool {
        let others = members.filter { $0 !== old }
        return leader !== old && areTheVoters(others, under: leader) && leader.ask(["INCR", "probes"]) != nil
            && areTheVoters(others, under: leader)
    }

    private func endReplacement() {
        styles.append(styles.removeFirst())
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
