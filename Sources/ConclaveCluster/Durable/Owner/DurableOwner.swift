import Conclave
import ConclaveRaft
import RaftCore

/// Runs the durable actors that this server owns: loads what they need from the replica, has `TurnRunners` call their
/// handlers, and releases the output when `Gate` allows it. It never calls a handler or a coder.
///
/// It needs no lease. If a shard has moved, the next flight of each of its actors is refused.
struct DurableOwner: Behavior {
    enum Message: Sendable {
        /// This server's router, before its first letter.
        case router(ActorRef<DurableRouter.Message>)
        case host(ClusterName, HostedKind)
        case offered(ClusterName, memberEpoch: UInt64, Result<ClusterAnswer, RaftError>)
        case letters([RoutedLetter])
        case wakes([DurableTable.Wake])
        case loaded([(Gates.Slot, LoadedActor)])
        case rooms([ActorKey: InboxRoom])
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

    /// Twice the room of all routers.
    private static let weightLimit = 2 * ClusterState.serverLimit * 10_000 * RouterRoom.usualWeight

    let parts: ClusterParts
    let courier: ActorRef<Notice>
    private var pace: Pace
    var kinds: [ClusterName: HostedKind] = [:]
    var owned: OwnedShards
    var flights: Flights
    var runners: TurnRunners
    var gates = Gates()
    var ready = ReadyQueue()
    var waits = WaitingTurns()
    /// When the log may report each trouble again.
    var reportsAt: [Trouble: UInt64] = [:]
    /// Gates that wait for a flight. Each is listed once, and keeps its slot because it holds turns.
    var toCommit: ArraySlice<Gates.Slot> = []
    var toCheck: [Gates.Slot] = []
    /// Letters for an epoch that the replica has not reached.
    private var early: [RoutedLetter] = []
    private var weight = 0
    var outboxes: Outboxes
    /// The first may deliver a suspect alone: see `TurnPlan`.
    var loners: [GateID] = []
    private var ticks = 0
    var alarmAt: Microseconds?
    private var farewell: (reply: Reply<Void>, routers: [ServerProcess])?

    init(_ parts: ClusterParts, courier: ActorRef<Notice>, _ pace: Pace) {
        (self.parts, self.courier, owned, flights) = (parts, courier, OwnedShards(parts), Flights(parts))
        (self.pace, runners, outboxes) = (pace, TurnRunners(parts), Outboxes(parts))
    }

    func started(_ context: borrowing Context<Message>) { context.runAfterReadyActors() }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .router(let router): outboxes.router = router
        case .host(let kind, let hosted):
            let myself = context.myself
            if kinds.isEmpty {
                parts.replicaView.changes.subscribe(myself) { .check }
                parts.replicaView.wakes.subscribe(myself) { .wakes($0) }
                context.every(.nanoseconds(parts.times.tick)) { .tick }
            }
            kinds[kind] = hosted
            owned.add(kind, hosted.fields)
            follow(myself)
        case .offered(let kind, let memberEpoch, let result): owned.offered(kind, memberEpoch: memberEpoch, result)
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
            let now = owned.timeOfDay
            for (slot, loaded) in actors { run(slot, loaded, at: now, context) }
        case .rooms(let rooms): endWaits(rooms)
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
        case .tick: tick(context.myself)
        case .alarm: alarmAt = nil
        case .flush:
            pace.noteSignal()
            startFlights(context.myself)
            outboxes.pack()
        case .farewell(let reply):
            let others = owned.content.ownership.memberships.filter { $0.server != parts.id && $0.phase != .suspended }
            farewell = (reply, others.map(\.holder))
            for other in others { outboxes.addFarewell(to: other.holder) }
        case .settled(let router): farewell?.routers.removeAll { $0 == router }
        }
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) {
        let now = owned.timeOfDay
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

    mutating func tick(_ myself: ActorRef<Message>) {
        follow(myself)
        flights.tick(myself)
        runners.tick()
        if weight > 0 { removeExpiredLetters() }
        if !waits.isEmpty {
            parts.readReplica(
                DurableQuery { [receivers = waits.receivers] table in
                    myself.send(.rooms(Dictionary(uniqueKeysWithValues: receivers.map { ($0, table.room(of: $0)) })))
                }
            )
        }
        ticks += 1
        if ticks.isMultiple(of: parts.durable.idleTicks) { gates.sweep() }
        outboxes.removeEmpty()
    }

    // MARK: Letters

    mutating func follow(_ myself: ActorRef<Message>) {
        if owned.follow(myself) { for slot in gates.busy where hasMoved(slot) { land(slot, .stale) } }
        for (letter, epoch) in exchange(&early, with: []) { place(letter, epoch) }
    }

    /// Whether the shard has moved, and no flight will report that. A long job would outlast the routers' patience.
    func hasMoved(_ slot: Gates.Slot) -> Bool {
        guard gates[slot].held.isEmpty, !gates[slot].waiting.isEmpty else { return false }
        let id = gates.id(of: slot)
        return owned.shards[id.actor.shard]?.epoch != id.epoch
    }

    private mutating func admit(_ letter: Letter, _ epoch: UInt64) {
        weight += letter.weight
        guard weight > Self.weightLimit else { return place(letter, epoch) }
        finish(letter, .failed(ClusterError(.limit, "too many messages wait on \(parts.id). Try again later")))
    }

    private mutating func place(_ letter: Letter, _ epoch: UInt64) {
        let shard = letter.actor.shard
        guard owned.shards[shard]?.epoch == epoch else {
            return epoch > owned.content.shards[shard].epoch ? early.append((letter, epoch)) : finish(letter, .moved)
        }
        gates[gates.open(GateID(actor: letter.actor, epoch: epoch))].add(letter)
    }

    mutating func finish(_ letter: Letter, _ verdict: Verdict) {
        weight -= letter.weight
        outboxes.add(verdict, on: letter)
    }

    /// Frees the room of asks that have timed out behind a slow turn. An ask that waits for a full inbox fails a little
    /// earlier, so that its caller learns the reason.
    private mutating func removeExpiredLetters() {
        let now = parts.now
        for slot in gates.busy {
            let waitsForRoom = gates[slot].waitsForRoom
            let expired = gates[slot].removeLetters(expiringBy: waitsForRoom ? now + 3 * parts.times.tick : now)
            for letter in expired { finish(letter, waitsForRoom ? .failed(.receiverFull) : .timedOut) }
            if !expired.isEmpty { gates.markChanged(slot) }
        }
    }
}
