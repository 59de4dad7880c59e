import ConclaveClusterState

// From a gate with work to its held turns.
extension OwnerCore {
    /// These inboxes have changed in the replica.
    mutating func recordWakes(_ wakes: [DurableTable.Wake]) {
        for (actor, due) in wakes {
            if due == .max {
                owned.dueQueue.remove(actor)
            } else if owned.shards[actor.shard] != nil {
                owned.dueQueue.add(actor, at: due)
            }
        }
    }

    mutating func alarmRang() { alarmAt = nil }

    /// Starts the loads and turns that the events since the last call have made possible.
    mutating func advance(at time: OwnerTime) {
        advanceGates(at: time)
        if !gates.passivated.isEmpty { effects.append(.passivate(exchange(&gates.passivated, with: []))) }
        setAlarm(at: time.logTime)
    }

    private mutating func wake(_ id: GateID) { gates[gates.open(id)].hasMail = true }

    private mutating func advanceGates(at time: OwnerTime) {
        for index in gates.changed.indices {
            let slot = gates.changed[index]
            guard !gates[slot].waitsForCapacity else { continue }
            for call in gates[slot].removeLateCalls(at: time.now) { finish(call, .timedOut) }
        }
        gates.settleIdle()
        while let actor = owned.dueQueue.takeDue(at: time.logTime) { ready.add(actor) }
        let limit = max(settings.gateLimit + waits.callCount, gates.busyCount + 1)
        while takesMail, gates.busyCount < limit, let actor = ready.take() {
            if let shard = owned.shards[actor.shard] { wake(GateID(actor: actor, epoch: shard.epoch)) }
        }
        var loads: [(slot: Gates.Slot, actor: ActorKey, calls: Gate.NextCalls)] = []
        let changed = gates.takeChanged()
        for slot in changed {
            guard let calls = gates[slot].beginBatch() else { continue }
            // A call does not overtake mail that waits in the queue.
            let needsLoad = calls.mayFollowMail || !ready.isEmpty && ready.contains(gates.id(of: slot).actor)
            if !needsLoad, insertRequests(calls.requests, in: slot, at: time),
                let activation = gates[activation: slot].take()
            {
                runWithoutLoad(slot, activation, callCount: calls.count)
                continue
            }
            loads.reserveCapacity(changed.count)
            loads.append((slot, gates.id(of: slot).actor, calls))
        }
        if !loads.isEmpty { effects.append(.load(loads, at: time.logTime)) }
    }

    /// Adds the ids to the actor's filter. Returns false at the first request that may be a retry.
    private mutating func insertRequests(_ requests: [Call.Request], in slot: Gates.Slot, at time: OwnerTime) -> Bool {
        guard !requests.isEmpty else { return true }
        guard var filter = gates[requests: slot].take() else { return false }
        defer { gates[requests: slot] = filter.isFull ? nil : filter }
        return requests.allSatisfy {
            filter.insert($0.id) && !isTooOld($0, forgottenThrough: filter.forgottenThrough, at: time)
        }
    }

    private func isTooOld(_ request: Call.Request, forgottenThrough: Microseconds, at time: OwnerTime) -> Bool {
        settings.retention?.isTooOld(request, forgottenThrough: forgottenThrough, at: time) ?? false
    }

    /// Covers a time before the next tick.
    private mutating func setAlarm(at now: Microseconds) {
        guard let due = owned.dueQueue.next, due > now, due - now < settings.times.tick.microseconds,
            due < alarmAt ?? .max
        else {
            return
        }
        alarmAt = due
        effects.append(.setAlarm(after: due - now))
    }

    private mutating func runWithoutLoad(_ slot: Gates.Slot, _ activation: Activation, callCount: Int) {
        let id = gates.id(of: slot)
        let inputs = (0..<callCount).map { TurnInput.call(gates[slot].waiting[$0]) }
        let needsIsolation = owned.content.shards[id.actor.shard].mayRepeatCrash(inEpoch: id.epoch, owned.members)
        let batch = TurnBatch(gate: slot, actor: id.actor, activation: activation, inputs: inputs)
        effects.append(.run(batch, needsIsolation: needsIsolation))
    }

