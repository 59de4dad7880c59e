import Conclave
import ConclaveClusterState
import ConclaveFaultSites
import ConclaveRaft
import ConclaveRemote
import RaftCore

/// Runs the durable actors that this server owns: gives `OwnerCore` its events and the time, and performs its effects.
///
/// It never calls a handler or a coder. `TurnRunners` do that.
struct DurableOwner: Behavior {
    enum Message: RoutineMessage, Sendable {
        /// This server's router, before its first call.
        case router(ActorRef<DurableRouter.Message>)
        case host(ClusterName, HostedKind, turns: WorkCounter)
        /// This server runs jobs, perhaps without hosting a kind.
        case runsJobs
        case counted([Backlogs.Backlog], unhosted: Set<ClusterName>)
        case upkept(Result<ClusterAnswer, RaftError>)
        case offered(ClusterName, memberEpoch: UInt64, Result<ClusterAnswer, RaftError>)
        case calls([RoutedCall])
        case wakes([DurableTable.Wake])
        case discarded([DiscardedOutcome])
        case loaded([(Gates.Slot, LoadedActor)])
        case capacities([ActorKey: InboxCapacity])
        case ran(ActorRef<Begin>, RunnerState)
        case runnerEnded(RunnerState, ExitReason)
        case proposed(Int, Result<ClusterAnswer, RaftError>)
        case checked(UInt64, [CommitResult])
        case remote(RemoteEvent)
        /// The placement may have changed.
        case check
        case tick
        case alarm
        /// The owner sends this to itself. The messages that wait before it then share its commits and frames.
        case flush
        /// Replies when no turn runs. See `OwnerCore.pausesInboxes`.
        case pauseInboxes(Reply<Void>)
        /// Replies when the other servers' routers have nothing in flight to this one, and the last turns are released.
        case announceShutdown(Reply<Void>)
        case settled(ServerProcess)
    }

    let local: LocalServer
    let localStatus: LocalStatus
    let replica: LocalReplica
    var core: OwnerCore
    /// The last reading of the clocks. Messages that may come once for each call do not renew it.
    var time = OwnerTime()
    var runners: TurnRunners
    var releaser: TurnReleaser
    var outboxes: Outboxes
    /// Empty between messages. It keeps its memory.
    private var effects: [OwnerEffect] = []
    private var backlogs: Backlogs
    private var ticker: Ticker<Message>
    private var pendingFlush = PendingFlush()
    private var isFollowing = false
    private var paused: Reply<Void>?
    private var shutdownWait: (reply: Reply<Void>, routers: [ServerProcess])?

    init(
        _ local: LocalServer,
        _ localStatus: LocalStatus,
        _ replica: LocalReplica,
        _ links: PeerLinks,
        _ registry: KindRegistry,
        noticeSender: ActorRef<Notice>
    ) {
        self.local = local
        self.localStatus = localStatus
        self.replica = replica
        core = OwnerCore(registry.ownerSettings(on: local))
        runners = TurnRunners(local, registry.options)
        releaser = TurnReleaser(local, registry.options, noticeSender: noticeSender)
        outboxes = Outboxes(local, links)
        backlogs = Backlogs(local, localStatus, replica)
        ticker = Ticker(local, localStatus, replica, sending: .tick)
    }

