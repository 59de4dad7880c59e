import Conclave
import ConclaveRaft
import RaftCore

/// Runs the durable actors that this server owns: loads what they need from the replica, has `TurnRunners` call their
/// handlers, and releases the output when `Gate` allows it. It never calls a handler or a coder.
///
/// It needs no lease. If a shard has moved, the next commit of each of its actors is refused.
struct DurableOwner: Behavior {
    enum Message: Sendable {
        /// This server's router, before its first call.
        case router(ActorRef<DurableRouter.Message>)
        case host(ClusterName, HostedKind)
        /// This server runs jobs, perhaps without hosting a kind.
        case runsJobs
        case counted([Backlogs.Backlog], hasOldJobs: Bool, unhosted: Set<ClusterName>)
        case upkept(Result<ClusterAnswer, RaftError>)
        case offered(ClusterName, memberEpoch: UInt64, Result<ClusterAnswer, RaftError>)
        case calls([RoutedCall])
        case wakes([DurableTable.Wake])
        case loaded([(Gates.Slot, LoadedActor)])
        case rooms([ActorKey: InboxRoom])
        case ran(ActorRef<Void>, RunnerState)
        case runnerEnded(RunnerState, ExitReason)
        case proposed(Int, Result<ClusterAnswer, RaftError>)
        case checked(UInt64, ShardMap)
        /// The placement may have changed.
        case check
        case tick
        case alarm
        /// From this actor. The messages that wait before it then share its commits and frames.
        case flush
        /// Replies when the other servers' routers have nothing in flight to this one.
        case announceShutdown(Reply<Void>)
        case settled(ServerProcess)
    }

    /// More than all routers can hold, so that only calls that their routers have given up can reach it.
    private static let callLimitBytes = ClusterState.serverLimit * 9 * DurableOptions.defaultKeyLimitBytes

    let parts: ClusterParts
    let noticeSender: ActorRef<Notice>
    private var pendingFlush = PendingFlush()
    var kinds: [ClusterName: HostedKind] = [:]
    var owned: OwnedShards
    private var upkeep: Upkeep
    private var backlogs: Backlogs
    private var isFollowing = false
    private var ticker: Ticker<Message>
    var pendingCommits: PendingCommits
    var runners: TurnRunners
    var gates = Gates()
    var ready = ReadyQueue()
    var waits = WaitingTurns()
    var endedTurns = EndedTurns()
    var repeatedErrors = RepeatedErrors()
    var warnings: [Trouble: WarningLimit] = [:]
    /// Gates that wait for a commit. Each is listed once, and keeps its slot because it holds turns.
    var toCommit: ArraySlice<Gates.Slot> = []
    var toCheck: [Gates.Slot] = []
    /// Calls for an epoch that the replica has not reached.
    private var early: [RoutedCall] = []
    private var callBytes = 0
    var outboxes: Outboxes
    /// The actors that must retry a suspect item alone. Only the first of them may do so now: see `TurnPlan`.
    var isolatedRetries: [GateID] = []
    /// Since the last sweep.
    private var ticks = 0
    var alarmAt: Microseconds?
    private var shutdownWait: (reply: Reply<Void>, routers: [ServerProcess])?

    init(_ parts: ClusterParts, noticeSender: ActorRef<Notice>) {
        self.parts = parts
        ticker = Ticker(parts, sending: .tick)
        self.noticeSender = noticeSender
        owned = OwnedShards(parts)
        upkeep = Upkeep(parts)
        backlogs = Backlogs(parts)
        pendingCommits = PendingCommits(parts)
        runners = TurnRunners(parts)
        outboxes = Outboxes(parts)
    }

