internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import RaftCore

/// The procedures that keep the cluster's name.
extension Operators {
    func isPossible(_ procedure: Procedure) -> Bool {
        switch procedure {
        case .grow: members.count < max(5, life.options.nodes) && !freeIDs.isEmpty
        case .shrink, .shrinkToOne, .replace, .transfer, .recover: members.count > 1
        case .move: true
        // Clients commit further entries while a slow disk writes the backup.
        case .restore: life.slowness == nil
        case .moveAll: away == nil && members.count > 1
        case .stayAway: away == nil && survivesLoss
        case .rejoin: away != nil
        case .addAbsent: absent == nil && !freeIDs.isEmpty
        case .removeAbsent: absent != nil
        case .startOldMachine: !stoppedOldMachines.isEmpty
        case .restartWithoutNames: names != nil
        }
    }

    mutating func run(_ procedure: Procedure) async throws {
        switch procedure {
        case .grow: try await add(newServer(freeIDs[0]))
        case .shrink: try await shrink(to: members.count - 1)
        case .shrinkToOne: try await shrink(to: 1)
        case .replace: try await replace(oneIn(2) ? removable[0] : pick(removable))
        case .transfer: await transfer(to: pick(present))
        case .move: try await move([pick(present)])
        case .moveAll: try await move(members)
        case .restore: try await restore()
        case .recover: try await recover()
        case .stayAway: sendAway(pick(members))
        case .rejoin: try rejoin()
        case .addAbsent: try await addAbsent(freeIDs[0])
        case .removeAbsent: if let id = absent.take() { try await commit(.remove(id)) }
        case .startOldMachine: try startOldMachine(pick(stoppedOldMachines))
        case .restartWithoutNames: try await restartWithoutNames(pick(present))
        }
    }

    private var freeIDs: [NodeID] {
        Installation.ids.filter { id in id != absent && !members.contains { $0.id == id } }
    }
    private var stoppedOldMachines: [Installation] { oldMachines.filter { !life.ids.contains($0.number) } }
    private var ports: [NodeID: UInt16] { Dictionary(uniqueKeysWithValues: members.map { ($0.id, $0.options.port) }) }
    /// Whether a majority runs if one more member stops.
    private var survivesLoss: Bool { present.count - 1 > members.count / 2 }
    /// The members without which a majority of the others runs.
    private var removable: [Installation] {
        members.filter { $0 === away || present.count - 1 > (members.count - 1) / 2 }
    }

    // MARK: Founding, growing and shrinking

    mutating func found() async throws {
        beginEra(after: .start)
        let count = oneIn(2) ? 1 : life.options.nodes
        record(count == 1 ? "found-alone" : "found-together")
        members = Installation.ids.prefix(count).map { newServer($0) }
        founders = ports
        hasLateFounder = count >= 3 && chooses("late-founder", oneIn: 3)
        if hasLateFounder { away = members.last }
        if names != nil { record("host-names") }
        for member in members {
            pointName(to: member)
            member.options.peers = founders
            member.options.isNewCluster = count == 1 || hasLateFounder
        }
        aim(at: members[0])
        for member in present { try life.start(member) }
        try await waitForHealth()
        for member in present { member.options.isNewCluster = false }
    }

    /// Starts the server before or after the request, because the manual shows both.
    mutating func add(_ server: Installation) async throws {
        if oneIn(2) { try startNew(server) }
        await prepareName(of: server)
        aim(at: server)
        try await commit(.add(MemberRecord(server.id, peerAddress: server.record.peerAddress, isToBePromoted: true)))
        await finishName(of: server)
        members.append(server)
        if !life.ids.contains(server.number) { await pause(upTo: .milliseconds(500)) }
        try startNew(server)
    }

    /// Under systemd and Kubernetes, only the first start has `--join`.
    private mutating func startNew(_ server: Installation) throws {
        guard !life.ids.contains(server.number) else { return }
        try life.start(server)
        if server.options.peers.isEmpty, founders[server.id] != nil, chooses("peers-after-first-start", oneIn: 2) {
            server.options.peers = founders
        }
    }