    mutating func loaded(_ slot: Gates.Slot, _ loaded: LoadedActor, at time: OwnerTime) {
        let id = gates.id(of: slot)
        gates.markChanged(slot)
        guard gates[slot].endLoad(), let kind = kinds[id.actor.kind] else { return }
        let awaitedSend = gates[slot].order.loaded(loaded.awaitedSends, hasCalls: loaded.callCount > 0)
        let situation = TurnPlan.Situation(
            now: time.logTime,
            timeOfDay: time.timeOfDay,
            ownedFor: (time.now - (owned.shards[id.actor.shard]?.since ?? 0)).microseconds,
            lease: settings.times.lease.microseconds,
            mayRunAlone: isolatedRetries.isEmpty || isolatedRetries.first == id,
            holdsInbox: waits.holdsInbox(of: id),
            awaitedSend: awaitedSend,
            members: owned.members
        )
        let plan = TurnPlan(gates[slot], loaded, situation) {
            isTooOld($0, forgottenThrough: loaded.forgottenThrough, at: time)
        }
        if plan.holdsCalls { gates[slot].holdCallsForSends() }
        if let due = plan.wakesAt { owned.dueQueue.add(id.actor, at: due) }
        if plan.waitsForFailedServer {
            let text =
                "has a message that three failed servers have held. Its inbox waits until each is back or removed"
            report(.failedServer, about: id.actor, at: time.now, text)
        }
        if plan.needsToRunAlone {
            if !isolatedRetries.contains(id) { isolatedRetries.append(id) }
        } else if !isolatedRetries.isEmpty, !gates[slot].held.contains(where: { $0.item != nil }) {
            removeIsolatedRetry(id)
        }
        guard !plan.inputs.isEmpty else { return hold([], in: slot) }
        let activation =
            gates[activation: slot].take() ?? kind.activate(id.actor, gates[slot].latestState(over: loaded.state))
        if loaded.hasRequests {
            gates[requests: slot] = loaded.filter
            for call in gates[slot].held.compactMap(\.call) + plan.inputs.compactMap(\.call) {
                if let id = call.request?.id { gates[requests: slot]?.insert(id) }
            }
        }
        let batch = TurnBatch(
            gate: slot,
            actor: id.actor,
            activation: activation,
            inputs: plan.inputs,
            awaitedCount: plan.awaitedCount
        )
        let needsIsolation = loaded.mayRepeatCrash(inEpoch: id.epoch, owned.members)
        effects.append(.run(batch, needsIsolation: needsIsolation))
    }

    mutating func removeIsolatedRetry(_ id: GateID) {
        guard let index = isolatedRetries.firstIndex(of: id) else { return }
        isolatedRetries.remove(at: index)
        if index == 0, let next = isolatedRetries.first { wake(next) }
    }

    mutating func ran(_ result: TurnBatch.Result, at now: Nanoseconds) {
        gates[activation: result.gate] = result.activation
        if result.activation == nil { gates[requests: result.gate] = nil }
        var turns = result.turns
        for index in turns.indices where turns[index].hasFailed && turns[index].call != nil {
            // The error makes the commit a write, which the table would ignore for a key without state.
            let mayHaveState = result.activation.map { $0.stored != nil } ?? true
            guard mayHaveState, let actor = turns[index].call?.actor else { continue }
            if repeatedErrors.isNew(turns[index].storedReason, of: actor, at: now) { turns[index].recordError() }
        }
        hold(turns, in: result.gate)
    }

    private mutating func hold(_ turns: [HeldTurn], in slot: Gates.Slot) {
        let isHeld = gates[slot].hold(turns)
        if !isHeld { gates.passivate(slot) }
        enqueue(slot)
    }
}
