import Conclave
import ConclaveRaft
import ConclaveText
import RaftCore

/// Runs the durable actors that this server owns: loads what they need from the replica, has `TurnRunners` call their
/// handlers, and releases the output when `Gate` allows it. It never calls a handler or a coder.
///
/// It needs no lease. If a shard has moved, the next flight of each of its actors is refused.
struct DurableOwner: Behavior {
    enum Message: Sendable {
        /// This server's router, before its first letter.
        case router(ActorRef<DurableRouter.Message>)
        case host(ClusterName, Activation.Factory)
        case letters([RoutedLetter])
        case wakes([DurableTable.Wake])
        case loaded([(Gates.Slot, LoadedActor)])
        case ran(ActorRef<Void>, TurnDesk)
        case runnerEnded(TurnDesk, ExitReason)
        case proposed(Int, Result<ClusterAnswer, RaftError>)
        case checked(UInt64, ShardMap)
        /// The placement may have changed.
        case check
        case tick
        case alarm
        /// From the pacer.
        case flush
        /// Replies when the other servers' routers have nothing in flight to this one.
        case farewell(Reply<Void>)
        case settled(ServerProcess)
    }

    /// While this many actors have work, mail for further ones waits.
    private static let gateLimit = 4096

    private let parts: ClusterParts
    private let courier: ActorRef<Notice>
    private var pace: Pace
    private var kinds: [ClusterName: Activation.Factory] = [:]
    private var owned: OwnedShards
    private var flights: Flights
    private var runners: TurnRunners
    private var gates = Gates()
    /// Gates that wait for a flight. Each is listed once, and keeps its slot because it holds turns.
    private var toCommit: ArraySlice<Gates.Slot> = []
    private var toCheck: [Gates.Slot] = []
    /// Letters for an epoch that the replica has not reached.
    private var early: [RoutedLetter] = []
    private var weight = 0
    private var outboxes: Outboxes
    /// The first may deliver a suspect alone: see `TurnPlan`.
    private var loners: [GateID] = []
    private var ticks = 0
    private var alarmAt: Microseconds?
    private var farewell: (reply: Reply<Void>, routers: [ServerProcess])?

    init(_ parts: ClusterParts, courier: ActorRef<Notice>, _ pace: Pace) {
        (self.parts, self.courier, owned, flights) = (parts, courier, OwnedShards(parts), Flights(parts))
        (self.pace, runners, outboxes) = (pace, TurnRunners(parts), Outboxes(parts))
    }