    private mutating func addAbsent(_ id: NodeID) async throws {
        absent = id
        aim(at: pick(present))
        let address = members[0].address(nextPort())
        try await commit(.add(MemberRecord(id, peerAddress: address, isToBePromoted: true)))
    }

    private mutating func shrink(to count: Int) async throws {
        while members.count > count {
            try await remove(pick(removable))
            if members.count > count { try await waitForHealth() }
        }
    }

    private mutating func remove(_ server: Installation, freesAddress: Bool = false) async throws {
        if oneIn(2) { aim(at: pick(present)) }
        try await commit(.remove(server.id))
        members.removeAll { $0 === server }
        if server === away { away = nil }
        let keepsRunning = life.ids.contains(server.number) && oneIn(3) && !freesAddress
        if keepsRunning { record("removed-keeps-running") } else { life.stop(server) }
        if freesAddress { server.options.port = nextPort() }
        keepOldMachine(server)
    }

    // MARK: Replacing

    private mutating func replace(_ old: Installation) async throws {
        let id = oneIn(4) ? freeIDs.min { uses[$0] ?? 0 < uses[$1] ?? 0 } ?? old.id : old.id
        let keepsAddress = oneIn(2)
        record("replace-\(id == old.id ? "same" : "new")-id-\(keepsAddress ? "same" : "new")-address")
        let new = newServer(id, port: keepsAddress ? old.options.port : nil)
        // Rule P43 leaves open that such a server passes for a founder whose directory is not recorded, and a late
        // founder has no records. A sole founder without data refuses to start.
        if founders[id] != nil, founders.count > 1, !hasLateFounder, chooses("peers-at-first-start", oneIn: 3) {
            new.options.peers = founders
        }
        if old === away || survivesLoss, chooses("replace-dead-server", oneIn: 2) {
            life.stop(old)
            if chooses("start-before-removal", oneIn: 3) {
                if id == old.id, life.host(old.number) == nil { earlyJoiner = new }
                pointName(to: new)
                try startNew(new)
            }
            await pause(upTo: .seconds(1))
        }
        try await remove(old, freesAddress: keepsAddress && names == nil)
        if !life.ids.contains(old.number), chooses("old-machine-during-replace", oneIn: 4) { try startOldMachine(old) }
        if oneIn(2) { await pause(upTo: .seconds(2)) }
        try await add(new)
        guard oneIn(3) else { return }
        try await waitForHealth()
        await transfer(to: new)
    }

    /// One attempt, which may fail.
    private mutating func transfer(to server: Installation) async {
        if oneIn(2) { aim(at: server) }
        let reply = await life.administrate(.transferLeadership(to: server.id), at: pick(present).number)
        life.site.story.tell(reply.map { "operators transfer leadership to \(server.name): \($0.text)" })
    }

    // MARK: Machines

    /// A single server announces its new address. If all move, they get the new addresses in `--peers`. Or the servers
    /// keep their names, as replaced pods do.
    private mutating func move(_ servers: [Installation]) async throws {
        let keepsNames = names != nil && chooses("move-with-name", oneIn: 2)
        for server in servers {
            life.stop(server)
            if !keepsNames { server.options.port = nextPort() }
            server.options.machine = nextMachine()
            pointName(to: server)
        }
        aim(at: pick(servers))
        for server in servers {
            if servers.count > 1 { server.options.peers = ports }
            await pause(upTo: .milliseconds(500))
            try life.start(server)
        }
    }

    private mutating func sendAway(_ member: Installation) {
        away = member
        life.stop(member)
    }

    mutating func rejoin() throws {
        guard let member = away.take() else { return }
        if life.host(member.number) == nil, chooses("late-founder-joins", oneIn: 2) {
            member.options = Installation.Options(port: member.options.port, machine: member.options.machine)
        }
        aim(at: member)
        try life.start(member)
    }

    private mutating func startOldMachine(_ server: Installation) throws {
        try life.start(server)
        keepOldMachine(server)
    }

    /// At most two old machines run, which keeps a run cheap.
    private mutating func keepOldMachine(_ server: Installation) {
        oldMachines = oldMachines.filter { $0 !== server } + [server]
        for other in oldMachines.filter({ life.ids.contains($0.number) }).dropLast(2) { life.stop(other) }
    }
}
