import Conclave
import ConclaveRaft
import ConclaveText
import RaftCore

/// Runs the durable actors that this server owns: loads each from the replica, has a `TurnRunner` call its handler, and
/// releases the output when `Gate` allows it. It runs no code of the user.
///
/// It needs no lease. If a shard has moved, the next flight of each of its actors is refused.
struct DurableOwner: Behavior {
    enum Message: Sendable {
        case host(ClusterName, TurnJob.Run)
        case letters([Letter])
        case wakes([DurableTable.Wake])
        case loaded([(GateID, LoadedActor)])
        case ran(GateID, TurnJob, ExitReason)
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
    private var kinds: [ClusterName: TurnJob.Run] = [:]
    private var owned: OwnedShards
    private var flights: Flights
    private var gates: [GateID: Gate] = [:]
    private var changed: [GateID] = []
    /// Gates that wait for a flight. They may be listed twice, or have left.
    private var toCommit: ArraySlice<GateID> = []
    private var toCheck: [GateID] = []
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

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        let myself = context.myself
        switch consume message {
        case .host(let kind, let run):
            if kinds.isEmpty {
                parts.board.changes.subscribe(myself) { .check }
                parts.board.wakes.subscribe(myself) { .wakes($0) }
                context.every(.nanoseconds(parts.times.tick)) { .tick }
            }
            kinds[kind] = run
            follow(myself)
        case .letters(let letters): for letter in letters { admit(letter) }
        case .wakes(let wakes):
            for (actor, due) in wakes where owned.shards[actor.shard] != nil { owned.agenda.add(actor, at: due) }
        case .loaded(let actors): for (id, loaded) in actors { run(id, loaded, context) }
        case .ran(let id, let job, let reason): hold(job.turns(after: reason), in: id)
        case .proposed(let lane, let result): for (id, end) in flights.proposed(lane, result, myself) { land(id, end) }
        case .checked(let number, let map): for (id, end) in flights.checked(number, map) { land(id, end) }
        case .check: follow(myself)
        case .tick:
            follow(myself)
            flights.tick(myself)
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
        for index in outboxes.indices {
            let verdicts = exchange(&outboxes[index].verdicts, with: [])
            if !verdicts.isEmpty { outboxes[index].queue.add(.verdicts(verdicts), parts) }
            let post = parts.post(at: outboxes[index].queue.receiver.server)
            outboxes[index].queue.flush(to: post)
        }
        outboxes.removeAll { $0.queue.isEmpty }
        if farewell?.routers.contains(where: { parts.reaches($0.server, process: $0.process) }) == false {
            farewell.take()?.reply()
        }
    }

    // MARK: Letters

    private mutating func follow(_ myself: ActorRef<Message>) {
        owned.follow(kinds: kinds.keys.sorted(), myself)
        for letter in exchange(&early, with: []) { place(letter) }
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
        let id = GateID(actor: letter.actor, epoch: letter.epoch)
        gates[id, default: Gate()].add(letter)
        changed.append(id)
    }

    private mutating func finish(_ letter: Letter, _ verdict: Verdict) {
        weight -= letter.weight
        outboxes[outbox(for: letter.origin)].verdicts.append((letter.number, verdict))
    }

    private mutating func outbox(for router: ServerProcess) -> Int {
        if let index = outboxes.firstIndex(where: { $0.queue.receiver == router }) { return index }
        outboxes.append((PacketQueue(to: router), []))
        return outboxes.count - 1
    }

    // MARK: Turns

    private mutating func wake(_ id: GateID) {
        gates[id, default: Gate()].hasMail = true
        changed.append(id)
    }