    func started(_ context: borrowing Context<Message>) { context.runAfterReadyActors() }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        // The clock may have stepped during the sleep. The log must learn that before it stores a timer with a date.
        if ticker.isAsleep { upkeep.follow(parts.replicaView.content, context.myself) }
        switch consume message {
        case .router(let router): outboxes.router = router
        case .host(let kind, let hosted):
            kinds[kind] = hosted
            owned.add(kind, hosted.fields)
            beginFollowing(context)
        case .runsJobs: beginFollowing(context)
        case .counted(let jobs, let hasOldJobs, let kinds):
            backlogs.counted(jobs, hasOldJobs: hasOldJobs, unhosted: kinds, gap: upkeep.gap)
        case .upkept(let result): upkeep.proposed(result)
        case .offered(let kind, let memberEpoch, let result): owned.offered(kind, memberEpoch: memberEpoch, result)
        case .calls(let calls): for (call, epoch) in calls { admit(call, epoch) }
        case .wakes(let wakes):
            for (actor, due) in wakes {
                if due == .max {
                    owned.dueQueue.remove(actor)
                } else if owned.shards[actor.shard] != nil {
                    owned.dueQueue.add(actor, at: due)
                }
            }
        case .loaded(let actors):
            let now = owned.now.logTime
            for (slot, loaded) in actors { run(slot, loaded, at: now, context) }
        case .rooms(let rooms): endWaits(rooms)
        case .ran(let runner, let runnerState): if let result = runners.finished(runner, runnerState) { hold(result) }
        case .runnerEnded(let runnerState, let reason):
            if runnerState.isGuarded, case .failed = reason {
                let limit =
                    "This process survives \(Isolation.Use.turns.budget) such traps. Fix the handler, and restart"
                parts.log(.error, "a durable actor has trapped after a server failed. \(limit)")
            }
            if let result = runners.ended(runnerState, reason) { hold(result) }
        case .proposed(let lane, let result):
            for (slot, end) in pendingCommits.proposed(lane, result, context.myself) { finishCommit(slot, end) }
        case .checked(let number, let map):
            for (slot, end) in pendingCommits.checked(number, map) { finishCommit(slot, end) }
        case .check: follow(context.myself)
        case .tick: tick(context.myself)
        case .alarm: alarmAt = nil
        case .flush:
            pendingFlush.arrived()
            startCommits(context.myself)
            outboxes.pack()
        case .announceShutdown(let reply):
            let others = owned.content.ownership.memberships.filter { $0.server != parts.id && $0.phase != .suspended }
            shutdownWait = (reply, others.map(\.holder))
            for other in others { outboxes.addShutdownNotice(to: other.holder) }
        case .settled(let router): shutdownWait?.routers.removeAll { $0 == router }
        }
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) {
        let now = owned.now.logTime
        advanceGates(at: now, context)
        if !gates.passivated.isEmpty {
            let passivator = try? context.spawn(nil, options: SpawnOptions(restart: .temporary)) { Passivator() }
            passivator?.send(exchange(&gates.passivated, with: []))
        }
        setAlarm(at: now, context)
        if !endedTurns.isEmpty {
            let turns = exchange(&endedTurns, with: EndedTurns())
            parts.system.recorder.add(turns.step(endingAt: parts.now))
        }
        outboxes.send()
        if outboxes.hasOutcomes || !toCommit.isEmpty && pendingCommits.canCommit
            || !toCheck.isEmpty && pendingCommits.canCheck
        {
            pendingFlush.request(.flush, context)
        }
        if shutdownWait?.routers.contains(where: { parts.reaches($0.server, process: $0.process) }) == false {
            shutdownWait.take()?.reply()
        }
        ticker.batchEnded(idleTime: idleTime, context)
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        ticker.stop(context)
        outboxes.pack()
        outboxes.send()
    }

    /// A server without durable actors and jobs does not pay for them.
    private mutating func beginFollowing(_ context: borrowing Context<Message>) {
        let myself = context.myself
        if !exchange(&isFollowing, with: true) {
            parts.replicaView.changes.subscribe(myself) { .check }
            parts.replicaView.wakes.subscribe(myself) { .wakes($0) }
            ticker.start(context)
        }
        follow(myself)
    }

    /// See `Ticker`. A commit in flight keeps its gate busy.
    private var idleTime: Nanoseconds {
        guard ticker.maySleep, owned.hostsAllKinds, callBytes == 0, gates.busyCount == 0, ready.isEmpty, waits.isEmpty,
            runners.isEmpty
        else { return 0 }
        let sweep = gates.isEmpty ? .max : UInt64(parts.durable.idleTicks - ticks) * parts.times.tick
        let mail = parts.idleTime(untilLogTime: owned.dueQueue.next)
        return min(sweep, mail, upkeep.idleTime(owned.content), backlogs.idleTime(owned.content))
    }

    mutating func tick(_ myself: ActorRef<Message>) {
        ticks += ticker.ticked()
        follow(myself)
        pendingCommits.tick(myself)
        let slowGates = runners.tick()
        if callBytes > 0 {
            removeExpiredCalls()
            reportSlowKeys(running: slowGates)
        }
        if !waits.isEmpty {
            parts.readReplica(
                DurableQuery { [receivers = waits.receivers] table in
                    myself.send(.rooms(Dictionary(uniqueKeysWithValues: receivers.map { ($0, table.room(of: $0)) })))
                }
            )
        }
        if ticks >= parts.durable.idleTicks {
            ticks = 0
            gates.sweep()
        }
        outboxes.removeEmpty()
    }

    // MARK: Calls

    mutating func follow(_ myself: ActorRef<Message>) {
        // First, so that a new cluster has records of jobs before its first turn.
        let content = parts.replicaView.content
        upkeep.follow(content, myself)
        backlogs.follow(content, myself)
        if owned.follow(myself) { for slot in gates.busy where hasMoved(slot) { finishCommit(slot, .stale) } }
        for (call, epoch) in exchange(&early, with: []) { place(call, epoch) }
    }

    /// Whether the shard has moved, and no commit will report that. A long batch would outlast the routers' patience.
    func hasMoved(_ slot: Gates.Slot) -> Bool {
        guard gates[slot].held.isEmpty, !gates[slot].waiting.isEmpty else { return false }
        let id = gates.id(of: slot)
        return owned.shards[id.actor.shard]?.epoch != id.epoch
    }

    private mutating func admit(_ call: Call, _ epoch: UInt64) {
        callBytes += call.sizeBytes
        guard callBytes > Self.callLimitBytes else { return place(call, epoch) }
        finish(call, .failed(ClusterError(.limit, "too many messages wait on \(parts.id). Try again later")))
    }

    private mutating func place(_ call: Call, _ epoch: UInt64) {
        let shard = call.actor.shard
        guard owned.shards[shard]?.epoch == epoch else {
            return epoch > owned.content.shards[shard].epoch ? early.append((call, epoch)) : finish(call, .moved)
        }
        gates[gates.open(GateID(actor: call.actor, epoch: epoch))].add(call)
    }

    mutating func finish(_ call: Call, _ outcome: CallOutcome) {
        callBytes -= call.sizeBytes
        outboxes.add(outcome, of: call)
    }

    /// Tells each router which of its calls wait for a long batch or a full inbox, so that it frees their room.
    private mutating func reportSlowKeys(running: [Gates.Slot]) {
        let slots = running + (waits.callCount > 0 ? gates.busy.filter { gates[$0].waitsForRoom } : [])
        var keys: [ServerProcess: [ActorKey]] = [:]
        for slot in slots {
            for origin in Set(gates[slot].waiting.lazy.map(\.origin)) {
                keys[origin, default: []].append(gates.id(of: slot).actor)
            }
        }
        for (router, actors) in keys.sorted(by: { ($0.key.server, $0.key.process) < ($1.key.server, $1.key.process) })
        where router == parts.own || owned.content.shards.version.readsSlowKeys {
            outboxes.addSlowKeys(Array(actors.prefix(SideRoom.slowKeyLimit)), for: router)
        }
    }

    /// Frees the room of asks that have timed out behind a slow turn. An ask that waits for a full inbox fails a little
    /// earlier, so that its caller learns the reason.
    private mutating func removeExpiredCalls() {
        let now = parts.now
        for slot in gates.busy {
            let waitsForRoom = gates[slot].waitsForRoom
            let expired = gates[slot].removeCalls(expiringBy: waitsForRoom ? now + 3 * parts.times.tick : now)
            for call in expired { finish(call, waitsForRoom ? .failed(.receiverFull) : .timedOut) }
            if !expired.isEmpty { gates.markChanged(slot) }
        }
    }
}
