import Conclave
import ConclaveFaultSites
import ConclaveRaft

// From a gate with work to its held turns.
extension DurableOwner {
    mutating func wake(_ id: GateID) { gates[gates.open(id)].hasMail = true }

    mutating func advanceGates(at now: Microseconds, _ context: borrowing Context<Message>) {
        gates.settleIdle()
        while let actor = owned.dueQueue.takeDue(at: now) { ready.add(actor) }
        let limit = max(parts.durable.gateLimit + waits.callCount, gates.busyCount + 1)
        while gates.busyCount < limit, let actor = ready.take() {
            if let shard = owned.shards[actor.shard] { wake(GateID(actor: actor, epoch: shard.epoch)) }
        }
        var loads: [(Gates.Slot, ActorKey, Gate.NextCalls)] = []
        let changed = gates.takeChanged()
        for slot in changed {
            guard let calls = gates[slot].beginJob() else { continue }
            // A call does not overtake mail that waits in the queue.
            let needsLoad = calls.mayFollowMail || !ready.isEmpty && ready.contains(gates.id(of: slot).actor)
            if !needsLoad, areNew(calls.requests, in: slot), let activation = gates[activation: slot].take() {
                runWithoutLoad(slot, activation, callCount: calls.count, context)
                continue
            }
            loads.reserveCapacity(changed.count)
            loads.append((slot, gates.id(of: slot).actor, calls))
        }
        guard !loads.isEmpty else { return }
        parts.readReplica(
            DurableQuery { [loads, myself = context.myself] table in
                myself.send(.loaded(loads.map { ($0, LoadedActor($1, for: $2, at: now, from: table)) }))
            }
        )
    }

    /// Whether the requests are known to be no retries. Adds their ids to the actor's filter.
    private func areNew(_ requests: [Call.Request], in slot: Gates.Slot) -> Bool {
        guard !requests.isEmpty else { return true }
        guard let activation = gates[activation: slot], var filter = activation.requests.take() else { return false }
        defer { activation.requests = filter.isFull ? nil : filter }
        return requests.allSatisfy {
            filter.insert($0.id) && !parts.isTooOld($0, forgottenThrough: filter.forgottenThrough)
        }
    }

    /// Covers a time before the next tick.
    mutating func setAlarm(at now: Microseconds, _ context: borrowing Context<Message>) {
        guard let due = owned.dueQueue.next, due > now, due - now < parts.times.tick.microseconds, due < alarmAt ?? .max
        else {
            return
        }
        alarmAt = due
        context.after(.microseconds(due - now), send: .alarm)
    }

    private mutating func runWithoutLoad(
        _ slot: Gates.Slot,
        _ activation: Activation,
        callCount: Int,
        _ context: borrowing Context<Message>
    ) {
        let id = gates.id(of: slot)
        let inputs = (0..<callCount).map { TurnInput.call(gates[slot].waiting[$0]) }
        let needsIsolation = owned.content.shards[id.actor.shard].mayRepeatCrash(inEpoch: id.epoch, owned.members)
        let batch = TurnBatch(gate: slot, actor: id.actor, activation: activation, inputs: inputs)
        runners.start(batch, needsIsolation: needsIsolation, context)
    }

    mutating func run(
        _ slot: Gates.Slot,
        _ loaded: LoadedActor,
        at now: Microseconds,
        _ context: borrowing Context<Message>
    ) {
        let id = gates.id(of: slot)
        gates.markChanged(slot)
        guard gates[slot].endLoad(), let kind = kinds[id.actor.kind] else { return }
        let situation = TurnPlan.Situation(
            now: now,
            timeOfDay: owned.now.timeOfDay,
            ownedFor: (parts.now - (owned.shards[id.actor.shard]?.since ?? 0)).microseconds,
            lease: parts.times.lease.microseconds,
            mayRunAlone: isolatedRetries.first ?? id == id,
            holdsInbox: waits.holdsInbox(of: id.actor),
            members: owned.members
        )
        let plan = TurnPlan(gates[slot], loaded, situation) {
            parts.isTooOld($0, forgottenThrough: loaded.forgottenThrough)
        }
        if let time = plan.wakesAt { owned.dueQueue.add(id.actor, at: time) }
        if plan.waitsForFailedServer {
            let text =
                "has a message that three failed servers have held. Its inbox waits until each is back or removed"
            report(.failedServer, about: id.actor, text)
        }
        if plan.needsToRunAlone {
            if !isolatedRetries.contains(id) { isolatedRetries.append(id) }
        } else if !isolatedRetries.isEmpty, !gates[slot].held.contains(where: { $0.item != nil }) {
            removeIsolatedRetry(id)
        }
        guard !plan.inputs.isEmpty else { return hold([], in: slot) }
        let activation =
            gates[activation: slot].take()
            ?? kind.activate(
                id.actor,
                gates[slot].state(over: loaded.state),
                owned.content.shards.kinds[id.actor.kind]?.fields[kind.fields.version] ?? []
            )
        if loaded.hasRequests {
            activation.requests = loaded.filter
            for call in gates[slot].held.compactMap(\.call) + plan.inputs.compactMap(\.call) {
                if let id = call.request?.id { activation.requests?.insert(id) }
            }
        }
        let batch = TurnBatch(gate: slot, actor: id.actor, activation: activation, inputs: plan.inputs)
        let needsIsolation = loaded.mayRepeatCrash(inEpoch: id.epoch, owned.members)
        runners.start(batch, needsIsolation: needsIsolation, context)
    }

    mutating func removeIsolatedRetry(_ id: GateID) {
        guard let index = isolatedRetries.firstIndex(of: id) else { return }
        isolatedRetries.remove(at: index)
        if index == 0, let next = isolatedRetries.first { wake(next) }
    }

    mutating func hold(_ result: TurnRunners.Result) {
        gates[activation: result.gate] = result.activation
        var turns = result.turns
        for index in turns.indices where turns[index].hasFailed && turns[index].call != nil {
            // The error makes the commit a write, which the table would ignore for a key without state.
            let mayHaveState = result.activation.map { $0.stored != nil } ?? true
            guard mayHaveState, owned.content.shards.version.keepsKeyHistory, let actor = turns[index].call?.actor
            else { continue }
            if repeatedErrors.isNew(turns[index].storedReason, of: actor, at: parts.now) { turns[index].noteError() }
        }
        hold(turns, in: result.gate)
    }

    mutating func hold(_ turns: [HeldTurn], in slot: Gates.Slot) {
        let isHeld = gates[slot].hold(turns)
        if !isHeld { gates.passivate(slot) }
        if isHeld, PlantedBug.earlyReply.fires { replyBeforeCommit(turns) }
        enqueue(slot)
    }
}