    private mutating func advanceGates(at now: Microseconds, _ myself: ActorRef<Message>) {
        for id in changed where gates[id]?.isIdle == true { gates[id] = nil }
        var room = max(Self.gateLimit - gates.count, 1)
        while room > 0, let actor = owned.agenda.takeDue(at: now) {
            guard let shard = owned.shards[actor.shard] else { continue }
            let id = GateID(actor: actor, epoch: shard.epoch)
            if gates[id] == nil { room -= 1 }
            wake(id)
        }
        var loads: [(GateID, [ClusterName?])] = []
        for id in exchange(&changed, with: []) {
            if let requestIDs = gates[id]?.beginLoad() { loads.append((id, requestIDs)) }
        }
        guard !loads.isEmpty else { return }
        parts.readReplica(
            DurableQuery { [loads] table in
                myself.send(.loaded(loads.map { ($0, LoadedActor($0.actor, requestIDs: $1, at: now, from: table)) }))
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

    private mutating func run(_ id: GateID, _ loaded: LoadedActor, _ context: borrowing Context<Message>) {
        changed.append(id)
        guard gates[id]?.endLoad() == true, let gate = gates[id], let run = kinds[id.actor.kind] else { return }
        let situation = TurnPlan.Situation(
            now: parts.board.timeOfDay,
            ownedSince: owned.shards[id.actor.shard]?.since ?? 0,
            lease: parts.times.lease / 1000,
            mayRunAlone: loners.first ?? id == id
        )
        let plan = TurnPlan(gate, loaded, situation)
        if let time = plan.wakesAt { owned.agenda.add(id.actor, at: time) }
        if plan.needsToRunAlone {
            if !loners.contains(id) { loners.append(id) }
        } else if !loners.isEmpty, !gate.held.contains(where: { $0.item != nil }) {
            removeLoner(id)
        }
        guard !plan.inputs.isEmpty else { return hold([], in: id) }
        let job = TurnJob(id.actor, state: gate.state(over: loaded.state), inputs: plan.inputs)
        // Fails only while this server stops.
        guard let runner = try? context.spawn(nil, { TurnRunner(job: job, run: run) }) else { return }
        context.monitor(runner) { .ran(id, job, $0) }
        runner.send(())
    }

    private mutating func removeLoner(_ id: GateID) {
        guard let index = loners.firstIndex(of: id) else { return }
        loners.remove(at: index)
        if index == 0, let next = loners.first { wake(next) }
    }

    private mutating func hold(_ turns: [HeldTurn], in id: GateID) {
        let isHeld = gates[id]?.hold(turns) == true
        if isHeld, parts.durable.plantedBug == .earlyReply {
            for case (let letter?, let verdict?) in turns.map({ ($0.letter, $0.verdict) }) {
                outboxes[outbox(for: letter.origin)].verdicts.append((letter.number, verdict))
            }
        }
        enqueue(id)
    }

    // MARK: Flights

    private mutating func enqueue(_ id: GateID) {
        changed.append(id)
        guard let commits = gates[id]?.nextFlightCommits else { return }
        if commits { toCommit.append(id) } else { toCheck.append(id) }
    }

    private mutating func startFlights(_ myself: ActorRef<Message>) {
        while !toCommit.isEmpty, flights.canCommit {
            var (commits, bytes) = ([Commit](), 0)
            while bytes < Gate.flightBytes, let id = toCommit.popFirst() {
                guard gates[id]?.nextFlightCommits == true, var steps = gates[id]?.beginFlight() else { continue }
                if parts.durable.plantedBug == .sendOutsideCommit { steps = deferringSends(steps, of: id) }
                commits.append(Commit(actor: id.actor, epoch: id.epoch, steps: steps))
                bytes += steps.reduce(id.actor.key.bytes.count + id.actor.kind.bytes.count) { $0 + $1.sizeBytes }
            }
            if !commits.isEmpty { flights.commit(commits, tenure: owned.tenure?.epoch ?? 0, myself) }
        }
        guard !toCheck.isEmpty, flights.canCheck else { return }
        var ready: [GateID] = []
        for id in exchange(&toCheck, with: []) where gates[id]?.nextFlightCommits == false {
            _ = gates[id]?.beginFlight()
            ready.append(id)
        }
        if !ready.isEmpty { flights.check(ready, myself) }
    }

    /// Plants a bug: the sends follow in the next commit.
    private mutating func deferringSends(_ steps: [CommitStep], of id: GateID) -> [CommitStep] {
        func isSend(_ step: CommitStep) -> Bool { if case .send = step { true } else { false } }
        guard steps.contains(where: isSend), steps.contains(where: \.changesState) else { return steps }
        gates[id]?.append(HeldTurn(steps: steps.filter(isSend)))
        return steps.filter { !isSend($0) }
    }

    private mutating func land(_ id: GateID, _ result: CommitResult?) {
        switch result {
        case .applied:
            let turns = gates[id]?.release() ?? []
            for turn in turns { release(turn, of: id.actor) }
            // If the batch was repeated, the replica's own wake came while these turns still hid their items.
            if loners.first == id || turns.contains(where: { $0.steps.contains(where: \.changesOwnInbox) }) { wake(id) }
        case .inboxFull:
            let text = "an inbox holds at most \(DurableLimit.inboxItems) messages and timers, and the turn needs more"
            refuse(id, ClusterError(.limit, text + ". Nothing has changed. Try again later"), .ordinary)
        case .noSpace:
            let text = "the cluster's memory limit is reached or its disks are full. Nothing has changed"
            refuse(id, ClusterError(.limit, text + ". Delete actors, or give the servers more room"), .obstacle)
        case .stale, nil:
            let (letters, inFlight) = gates[id]?.close() ?? ([], 0)
            for (index, letter) in letters.enumerated() {
                finish(letter, result == nil && index < inFlight ? .failed(.outcomeUnknown) : .moved)
            }
            removeLoner(id)
        }
        enqueue(id)
    }

    private mutating func refuse(_ id: GateID, _ error: ClusterError, _ failure: HeldTurn.Failure) {
        gates[id]?.refuse { HeldTurn(letter: $0.letter, item: $0.item, failed: .failed(error), failure) }
    }

    private mutating func release(_ turn: HeldTurn, of actor: ActorKey) {
        if let letter = turn.letter, let verdict = turn.verdict { finish(letter, verdict) }
        for notice in turn.notices { courier.send(notice) }
        guard let warning = turn.warning else { return }
        let isSetAside = if case .setAside? = turn.steps.first { true } else { false }
        let text = String(decoding: warning.shortened, as: UTF8.self).jsonQuoted.dropFirst().dropLast()
        let fields = ["kind": actor.kind.text, "key": actor.key.text]
        parts.log(isSetAside ? .error : .warning, "the durable actor \(actor) \(text)", fields)
    }
}
