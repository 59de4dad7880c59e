import Conclave
import ConclaveFaultSites
import ConclaveText

// From held turns through the log to their release.
extension DurableOwner {
    mutating func enqueue(_ slot: Gates.Slot) {
        gates.markChanged(slot)
        guard let writes = gates[slot].enqueue() else { return }
        if writes { toCommit.append(slot) } else { toCheck.append(slot) }
    }

    mutating func startCommits(_ myself: ActorRef<Message>) {
        if !toCheck.isEmpty, pendingCommits.canCheck {
            var ready: [(slot: Gates.Slot, id: GateID)] = []
            for slot in exchange(&toCheck, with: []) {
                // Later turns have changed something.
                guard !gates[slot].nextCommitWrites else {
                    toCommit.append(slot)
                    continue
                }
                _ = gates[slot].beginCommit()
                ready.append((slot, gates.id(of: slot)))
            }
            if !ready.isEmpty { pendingCommits.check(ready, myself) }
        }
        let version = owned.content.shards.version
        while !toCommit.isEmpty, pendingCommits.canCommit {
            var commits = FieldWriter()
            var slots = [Gates.Slot]()
            commits.reserve(bytes: min(toCommit.count * FieldWriter.usualEntryBytes, Gate.commitBytes))
            slots.reserveCapacity(toCommit.count)
            while commits.bytes.count < Gate.commitBytes, let slot = toCommit.popFirst() {
                var steps = gates[slot].beginCommit()
                if PlantedBug.sendOutsideCommit.fires { steps = deferringSends(steps, of: slot) }
                let id = gates.id(of: slot)
                version.makeReadable(&steps, of: id.actor)
                commits.put(Commit(actor: id.actor, epoch: id.epoch, steps: steps))
                slots.append(slot)
            }
            pendingCommits.commit(
                commits.bytes,
                of: slots,
                memberEpoch: owned.membership?.epoch ?? 0,
                version: version,
                myself
            )
        }
    }