    func started(_ context: borrowing Context<Message>) { context.runAfterReadyActors() }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .router(let router): outboxes.router = router
        case .host(let kind, let factory):
            let myself = context.myself
            if kinds.isEmpty {
                parts.board.changes.subscribe(myself) { .check }
                parts.board.wakes.subscribe(myself) { .wakes($0) }
                context.every(.nanoseconds(parts.times.tick)) { .tick }
            }
            kinds[kind] = factory
            owned.add(kind)
            follow(myself)
        case .letters(let letters): for (letter, epoch) in letters { admit(letter, epoch) }
        case .wakes(let wakes):
            for (actor, due) in wakes {
                if due == .max {
                    owned.agenda.remove(actor)
                } else if owned.shards[actor.shard] != nil {
                    owned.agenda.add(actor, at: due)
                }
            }
        case .loaded(let actors):
            let now = parts.board.timeOfDay
            for (slot, loaded) in actors { run(slot, loaded, at: now, context) }
        case .ran(let runner, let desk): if let result = runners.finished(runner, desk) { hold(result) }
        case .runnerEnded(let desk, let reason):
            if desk.isGuarded, case .failed = reason {
                let limit =
                    "This process survives \(TurnRunners.survivedTraps) such traps. Fix the handler, and restart"
                parts.log(.error, "a durable actor has trapped after a server failed. \(limit)")
            }
            if let result = runners.ended(desk, reason) { hold(result) }
        case .proposed(let lane, let result):
            for (slot, end) in flights.proposed(lane, result, context.myself) { land(slot, end) }
        case .checked(let number, let map): for (slot, end) in flights.checked(number, map) { land(slot, end) }
        case .check: follow(context.myself)
        case .tick:
            follow(context.myself)
            flights.tick(context.myself)
            runners.tick()
            ticks += 1
            if ticks.isMultiple(of: parts.durable.idleTicks) { gates.sweep() }
            outboxes.removeEmpty()
        case .alarm: alarmAt = nil
        case .flush:
            pace.noteSignal()
            startFlights(context.myself)
            outboxes.pack()
        case .farewell(let reply):
            let others = owned.content.ownership.tenures.filter { $0.server != parts.id && $0.phase != .suspended }
            farewell = (reply, others.map(\.holder))
            for other in others { outboxes.addFarewell(to: other.holder) }
        case .settled(let router): farewell?.routers.removeAll { $0 == router }
        }
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) {
        let now = parts.board.timeOfDay
        advanceGates(at: now, context)
        if !gates.passivated.isEmpty {
            let passivator = try? context.spawn(nil, options: SpawnOptions(restart: .temporary)) { Passivator() }
            passivator?.send(exchange(&gates.passivated, with: []))
        }
        setAlarm(at: now, context)
        outboxes.send()
        if outboxes.hasVerdicts || !toCommit.isEmpty && flights.canCommit || !toCheck.isEmpty && flights.canCheck {
            pace.request({ [myself = context.myself] in myself.send(.flush) })
        }
        if farewell?.routers.contains(where: { parts.reaches($0.server, process: $0.process) }) == false {
            farewell.take()?.reply()
        }
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        outboxes.pack()
        outboxes.send()
    }

    // MARK: Letters

    private mutating func follow(_ myself: ActorRef<Message>) {
        if owned.follow(myself) { for slot in gates.busy where hasMoved(slot) { land(slot, .stale) } }
        for (letter, epoch) in exchange(&early, with: []) { place(letter, epoch) }
    }

    /// Whether the shard has moved, and no flight will report that. A long job would outlast the routers' patience.
    private func hasMoved(_ slot: Gates.Slot) -> Bool {
        guard gates[slot].held.isEmpty, !gates[slot].waiting.isEmpty else { return false }
        let id = gates.id(of: slot)
        return owned.shards[id.actor.shard]?.epoch != id.epoch
    }

    private mutating func admit(_ letter: Letter, _ epoch: UInt64) {
        weight += letter.weight
        guard weight > 2 * ClusterState.serverLimit * RouterRoom.weightLimit else { return place(letter, epoch) }
        finish(letter, .failed(ClusterError(.limit, "too many messages wait on \(parts.id). Try again later")))
    }

    private mutating func place(_ letter: Letter, _ epoch: UInt64) {
        let shard = letter.actor.shard
        guard owned.shards[shard]?.epoch == epoch else {
            return epoch > owned.content.shards[shard].epoch ? early.append((letter, epoch)) : finish(letter, .moved)
        }
        gates[gates.open(GateID(actor: letter.actor, epoch: epoch))].add(letter)
    }

    private mutating func finish(_ letter: Letter, _ verdict: Verdict) {
        weight -= letter.weight
        outboxes.add(verdict, on: letter)
    }

    // MARK: Turns

    private mutating func wake(_ id: GateID) { gates[gates.open(id)].hasMail = true }

    private mutating func advanceGates(at now: Microseconds, _ context: borrowing Context<Message>) {
        gates.settleIdle()
        let limit = max(Self.gateLimit, gates.busyCount + 1)
        while gates.busyCount < limit, let actor = owned.agenda.takeDue(at: now) {
            if let shard = owned.shards[actor.shard] { wake(GateID(actor: actor, epoch: shard.epoch)) }
        }
        // Then any actor may have mail that it was not woken for, and only a load finds that.
        let isAgendaBehind = owned.agenda.next ?? .max <= now
        var loads: [(Gates.Slot, ActorKey, Gate.NextLetters)] = []
        let changed = gates.takeChanged()
        for slot in changed {
            guard let letters = gates[slot].beginJob() else { continue }
            let needsLoad = letters.mayFollowMail || isAgendaBehind || !letters.requestIDs.isEmpty
            if !needsLoad, let activation = gates[activation: slot].take() {
                runWithoutLoad(slot, activation, letterCount: letters.count, context)
                continue
            }
            loads.reserveCapacity(changed.count)
            loads.append((slot, gates.id(of: slot).actor, letters))
        }
        guard !loads.isEmpty else { return }
        parts.readReplica(
            DurableQuery { [loads, myself = context.myself] table in
                myself.send(.loaded(loads.map { ($0, LoadedActor($1, for: $2, at: now, from: table)) }))
            }
        )
    }

    /// Covers a time before the next tick.
    private mutating func setAlarm(at now: Microseconds, _ context: borrowing Context<Message>) {
        guard let due = owned.agenda.next, due > now, due - now < parts.times.tick / 1000, due < alarmAt ?? .max else {
            return
        }
        alarmAt = due
        context.after(.microseconds(due - now), send: .alarm)
    }

    private mutating func runWithoutLoad(
        _ slot: Gates.Slot,
        _ activation: Activation,
        letterCount: Int,
        _ context: borrowing Context<Message>
    ) {
        let (id, inputs) = (gates.id(of: slot), (0..<letterCount).map { TurnInput.letter(gates[slot].waiting[$0]) })
        let needsIsolation = owned.content.shards[id.actor.shard].mayRepeatCrash(inEpoch: id.epoch, owned.members)
        let job = TurnJob(gate: slot, activation: activation, inputs: inputs)
        runners.start(job, needsIsolation: needsIsolation, context)
    }

    private mutating func run(
        _ slot: Gates.Slot,
        _ loaded: LoadedActor,
        at now: Microseconds,
        _ context: borrowing Context<Message>
    ) {
        let id = gates.id(of: slot)
        gates.markChanged(slot)
        guard gates[slot].endLoad(), let activate = kinds[id.actor.kind] else { return }
        let situation = TurnPlan.Situation(
            now: now,
            ownedSince: owned.shards[id.actor.shard]?.since ?? 0,
            lease: parts.times.lease / 1000,
            mayRunAlone: loners.first ?? id == id
        )
        let plan = TurnPlan(gates[slot], loaded, situation)
        if let time = plan.wakesAt { owned.agenda.add(id.actor, at: time) }
        if plan.needsToRunAlone {
            if !loners.contains(id) { loners.append(id) }
        } else if !loners.isEmpty, !gates[slot].held.contains(where: { $0.item != nil }) {
            removeLoner(id)
        }
        guard !plan.inputs.isEmpty else { return hold([], in: slot) }
        let activation = gates[activation: slot].take() ?? activate(id.actor, gates[slot].state(over: loaded.state))
        let job = TurnJob(gate: slot, activation: activation, inputs: plan.inputs)
        let needsIsolation = loaded.mayRepeatCrash(inEpoch: id.epoch, owned.members)
        runners.start(job, needsIsolation: needsIsolation, context)
    }

    private mutating func removeLoner(_ id: GateID) {
        guard let index = loners.firstIndex(of: id) else { return }
        loners.remove(at: index)
        if index == 0, let next = loners.first { wake(next) }
    }

    private mutating func hold(_ result: TurnRunners.Result) {
        gates[activation: result.gate] = result.activation
        hold(result.turns, in: result.gate)
    }

    private mutating func hold(_ turns: [HeldTurn], in slot: Gates.Slot) {
        let isHeld = gates[slot].hold(turns)
        if !isHeld { gates.passivate(slot) }
        if isHeld, parts.durable.plantedBug == .earlyReply {
            for case (let letter?, let verdict?) in turns.map({ ($0.letter, $0.verdict) }) {
                outboxes.add(verdict, on: letter)
            }
        }
        enqueue(slot)
    }

    // MARK: Flights

    private mutating func enqueue(_ slot: Gates.Slot) {
        gates.markChanged(slot)
        guard let commits = gates[slot].enqueue() else { return }
        if commits { toCommit.append(slot) } else { toCheck.append(slot) }
    }

    private mutating func startFlights(_ myself: ActorRef<Message>) {
        if !toCheck.isEmpty, flights.canCheck {
            var ready: [(slot: Gates.Slot, id: GateID)] = []
            for slot in exchange(&toCheck, with: []) {
                // Later turns have changed something.
                guard !gates[slot].nextFlightCommits else {
                    toCommit.append(slot)
                    continue
                }
                _ = gates[slot].beginFlight()
                ready.append((slot, gates.id(of: slot)))
            }
            if !ready.isEmpty { flights.check(ready, myself) }
        }
        while !toCommit.isEmpty, flights.canCommit {
            var (commits, slots) = (FieldWriter(), [Gates.Slot]())
            commits.reserve(bytes: min(toCommit.count * FieldWriter.usualRecordBytes, Gate.flightBytes))
            slots.reserveCapacity(toCommit.count)
            while commits.bytes.count < Gate.flightBytes, let slot = toCommit.popFirst() {
                var steps = gates[slot].beginFlight()
                if parts.durable.plantedBug == .sendOutsideCommit { steps = deferringSends(steps, of: slot) }
                let id = gates.id(of: slot)
                commits.put(Commit(actor: id.actor, epoch: id.epoch, steps: steps))
                slots.append(slot)
            }
            flights.commit(commits.bytes, of: slots, tenure: owned.tenure?.epoch ?? 0, myself)
        }
    }

    /// Plants a bug: the sends follow in the next commit.
    private mutating func deferringSends(_ steps: [CommitStep], of slot: Gates.Slot) -> [CommitStep] {
        func isSend(_ step: CommitStep) -> Bool { if case .send = step { true } else { false } }
        guard steps.contains(where: isSend), steps.contains(where: \.changesState) else { return steps }
        gates[slot].append([HeldTurn(steps: steps.filter(isSend))])
        return steps.filter { !isSend($0) }
    }

    private mutating func land(_ slot: Gates.Slot, _ result: CommitResult?) {
        switch result {
        case .applied:
            let turns = gates[slot].release()
            // If the batch was repeated, the replica's own wake came while these turns still hid their items.
            var mayHaveMail = !loners.isEmpty && loners[0] == gates.id(of: slot)
            for turn in turns {
                release(turn, in: slot)
                if turn.steps.contains(where: \.changesOwnInbox) { mayHaveMail = true }
            }
            if mayHaveMail { gates[slot].hasMail = true }
            if hasMoved(slot) { return land(slot, .stale) }
        case .inboxFull:
            let text = "an inbox holds at most \(DurableLimit.inboxItems) messages and timers, and the turn needs more"
            refuse(slot, ClusterError(.limit, text + ". Nothing has changed. Try again later"), .ordinary)
        case .noSpace:
            let text = "the cluster's memory limit is reached or its disks are full. Nothing has changed"
            refuse(slot, ClusterError(.limit, text + ". Delete actors, or give the servers more room"), .obstacle)
        case .stale, nil:
            let (letters, inFlight) = gates[slot].close()
            gates.passivate(slot)
            for (index, letter) in letters.enumerated() {
                finish(letter, result == nil && index < inFlight ? .failed(.outcomeUnknown) : .moved)
            }
            removeLoner(gates.id(of: slot))
        }
        enqueue(slot)
    }

    private mutating func refuse(_ slot: Gates.Slot, _ error: ClusterError, _ failure: HeldTurn.Failure) {
        gates[slot].refuse { HeldTurn(letter: $0.letter, item: $0.item, failed: .failed(error), failure) }
        gates.passivate(slot)
    }

    private mutating func release(_ turn: HeldTurn, in slot: Gates.Slot) {
        if let letter = turn.letter, let verdict = turn.verdict { finish(letter, verdict) }
        for var notice in turn.notices {
            notice.releasedAt = parts.now
            courier.send(notice)
        }
        guard let warning = turn.warning else { return }
        let actor = gates.id(of: slot).actor
        let isSetAside = if case .setAside? = turn.steps.first { true } else { false }
        let text = String(decoding: warning.shortened, as: UTF8.self).jsonQuoted.dropFirst().dropLast()
        let fields = ["kind": actor.kind.text, "key": actor.key.text]
        parts.log(isSetAside ? .error : .warning, "the durable actor \(actor) \(text)", fields)
    }
}
