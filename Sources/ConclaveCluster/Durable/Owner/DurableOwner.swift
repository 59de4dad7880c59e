import Conclave
import ConclaveRaft
import ConclaveText
import RaftCore

/// Runs the durable actors that this server owns: loads each from the replica, has `TurnRunners` call its handler, and
/// releases the output when `Gate` allows it. It runs no code of the user.
///
/// It needs no lease. If a shard has moved, the next flight of each of its actors is refused.
struct DurableOwner: Behavior {
    enum Message: Sendable {
        /// This server's router, before its first letter.
        case router(ActorRef<DurableRouter.Message>)
        case host(ClusterName, TurnJob.Run)
        case letters([Letter])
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
        /// Replies when the other servers' routers have nothing in flight to this one.
        case farewell(Reply<Void>)
        case settled(ServerProcess)
    }

    /// While this many actors have work, mail for further ones waits.
    private static let gateLimit = 4096

    private let parts: ClusterParts
    private let courier: ActorRef<Notice>
    private var router: ActorRef<DurableRouter.Message>?
    private var kinds: [ClusterName: TurnJob.Run] = [:]
    private var owned: OwnedShards
    private var flights: Flights
    private var runners = TurnRunners()
    private var gates = Gates()
    /// Gates that wait for a flight. Each is listed once, and keeps its slot because it holds turns.
    private var toCommit: ArraySlice<Gates.Slot> = []
    private var toCheck: [Gates.Slot] = []
    /// Letters for an epoch that the replica has not reached.
    private var early: [Letter] = []
    private var weight = 0
    private var outboxes: [(queue: PacketQueue, verdicts: [(number: UInt64, verdict: Verdict)])] = []
    /// The first may deliver a suspect alone: see `TurnPlan`.
    private var loners: [GateID] = []
    private var alarmAt: Microseconds?
    private var farewell: (reply: Reply<Void>, routers: [ServerProcess])?

    init(_ parts: ClusterParts, courier: ActorRef<Notice>) {
        (self.parts, self.courier, owned, flights) = (parts, courier, OwnedShards(parts), Flights(parts))
    }

