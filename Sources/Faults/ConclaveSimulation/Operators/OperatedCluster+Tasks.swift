// Simulated operators, who transfer leadership and replace, demote and promote servers.

internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import RaftCore

extension OperatedCluster {
    /// Maximum queued tasks. Further tasks are ignored.
    private static var mostTasks: Int { 4 }

    func addTask(_ task: OperatorTask) {
        guard hasCapacityForTask else { return }
        site.withRecord { $0.operatorTasks.append(task) }
        site.withRecord { $0.orders += 1 }
    }

    func addReplacement(ofLost id: NodeID) {
        site.withRecord { record in
            guard record.places.contains(id) else { return }
            // A task to replace this server may already be queued.
            if !record.operatorTasks.contains(where: { $0.replaces(id) }) {
                record.operatorTasks.append(.replace(id, isLost: true))
            }
        }
    }

    var hasCapacityForTask: Bool {
        allows(
            site.withRecord { $0.operatorTasks.count < Self.mostTasks },
            else: "the operators have too many open tasks"
        )
    }

    var areOperatorsDone: Bool { site.withRecord { $0.operatorTasks.isEmpty } }

    /// Continues with the first task. Sends at most one request.
    func continueOperatorTask(_ random: inout SimulationRandom) async {
        guard let task = site.withRecord({ $0.operatorTasks.first }) else { return }
        switch task.kind {
        case .transfer:
            _ = await ask(.transferLeadership(to: task.servers[0]), &random)
            site.withRecord { _ = $0.operatorTasks.removeFirst() }
        case .join:
            guard await ask(.add(record(of: task.servers[0], isToBePromoted: true)), &random) else { return }
            site.withRecord { _ = $0.operatorTasks.removeFirst() }
        case .remove:
            guard await ask(.remove(task.servers[0]), &random) else { return }
            // The server runs until the next repair, and must do no harm.
            site.withRecord { record in
                record.retired.formUnion(task.servers)
                record.places.removeAll(where: task.servers.contains)
                record.operatorTasks.removeAll { $0.servers == task.servers }
            }
        case .swap(let newcomers, let areMembers):
            await swap(task.servers, newcomers, areMembers: areMembers, &random)
        case .demote(let demotion): await demote(task.servers[0], demotion, &random)
        case .addStranger(let id, let removeAt): await addStranger(id, removeAt: removeAt, &random)
        case .replace(let isLost, let newcomer, let oldIsRemoved, let newIsAdded):
            let old = task.servers[0]
            if isLost, !oldIsRemoved {
                guard await ask(.remove(old), &random) else { return }
                retire(old)
                update(.replace(isLost: true, newcomer: nil, oldIsRemoved: true, newIsAdded: false))
            } else if let newcomer {
                await integrate(newcomer, isLost: isLost, newIsAdded: newIsAdded, replacing: old, &random)
            } else {
                let newcomer = startNewcomer()
                update(.replace(isLost: isLost, newcomer: newcomer, oldIsRemoved: oldIsRemoved, newIsAdded: false))
            }
        }
    }

    /// Starts a server that gets a new place at once.
    func addJoiningServer() {
        let id = startNewcomer()
        site.withRecord { $0.places.append($0.newcomers.removeLast()) }
        addTask(OperatorTask(servers: [id], kind: .join))
    }

    private func startNewcomer() -> NodeID {
        let newcomer = site.withRecord { $0.nextID() }
        site.withRecord { $0.newcomers.append(newcomer) }
        do { try start(newcomer: newcomer) } catch {
            simulation.fail("server \(newcomer) cannot start: \(error)")
        }
        return newcomer
    }

    private func record(of newcomer: NodeID, isToBePromoted: Bool) -> MemberRecord {
        MemberRecord(
            newcomer,
            peerAddress: simulatedAddress(of: newcomer),
            incarnation: host(newcomer)?.incarnation,
            isToBePromoted: isToBePromoted
        )
    }

    // MARK: Replacing one server

    private func integrate(
        _ newcomer: NodeID,
        isLost: Bool,
        newIsAdded: Bool,
        replacing old: NodeID,
        _ random: inout SimulationRandom
    ) async {
        if !newIsAdded {
            guard await ask(.add(record(of: newcomer, isToBePromoted: true)), &random) else { return }
            return update(.replace(isLost: isLost, newcomer: newcomer, oldIsRemoved: isLost, newIsAdded: true))
        }
        let status = server(newcomer)?.status.current
        // Such a cluster may have enough voters.
        let hasJoined = status?.standing == .voter || choosesVoters && status?.standing == .learner && places.count >= 3
        guard hasJoined else {
            // A leader change may have discarded the entry that added the newcomer. If so, add the newcomer again.
            if let members = leadersMembers, !members.contains(newcomer) {
                update(.replace(isLost: isLost, newcomer: newcomer, oldIsRemoved: isLost, newIsAdded: false))
            }
            return
        }
        // The change that removed the old server may be lost, too.
        guard let members = leadersMembers else { return }
        if members.contains(old) {
            _ = await ask(.remove(old), &random)
            return
        }
        takePlaces([newcomer], [old])
        site.withRecord { record in
            record.replacements += 1
            record.operatorTasks.removeFirst()
        }
    }

