import Conclave
import ConclaveClusterState
import ConclaveRaft

// From held turns through the log to their release.
extension OwnerCore {
    mutating func enqueue(_ slot: Gates.Slot) {
        gates.markChanged(slot)
        guard let writes = gates[slot].enqueue() else { return }
        commits.enqueue(slot, writes: writes)
    }

    /// The driver may delay this while `commits.canStart`, so that more turns share a command.
    mutating func startCommits(at now: Nanoseconds) {
        commits.startCheck(&gates, at: now, &effects)
        let version: StoredVersion = owned.content.shards.version == .latest ? .latest : .automatic
        commits.startBatches(&gates, memberEpoch: owned.membership?.epoch ?? 0, version: version, &effects)
    }

    mutating func proposed(lane: Int, _ result: Result<ClusterAnswer, RaftError>, at now: Nanoseconds) {
        for (slot, end) in commits.proposed(lane, result, &effects) { finishCommit(slot, end, at: now) }
    }

    mutating func checked(_ number: UInt64, _ results: [CommitResult], at now: Nanoseconds) {
        for (gate, end) in zip(commits.endCheck(number), results) { finishCommit(gate.slot, end, at: now) }
    }

    mutating func finishCommit(_ slot: Gates.Slot, _ result: CommitResult?, at now: Nanoseconds) {
        switch result {
        case .applied, .appliedInCycle:
            let turns = gates[slot].release()
            let actor = gates.id(of: slot).actor
            if let first = turns.indices.first(where: { turns[$0].call != nil }) {
                gates[slot].recordEnd(of: turns[first], at: now)
            }
            if result == .appliedInCycle {
                let text =
                    "is in a cycle of full inboxes, whose actors wait for each other. They continue in extra room"
                report(.cycle, about: actor, at: now, text + ". If that fills too, their turns fail")
            }
            // If the batch was repeated, the replica's own wake came while these turns still hid their items.
            var mayHaveMail = !isolatedRetries.isEmpty && isolatedRetries[0] == gates.id(of: slot)
            effects.append(.release(turns, of: actor))
            for index in turns.indices {
                let isCall = turns[index].call != nil
                if isCall { callCount -= 1 }
                guard turns[index].steps.contains(where: \.changesOwnInbox) else { continue }
                mayHaveMail = true
                if isCall { waits.releaseInbox(of: gates.id(of: slot)) }
            }
            // An actor that always has mail must give its gate to those that wait for one, unless calls keep it.
            if mayHaveMail {
                if ready.isEmpty && takesMail || !gates[slot].waiting.isEmpty {
                    gates[slot].hasMail = true
                } else {
                    ready.add(actor)
                }
            }
            if hasMoved(slot) { return finishCommit(slot, .stale, at: now) }
        case .inboxFull:
            let text = "an inbox holds at most \(settings.inboxLimit) messages and timers, and the turn needs more"
            refuse(slot, ClusterError(.limit, text + ". Nothing has changed. Try again later"), .ordinary)
        case .cycleFull:
            let text = "the turn sends into a cycle of full inboxes, which has used up its extra room"
            refuse(slot, ClusterError(.limit, text + ". Nothing has changed. Send fewer messages"), .ordinary)
        case .overtakesSend:
            gates[slot].yieldToSends()
            gates.passivate(slot)
        case .tooLate: refuse(slot, .tooOld, .ordinary)
        case .noCapacity, .outOfOrder: postpone(slot, needsCapacity: result == .noCapacity, at: now)
        case .noSpace where gates[slot].commitsOneSend: waitForSpace(slot, at: now)
        case .noSpace: refuse(slot, .clusterFull, .obstacle)
        case .stale, nil:
            let (calls, inFlight) = gates[slot].close()
            gates.passivate(slot)
            for (index, call) in calls.enumerated() {
                finish(call, result == nil && index < inFlight ? .failed(.outcomeUnknown) : .moved)
            }
            removeIsolatedRetry(gates.id(of: slot))
        }
        enqueue(slot)
    }

    private mutating func refuse(_ slot: Gates.Slot, _ error: ClusterError, _ failure: HeldTurn.Failure) {
        gates[slot].refuse { HeldTurn(call: $0.call, item: $0.item, failed: .failed(error), failure) }
        gates.passivate(slot)
    }

    // MARK: Turns that wait

    private mutating func postpone(_ slot: Gates.Slot, needsCapacity: Bool, at now: Nanoseconds) {
        let id = gates.id(of: slot)
        let turn = gates[slot].postpone()
        gates.passivate(slot)
        guard let turn else { return }
        // An item's turn never waits for its own inbox.
        let receivers = turn.steps.compactMap(\.receiver).filter {
            needsCapacity && (turn.call != nil || $0 != id.actor)
        }
        let retriesAt = now + settings.times.longWait
        waits.add(.init(id, isItem: turn.call == nil, receivers: receivers, retriesAt: retriesAt))
        if turn.call != nil { gates[slot].waitsForCapacity = true }
    }

    /// The send stays the next one, and its callers wait. A stored failure would let them overtake it.
    private mutating func waitForSpace(_ slot: Gates.Slot, at now: Nanoseconds) {
        let id = gates.id(of: slot)
        _ = gates[slot].postpone()
        gates.passivate(slot)
        waits.addWaitForSpace(id, at: now)
        report(.noSpace, about: id.actor, at: now, "has a message that must wait: \(ClusterError.clusterFull)")
    }

    mutating func endWaits(_ capacities: [ActorKey: InboxCapacity], at now: Nanoseconds) {
        for wait in waits.takeEnded(capacities, at: now) {
            if wait.isItem {
                ready.add(wait.id.actor)
            } else if let slot = gates.find(wait.id) {
                gates[slot].waitsForCapacity = false
                gates.markChanged(slot)
            }
            guard let receiver = wait.needs.first?.receiver else { continue }
            report(
                .fullInbox,
                about: receiver,
                at: now,
                "has a full inbox. \(wait.id.actor) and its other senders wait for room"
            )
        }
    }

    /// What may affect many actors at once, or one for a long time.
    enum WarningKind: Hashable {
        case fullInbox, cycle, failedServer, noSpace
    }

    /// Logs each kind of problem at most once in 15 leases.
    mutating func report(
        _ warningKind: WarningKind,
        about actor: ActorKey,
        at now: Nanoseconds,
        _ text: @autoclosure () -> String
    ) {
        let interval = settings.times.warningInterval
        guard warnings[warningKind, default: WarningLimit()].allows(at: now, every: interval) else { return }
        effects.append(.log(.warning, text(), about: actor))
    }
}

extension ClusterError {
    static let clusterFull = ClusterError(
        .limit,
        "the cluster's memory limit is reached or its disks are full. Nothing has changed. "
            + "Delete actors, or give the servers more room"
    )
    static let sendLacksSpace = ClusterError(
        .limit,
        "an earlier send to this actor waits, because the cluster's memory limit is reached or its disks are full. "
            + "Nothing has changed. Delete other actors, give the servers more room, or use `conclave inspect drop`"
    )
    static let receiverFull = ClusterError(
        .limit,
        "a turn of this actor waits for room in a full inbox. This message has had no effect. Try again later"
    )
}