    func started(_ context: borrowing Context<Message>) { context.runAfterReadyActors() }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        // The clock may have stepped during the sleep. The log must learn that before it stores a timer with a date.
        if ticker.isAsleep {
            readClocks()
            core.follow(replica.ownerView, at: time)
        }
        switch message {
        case .calls, .wakes, .ran: break
        default: readClocks()
        }
        handle(message, context)
        performEffects(context)
    }

    private mutating func handle(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .router(let router): outboxes.router = router
        case .host(let kind, let hosted, let turns):
            core.host(kind, hosted)
            releaser.counters[kind] = turns
            beginFollowing(context)
        case .runsJobs: beginFollowing(context)
        case .counted(let jobs, let kinds): backlogs.counted(jobs, unhosted: kinds)
        case .upkept(let result): core.upkept(result, at: time.now)
        case .offered(let kind, let memberEpoch, let result): core.offered(kind, memberEpoch: memberEpoch, result)
        case .calls(let calls): for (call, epoch) in calls { core.add(call, epoch: epoch) }
        case .wakes(let wakes): core.recordWakes(wakes)
        case .discarded(let outcomes): for outcome in outcomes where outcome.witness == local.own { local.log(outcome) }
        case .loaded(let actors): for (slot, loaded) in actors { core.loaded(slot, loaded, at: time) }
        case .capacities(let capacities): core.endWaits(capacities, at: time.now)
        case .ran(let runner, let runnerState):
            if let result = runners.finished(runner, runnerState) { core.ran(result, at: time.now) }
        case .runnerEnded(let runnerState, let reason):
            if let result = runners.ended(runnerState, reason) { core.ran(result, at: time.now) }
        case .proposed(let lane, let result):
            core.proposed(lane: lane, result, at: time.now)
            // Large answers can fill the memory between two ticks.
            if replica.hasManyAnswers { follow(context.myself) }
        case .checked(let number, let results): core.checked(number, results, at: time.now)
        case .remote(.lost(let server, _)): core.connectionLost(to: server)
        // A router gives up its calls with their connection.
        case .remote(.associated(let server, _)): shutdownWait?.routers.removeAll { $0.server == server }
        case .check: follow(context.myself)
        case .tick:
            let count = ticker.ticked()
            follow(context.myself)
            for (slot, count) in runners.slowBatches(at: time.now) { core.gates[slot].limitBatch(toCalls: count) }
            core.tick(count: count, at: time.now)
            runners.tick()
            outboxes.removeEmpty()
        case .alarm: core.alarmRang()
        case .flush:
            pendingFlush.arrived()
            core.startCommits(at: time.now)
            // The log works while the outcomes are encoded.
            performEffects(context)
            outboxes.pack()
        case .pauseInboxes(let reply):
            core.pausesInboxes = true
            paused = reply
        case .announceShutdown(let reply):
            let memberships = core.owned.content.ownership.memberships
            let others = memberships.filter { $0.server != local.id && $0.phase != .suspended }
            shutdownWait = (reply, others.map(\.holder))
            for other in others { outboxes.addShutdownNotice(to: other.holder) }
        case .settled(let router): shutdownWait?.routers.removeAll { $0 == router }
        }
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) {
        readClocks()
        core.advance(at: time)
        if core.hasOnlyOneCall && core.commits.canStart { core.startCommits(at: time.now) }
        performEffects(context)
        releaser.record()
        outboxes.send()
        if outboxes.hasOutcomes || core.commits.canStart { pendingFlush.request(.flush, context) }
        if paused != nil, core.gates.busyCount == 0 { paused.take()?() }
        if shutdownWait?.routers.contains(where: isAwaited) == false, !awaitsLastCommits {
            shutdownWait.take()?.reply()
        }
        ticker.batchEnded(rest: rest, context)
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        ticker.stop(context)
        outboxes.pack()
        outboxes.send()
    }

    /// Whether this server has left, and a commit that may have preceded that has no result yet.
    private var awaitsLastCommits: Bool {
        replica.view.ownership.membership(of: local.own) == nil && !core.commits.slots.isEmpty
            && !localStatus.isStranded
    }

    /// Whether a stop waits for this server's router.
    private func isAwaited(_ router: ServerProcess) -> Bool {
        let phase = core.owned.content.ownership.membership(of: router)?.phase ?? .suspended
        return phase != .suspended && localStatus.reaches(router.server, process: router.process)
    }

    /// A server without durable actors and jobs does not pay for them.
    private mutating func beginFollowing(_ context: borrowing Context<Message>) {
        let myself = context.myself
        if !exchange(&isFollowing, with: true) {
            replica.view.changes.subscribe(myself) { .check }
            replica.view.wakes.subscribe(myself) { .wakes($0) }
            replica.view.discardedOutcomes.subscribe(myself) { .discarded($0) }
            ticker.start(context)
        }
        follow(myself)
    }

    private mutating func follow(_ myself: ActorRef<Message>) {
        let view = replica.ownerView
        core.follow(view, at: time)
        backlogs.follow(view.content, myself)
    }

    private mutating func readClocks() {
        time = replica.ownerTime
        if PlantedBug.ownClock.fires { useOwnClock() }
    }

    private mutating func performEffects(_ context: borrowing Context<Message>) {
        core.takeEffects(into: &effects)
        guard !effects.isEmpty else { return }
        var next = 0
        while next < effects.count {
            perform(effects[next], context)
            next += 1
        }
        effects.removeAll(keepingCapacity: effects.count <= 2 * core.settings.gateLimit)
    }

    /// See `Ticker`.
    private var rest: Rest? {
        guard ticker.maySleep, runners.isEmpty, outboxes.isEmpty, shutdownWait == nil, let next = core.nextWork else {
            return nil
        }
        return Rest(time: min(next.after, backlogs.idleTime(core.owned.content)), logTime: next.orAtLogTime)
    }
}