    mutating func finishCommit(_ slot: Gates.Slot, _ result: CommitResult?) {
        switch result {
        case .applied, .appliedInCycle:
            let turns = gates[slot].release()
            let actor = gates.id(of: slot).actor
            if result == .appliedInCycle {
                let text =
                    "is in a cycle of full inboxes, whose actors wait for each other. They continue in extra room"
                report(.cycle, about: actor, text + ". If that fills too, their messages are set aside")
            }
            // If the batch was repeated, the replica's own wake came while these turns still hid their items.
            var mayHaveMail = !isolatedRetries.isEmpty && isolatedRetries[0] == gates.id(of: slot)
            let counter = kinds[actor.kind]?.turns
            for turn in turns {
                if let counter { count(turn, of: actor, in: counter) }
                parts.durable.witness?.turnIsCommitted(input: turn.input(of: actor))
                release(turn, in: slot)
                guard turn.steps.contains(where: \.changesOwnInbox) else { continue }
                mayHaveMail = true
                if turn.call != nil { waits.releaseInbox(of: actor) }
            }
            // An actor that always has mail must give its gate to those that wait for one.
            if mayHaveMail { if ready.isEmpty { gates[slot].hasMail = true } else { ready.add(actor) } }
            if hasMoved(slot) { return finishCommit(slot, .stale) }
        case .inboxFull:
            let text = "an inbox holds at most \(parts.durable.inboxLimit) messages and timers, and the turn needs more"
            refuse(slot, ClusterError(.limit, text + ". Nothing has changed. Try again later"), .ordinary)
        case .cycleFull:
            let text = "the turn sends into a cycle of full inboxes, which has used up its extra room"
            refuse(slot, ClusterError(.limit, text + ". Nothing has changed. Send fewer messages"), .ordinary)
        case .tooLate: refuse(slot, .tooOld, .ordinary)
        case .noRoom, .outOfOrder: postpone(slot, needsRoom: result == .noRoom)
        case .noSpace:
            let text = "the cluster's memory limit is reached or its disks are full. Nothing has changed"
            refuse(slot, ClusterError(.limit, text + ". Delete actors, or give the servers more room"), .obstacle)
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

    /// Also logs the failure of a caller's message. That of an inbox item has its own warning.
    private mutating func count(_ turn: HeldTurn, of actor: ActorKey, in counter: WorkCounter) {
        let failure: String?
        switch turn.outcome {
        case .done?: failure = nil
        case .thrown(let error)?: failure = error.description
        case .failed(let error)? where error.reason != .timeout && error.reason != .alreadyDone:
            failure = error.description
        // No turn has run.
        case .failed?, .moved?, nil: return
        }
        counter.add(hasFailed: failure != nil)
        endedTurns.add(beganAt: turn.beganAt, hasFailed: failure != nil)
        guard let failure, turn.call != nil else { return }
        let level: LogLine.Level = mayReport(.failedCall(actor.kind)) ? .warning : .debug
        parts.log(level, about: actor, "has failed a caller's message: " + String(forLog: failure.shortened))
    }

    private mutating func release(_ turn: HeldTurn, in slot: Gates.Slot) {
        if let call = turn.call, let outcome = turn.outcome { finish(call, outcome) }
        for var notice in turn.notices {
            notice.releasedAt = parts.now
            noticeSender.send(notice)
        }
        for line in turn.lines { parts.log(line, of: gates.id(of: slot).actor) }
        guard let warning = turn.warning else { return }
        let actor = gates.id(of: slot).actor
        let isSetAside = if case .setAside? = turn.steps.first { true } else { false }
        parts.log(isSetAside ? .error : .warning, about: actor, String(forLog: warning.shortened))
    }

    // MARK: Turns that wait

    private mutating func postpone(_ slot: Gates.Slot, needsRoom: Bool) {
        let id = gates.id(of: slot)
        let turn = gates[slot].postpone()
        gates.passivate(slot)
        guard let turn else { return }
        // An item's turn never waits for its own inbox.
        let receivers = turn.steps.compactMap(\.receiver).filter { needsRoom && (turn.call != nil || $0 != id.actor) }
        let retriesAt = parts.now + parts.times.longWait
        waits.add(.init(id, isItem: turn.call == nil, receivers: receivers, retriesAt: retriesAt))
        if turn.call != nil { gates[slot].waitsForRoom = true }
    }

    mutating func endWaits(_ rooms: [ActorKey: InboxRoom]) {
        let now = parts.now
        for wait in waits.takeEnded(rooms, at: now) {
            if wait.isItem {
                ready.add(wait.id.actor)
            } else if let slot = gates.find(wait.id) {
                gates[slot].waitsForRoom = false
                gates.markChanged(slot)
            }
            guard let receiver = wait.needs.first?.receiver else { continue }
            report(
                .fullInbox,
                about: receiver,
                "has a full inbox. \(wait.id.actor) and its other senders wait for room"
            )
        }
    }

    /// What may affect many actors at once, or one for a long time.
    enum Trouble: Hashable {
        case fullInbox, cycle, failedServer
        case failedCall(ClusterName)
    }

    /// Logs each kind of trouble at most once in 15 leases.
    mutating func report(_ trouble: Trouble, about actor: ActorKey, _ text: @autoclosure () -> String) {
        if mayReport(trouble) { parts.log(.warning, about: actor, text()) }
    }

    private mutating func mayReport(_ trouble: Trouble) -> Bool {
        warnings[trouble, default: WarningLimit()].allows(at: parts.now, every: parts.times.warningInterval)
    }
}

extension ClusterParts {
    func log(_ level: LogLine.Level, about actor: ActorKey, _ text: String) {
        let fields = ["kind": actor.kind.text, "key": actor.key.text]
        log(level, "the durable actor \(actor) \(text)", fields, printed: true)
    }

    fileprivate func log(_ line: TurnLine, of actor: ActorKey) {
        let fields = ["node": "\(id)", "kind": actor.kind.text, "key": actor.key.text]
        system.publishAndPrint(LogLine(line.level, "\(actor): \(String(forLog: line.text))", event: "turn", fields))
    }
}

extension String {
    /// Escapes UTF-8 that may come from strangers, so that it is one line without control characters.
    init(forLog bytes: [UInt8]) {
        let quoted = String(decoding: bytes, as: UTF8.self).jsonQuoted
        // By bytes, because a combining character at the start forms one `Character` with the quote.
        self.init(decoding: quoted.utf8.dropFirst().dropLast(), as: UTF8.self)
    }
}

extension ClusterError {
    static let receiverFull = ClusterError(
        .limit,
        "a turn of this actor waits for room in a full inbox. This message has had no effect. Try again later"
    )
}