    private func takePlaces(_ newcomers: [NodeID], _ old: [NodeID]) {
        for (newcomer, old) in zip(newcomers, old) {
            retire(old)
            if site.withRecord({ $0.losses.contains(old) }) { recordLoss(of: newcomer) }
            site.withRecord { record in
                record.places = record.places.map { $0 == old ? newcomer : $0 }
                record.newcomers.removeAll { $0 == newcomer }
                for index in record.operatorTasks.indices {
                    record.operatorTasks[index].servers.replace([old], with: [newcomer])
                }
            }
        }
    }

    // MARK: Replacing two servers

    /// Replaces two servers in one joint change, so that no configuration has only one of the newcomers.
    private func swap(
        _ old: [NodeID],
        _ newcomers: [NodeID],
        areMembers: Bool,
        _ random: inout SimulationRandom
    ) async {
        if newcomers.isEmpty { return update(.swap(newcomers: old.map { _ in startNewcomer() }, areMembers: false)) }
        if !areMembers {
            let added = newcomers.map { ConfigurationStep.add(record(of: $0, isToBePromoted: false)) }
            if await ask(.change(added), &random) { update(.swap(newcomers: newcomers, areMembers: true)) }
            return
        }
        // Refused until both newcomers have caught up.
        let steps = newcomers.map(ConfigurationStep.promote) + old.map(ConfigurationStep.remove)
        guard await ask(.change(steps), &random) else { return }
        takePlaces(newcomers, old)
        site.withRecord { record in
            record.swaps += 1
            record.operatorTasks.removeFirst()
        }
    }

    // MARK: Votes

    /// How long a request may still take effect after it failed, for example on a paused machine.
    static var longestRequest: Duration { .seconds(10) }

    private func demote(_ id: NodeID, _ demotion: OperatorTask.Demotion, _ random: inout SimulationRandom) async {
        var demotion = demotion
        guard let ends = demotion.ends else {
            if site.withRecord({ $0.places.count }) < 2 {
                return site.withRecord { _ = $0.operatorTasks.removeFirst() }
            }
            if await ask(.demote(id), &random) {
                let duration = Duration.milliseconds(Int64.random(in: 0...3_000, using: &random))
                demotion.ends = max(simulation.time + duration, demotion.isUnsureUntil)
            } else {
                demotion.isUnsureUntil = simulation.time + Self.longestRequest
            }
            return update(.demote(demotion))
        }
        guard simulation.time >= ends, await ask(.promote(id), &random) else { return }
        site.withRecord { record in
            record.demotions += 1
            record.operatorTasks.removeFirst()
        }
    }

    /// The members according to the leader with the highest term; nil without a leader.
    private var leadersMembers: [NodeID]? {
        let leaders = ids.compactMap { server($0)?.status.current }.filter { $0.role == .leader }
        return leaders.max { $0.term < $1.term }.map(\.configuration.members)
    }

    func update(_ kind: OperatorTask.Kind) { site.withRecord { $0.operatorTasks[0].kind = kind } }

    private func retire(_ id: NodeID) {
        crash(id, losesPower: true, isFault: false)
        site.withRecord { _ = $0.retired.insert(id) }
    }

    /// Sends a request to a random server. Returns whether this attempt or an earlier one succeeded.
    func ask(_ command: AdminCommand, _ random: inout SimulationRandom) async -> Bool {
        guard let id = currentServers.randomElement(using: &random), let reply = await request(command, at: id) else {
            return false
        }
        simulation.note("\(OperatorText.text(command)) at \(id): \(reply.text)")
        site.story.tell("operators ask \(name(id)) to \(OperatorText.text(command)): \(reply.text)")
        return reply.isDone
    }
}

extension FaultTarget {
    /// Passes a request to Raft itself. Returns nil if the server is down.
    func administrate(_ command: AdminCommand, at id: NodeID) async -> OperatorReply? {
        guard let server = server(id) else { return nil }
        let result: AdminResult = await withCheckedContinuation { continuation in
            server.administrate(command, AdminCompletion { continuation.resume(returning: $0) })
        }
        return OperatorReply(isDone: Self.isDone(command, result), text: OperatorText.text(result))
    }

    private static func isDone(_ command: AdminCommand, _ result: AdminResult) -> Bool {
        guard case .failure(let error) = result else { return true }
        guard case .refused(let refusal) = error, case .change(let steps) = command else { return false }
        // A change is atomic, so checking its first step is enough.
        switch (steps.first, refusal) {
        case (.remove, .unknownServer), (.add, .alreadyMember), (.promote, .alreadyVoter), (.demote, .alreadyLearner):
            return true
        default: return false
        }
    }
}