    func started(_ context: borrowing Context<Message>) { context.runAfterReadyActors() }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        let myself = context.myself
        switch consume message {
        case .router(let router): self.router = router
        case .host(let kind, let run):
            if kinds.isEmpty {
                parts.board.changes.subscribe(myself) { .check }
                parts.board.wakes.subscribe(myself) { .wakes($0) }
                context.every(.nanoseconds(parts.times.tick)) { .tick }
            }
            kinds[kind] = run
            owned.add(kind)
            follow(myself)
        case .letters(let letters): for letter in letters { admit(letter) }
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
        case .ran(let runner, let desk): if let (slot, turns) = runners.finished(runner, desk) { hold(turns, in: slot) }
        case .runnerEnded(let desk, let reason):
            if desk.isGuarded, case .failed = reason {
                let limit =
                    "This process survives \(TurnRunners.survivedTraps) such traps. Fix the handler, and restart"
                parts.log(.error, "a durable actor has trapped after a server failed. \(limit)")
            }
            if let (slot, turns) = runners.ended(desk, reason) { hold(turns, in: slot) }
        case .proposed(let lane, let result):
            for (slot, end) in flights.proposed(lane, result, myself) { land(slot, end) }
        case .checked(let number, let map): for (slot, end) in flights.checked(number, map) { land(slot, end) }
        case .check: follow(myself)
        case .tick:
            follow(myself)
            flights.tick(myself)
            runners.tick()
            outboxes.removeAll { $0.queue.isEmpty && $0.verdicts.isEmpty }
        case .alarm: alarmAt = nil
        case .farewell(let reply):
            let others = owned.content.ownership.tenures.filter { $0.server != parts.id && $0.phase != .suspended }
            farewell = (reply, others.map(\.holder))
            for other in others { outboxes[outbox(for: other.holder)].queue.add(.farewell, parts) }
        case .settled(let router): farewell?.routers.removeAll { $0 == router }
        }
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) {
        let (myself, now) = (context.myself, parts.board.timeOfDay)
        advanceGates(at: now, myself)
        startFlights(myself)
        setAlarm(at: now, context)
        for index in outboxes.indices where !outboxes[index].verdicts.isEmpty || !outboxes[index].queue.isEmpty {
            let verdicts = exchange(&outboxes[index].verdicts, with: [])
            guard outboxes[index].queue.receiver != parts.own else {
                router?.send(.verdicts(verdicts, from: parts.own))
                continue
            }
            if !verdicts.isEmpty { outboxes[index].queue.add(.verdicts(verdicts), parts) }
            let post = parts.post(at: outboxes[index].queue.receiver.server)
            outboxes[index].queue.flush(to: post)
        }
        if farewell?.routers.contains(where: { parts.reaches($0.server, process: $0.process) }) == false {
            farewell.take()?.reply()
        }
    }

    // MARK: Letters

    private mutating func follow(_ myself: ActorRef<Message>) {
        if owned.follow(myself) { for slot in gates.used where hasMoved(slot) { land(slot, .stale) } }
        for letter in exchange(&early, with: []) { place(letter) }
    }

    /// Whether the shard has moved, and no flight will report that. A long job would outlast the routers' patience.
    private func hasMoved(_ slot: Gates.Slot) -> Bool {
        guard gates[slot].held.isEmpty, !gates[slot].waiting.isEmpty else { return false }
        let id = gates.id(of: slot)
        return owned.shards[id.actor.shard]?.epoch != id.epoch
    }

    private mutating func admit(_ letter: Letter) {
        weight += letter.weight
        guard weight > 2 * ClusterState.serverLimit * Letter.routerWeight else { return place(letter) }
        finish(letter, .failed(ClusterError(.limit, "too many messages wait on \(parts.id). Try again later")))
    }

    private mutating func place(_ letter: Letter) {
        let shard = letter.actor.shard
        guard owned.shards[shard]?.epoch == letter.epoch else {
            return letter.epoch > owned.content.shards[shard].epoch ? early.append(letter) : finish(letter, .moved)
        }
        gates[gates.open(GateID(actor: letter.actor, epoch: letter.epoch))].add(letter)
    }

    private mutating func finish(_ letter: Letter, _ verdict: Verdict) {
        weight -= letter.weight
        let index = outbox(for: letter.origin)
        outboxes[index].verdicts.reserveCapacity(FieldReader.usualCount)
        outboxes[index].verdicts.append((letter.number, verdict))
    }

    private mutating func outbox(for router: ServerProcess) -> Int {
        if let index = outboxes.firstIndex(where: { $0.queue.receiver == router }) { return index }
        outboxes.append((PacketQueue(to: router), []))
        return outboxes.count - 1
    }

    // MARK: Turns

    private mutating func wake(_ id: GateID) { gates[gates.open(id)].hasMail = true }

    private mutating func advanceGates(at now: Microseconds, _ myself: ActorRef<Message>) {
        gates.removeIdle()
        let limit = max(Self.gateLimit, gates.count + 1)
        while gates.count < limit, let actor = owned.agenda.takeDue(at: now) {
            if let shard = owned.shards[actor.shard] { wake(GateID(actor: actor, epoch: shard.epoch)) }
        }
        var loads: [(Gates.Slot, ActorKey, Gate.NextLetters)] = []
        let changed = gates.takeChanged()
        for slot in changed {
            guard let letters = gates[slot].beginLoad() else { continue }
            loads.reserveCapacity(changed.count)
            loads.append((slot, gates.id(of: slot).actor, letters))
        }
        guard !loads.isEmpty else { return }
        parts.readReplica(
            DurableQuery { [loads] table in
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

    private mutating func run(
        _ slot: Gates.Slot,
        _ loaded: LoadedActor,
        at now: Microseconds,
        _ context: borrowing Context<Message>
    ) {
        let id = gates.id(of: slot)
        gates.markChanged(slot)
        guard gates[slot].endLoad(), let run = kinds[id.actor.kind] else { return }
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
        let state = gates[slot].state(over: loaded.state)
        let job = TurnJob(gate: slot, actor: id.actor, state: state, inputs: plan.inputs, run: run)
        let needsIsolation = loaded.mayRepeatCrash(inEpoch: id.epoch, owned.members)
        runners.start(job, needsIsolation: needsIsolation, context)
    }

    private mutating func removeLoner(_ id: GateID) {
        guard let index = loners.firstIndex(of: id) else { return }
        loners.remove(at: index)
        if index == 0, let next = loners.first { wake(next) }
    }

    private mutating func hold(_ turns: [HeldTurn], in slot: Gates.Slot) {
        let isHeld = gates[slot].hold(turns)
        if isHeld, parts.durable.plantedBug == .earlyReply {
            for case (let letter?, let verdict?) in turns.map({ ($0.letter, $0.verdict) }) {
                outboxes[outbox(for: letter.origin)].verdicts.append((letter.number, verdict))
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
            var (commits, slots, bytes) = ([Commit](), [Gates.Slot](), 0)
            commits.reserveCapacity(toCommit.count)
            slots.reserveCapacity(toCommit.count)
            while bytes < Gate.flightBytes, let slot = toCommit.popFirst() {
                let id = gates.id(of: slot)
                var commit = Commit(actor: id.actor, epoch: id.epoch, steps: gates[slot].beginFlight())
                if parts.durable.plantedBug == .sendOutsideCommit {
                    commit.steps = deferringSends(commit.steps, of: slot)
                }
                bytes += commit.sizeBytes
                commits.append(commit)
                slots.append(slot)
            }
            flights.commit(commits, of: slots, tenure: owned.tenure?.epoch ?? 0, myself)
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
        let id = gates.id(of: slot)
        switch result {
        case .applied:
            let turns = gates[slot].release()
            // If the batch was repeated, the replica's own wake came while these turns still hid their items.
            var mayHaveMail = loners.first == id
            for turn in turns {
                release(turn, of: id.actor)
                if turn.steps.contains(where: \.changesOwnInbox) { mayHaveMail = true }
            }
            if mayHaveMail { wake(id) }
            if hasMoved(slot) { return land(slot, .stale) }
        case .inboxFull:
            let text = "an inbox holds at most \(DurableLimit.inboxItems) messages and timers, and the turn needs more"
            refuse(slot, ClusterError(.limit, text + ". Nothing has changed. Try again later"), .ordinary)
        case .noSpace:
            let text = "the cluster's memory limit is reached or its disks are full. Nothing has changed"
            refuse(slot, ClusterError(.limit, text + ". Delete actors, or give the servers more room"), .obstacle)
        case .stale, nil:
            let (letters, inFlight) = gates[slot].close()
            for (index, letter) in letters.enumerated() {
                finish(letter, result == nil && index < inFlight ? .failed(.outcomeUnknown) : .moved)
            }
            removeLoner(id)
        }
        enqueue(slot)
    }

    private mutating func refuse(_ slot: Gates.Slot, _ error: ClusterError, _ failure: HeldTurn.Failure) {
        gates[slot].refuse { HeldTurn(letter: $0.letter, item: $0.item, failed: .failed(error), failure) }
    }

    private mutating func release(_ turn: HeldTurn, of actor: ActorKey) {
        if let letter = turn.letter, let verdict = turn.verdict { finish(letter, verdict) }
        for var notice in turn.notices {
            notice.releasedAt = parts.now
            courier.send(notice)
        }
        guard let warning = turn.warning else { return }
        let isSetAside = if case .setAside? = turn.steps.first { true } else { false }
        let text = String(decoding: warning.shortened, as: UTF8.self).jsonQuoted.dropFirst().dropLast()
        let fields = ["kind": actor.kind.text, "key": actor.key.text]
        parts.log(isSetAside ? .error : .warning, "the durable actor \(actor) \(text)", fields)
    }
}
