import Conclave
import ConclaveClusterState
import ConclaveRaft

/// Runs the jobs of one kind on this server: gives `JobRunnerCore` its events, and performs its effects.
struct JobRunner: Behavior {
    enum Message: RoutineMessage, Sendable {
        case updated(JobUpdate)
        case proposed(UInt64, Result<ClusterAnswer, RaftError>)
        case tick
        case wake
        case timedOut(UInt64)
        /// The work has not returned half a lease after its cancellation.
        case overdue(UInt64)
        case workerEnded(UInt64, ExitReason)
        case surprise(UInt64, SurpriseStep)
        /// The server stops, so the grace begins.
        case stop
        /// Like `stop`, and replies when the claims are released or that takes too long.
        case drain(Reply<Void>)
    }

    struct Worker {
        let claim: RunningClaim
        let actor: ActorRef<Begin>
        var timer: ActorTimer
        /// Whether a surprise delays its cancellation.
        var isCancelledLate = false
        /// The surprise that has ended its attempt.
        var endedBy: Surprise.Kind?
    }

    let local: LocalServer
    let localStatus: LocalStatus
    let replica: LocalReplica
    let registry: KindRegistry
    let jobs: JobRegistry
    var core: JobRunnerCore
    /// The workers, by their claim's token.
    var workers: [UInt64: Worker] = [:]
    var log: JobLog
    private let kind: ClusterName
    private let code: JobCode
    private var ticker: Ticker<Message>
    private var isolation = Isolation(for: .jobs)
    /// Empty outside of `performEffects`.
    private var effects: [JobRunnerCore.Effect] = []
    private var drained: Reply<Void>?

    init(
        _ kind: ClusterName,
        _ options: JobOptions,
        _ code: JobCode,
        _ local: LocalServer,
        _ localStatus: LocalStatus,
        _ replica: LocalReplica,
        _ registry: KindRegistry,
        _ jobs: JobRegistry
    ) {
        self.kind = kind
        self.code = code
        self.local = local
        self.localStatus = localStatus
        self.replica = replica
        self.registry = registry
        self.jobs = jobs
        core = JobRunnerCore(kind, options, local.own, local.times)
        ticker = Ticker(local, localStatus, replica, sending: .tick)
        log = JobLog(kind, local, registry)
    }

    mutating func started(_ context: borrowing Context<Message>) {
        let myself = context.myself
        context.runAfterReadyActors()
        ticker.start(context)
        jobs.stops.subscribe(myself) { .stop }
        replica.view.jobs.subscribe(to: kind, as: local.own) { myself.send(.updated($0)) }
        replica.read(
            DurableQuery { [kind, local, replica] table in
                myself.send(.updated(JobUpdate(kind, local.own, keys: nil, table, replica.view.content.ownership)))
            }
        )
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .updated(var update):
            if !update.claims.isEmpty { readLease() }
            delayCancellations(in: &update, context)
            let isAnyBlamed = update.claims.contains { $0.record?.isBlamed == true }
            let members = isAnyBlamed ? replica.memberStatus(replica.view.content.ownership) : MemberStatus()
            core.follow(update, members: members)
        case .proposed(let sequence, let result): core.proposed(sequence, result, at: local.now)
        case .tick:
            ticker.ticked()
            readLease()
            for worker in workers.values where worker.endedBy != .lostAttempt { readCheckpoint(of: worker.claim) }
            core.tick(at: local.now)
        case .wake: break
        case .timedOut(let token):
            readCheckpoint(of: workers[token]?.claim)
            core.timedOut(token, at: local.now)
        case .overdue(let token):
            readCheckpoint(of: workers[token]?.claim)
            core.overdue(token)
        case .workerEnded(let token, let reason):
            guard let worker = workers.removeValue(forKey: token) else { break }
            context.cancel(worker.timer)
            let exit = worker.claim.exit(after: reason)
            if !intercepts(exit, of: worker, context) { end(worker.claim, exit) }
        case .surprise(let token, let step): take(step, token, context)
        case .stop: beginGrace()
        case .drain(let reply):
            drained = reply
            beginGrace()
        }
        performEffects(context)
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) {
        let now = local.now
        readLease()
        let reserveBytes = core.outbox.needsReserve(at: now) ? replica.valueReserveBytes : 0
        core.flush(at: now, logTime: replica.view.logTime, reserveBytes: reserveBytes)
        performEffects(context)
        let sleeps = ticker.maySleep && core.isIdle
        ticker.batchEnded(rest: sleeps ? Rest(logTime: core.outbox.claimsAt) : nil, context)
        if drained != nil, core.isDrained(at: now, hasMajority: localStatus.hasMajority) { drained.take()?() }
    }

    func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        ticker.stop(context)
        replica.view.jobs.unsubscribe(from: kind)
        for token in workers.keys.sorted() { workers[token]?.actor.kill() }
    }

    // MARK: Events

    mutating func end(_ claim: RunningClaim, _ exit: JobRunnerCore.Exit) {
        readCheckpoint(of: claim)
        core.ended(claim.token, exit)
    }

    mutating func readCheckpoint(of claim: RunningClaim?) {
        guard let claim, let (bytes, time) = claim.checkpoints.takeNew() else { return }
        core.saved(bytes, by: claim.token, at: time)
    }

    private mutating func readLease() {
        let now = localStatus.leaseTime
        let (isHeld, deadline) = localStatus.shared.withLock {
            ($0.lease.epoch(at: now) != nil, $0.lease.latestDeadline)
        }
        // The grace of a stall counts from the last renewal, which this actor may have missed in its sleep.
        if ticker.isAsleep { core.followLease(until: deadline, at: now) }
        core.followLease(until: isHeld ? deadline : nil, at: now)
    }

    private mutating func beginGrace() {
        let now = local.now
        let half = local.system.shutdownPlan?.deadline.map { Nanoseconds(count: $0).since(now) / 2 } ?? .max
        // A server that has failed can commit no result.
        core.stop(within: localStatus.isStopped ? 0 : half, at: now)
    }

    // MARK: Effects

    private mutating func performEffects(_ context: borrowing Context<Message>) {
        core.takeEffects(into: &effects)
        while !effects.isEmpty {
            for effect in effects { perform(effect, context) }
            effects.removeAll(keepingCapacity: true)
            // A worker that fails to start adds an effect.
            core.takeEffects(into: &effects)
        }
    }

    private mutating func perform(_ effect: JobRunnerCore.Effect, _ context: borrowing Context<Message>) {
        switch effect {
        case .begin(let token, let record):
            begin(RunningClaim(record, token: token, clock: local.system.clock), context)
        case .extend(let token, let time): replaceTimer(of: token, after: time, send: .timedOut(token), context)
        case .cancel(let token): cancel(token, context)
        case .kill(let token): workers[token]?.actor.kill()
        case .propose(let batch):
            let completion = CommandCompletion<ClusterMachine> { [myself = context.myself, sequence = batch.sequence] in
                myself.send(.proposed(sequence, $0))
            }
            replica.raft.propose(DurableCommand.jobs(batch).encoded, completion)
        case .wake(let time): context.after(.nanoseconds(time), send: .wake)
        case .log(let event): log.record(event)
        }
    }

    private mutating func begin(_ claim: RunningClaim, _ context: borrowing Context<Message>) {
        let token = claim.token
        let delay = lateness(of: claim.record)
        let behavior = JobWorker(
            claim: claim,
            code: code,
            instrument: registry.options.instrument,
            delay: delay,
            observer: observer(of: claim, context)
        )
        guard let actor = try? spawn(behavior, context) else { return core.ended(token, .notSpawned) }
        context.monitor(actor) { .workerEnded(token, $0) }
        let timer = context.after(timeout(ofAttemptLateBy: delay), send: .timedOut(token))
        workers[token] = Worker(claim: claim, actor: actor, timer: timer)
        actor.send(.init())
    }

    /// While a server is missing, a second one must not fail: that could end the majority.
    private mutating func spawn(_ worker: JobWorker, _ context: borrowing Context<Message>) throws
        -> ActorRef<Begin>
    {
        guard context.system.forgoesTrapIsolation,
            worker.claim.record.needsIsolation || replica.memberStatus(replica.view.content.ownership).isAnyAbsent
        else { return try context.spawn(options: .cancelling) { worker } }
        return try isolation.system(local, context).spawn(options: .cancelling) { worker }
    }

    private mutating func cancel(_ token: UInt64, _ context: borrowing Context<Message>) {
        replaceTimer(of: token, after: .nanoseconds(local.times.operationTimeout), send: .overdue(token), context)
        workers[token]?.actor.stop()
    }

    private mutating func replaceTimer(
        of token: UInt64,
        after time: Duration,
        send message: Message,
        _ context: borrowing Context<Message>
    ) {
        guard let timer = workers[token]?.timer else { return }
        context.cancel(timer)
        workers[token]?.timer = context.after(time, send: message)
    }
}

extension LocalReplica {
    /// Values may exceed the memory limit by a sixteenth. Their delivery frees them, and ends their jobs.
    fileprivate var valueReserveBytes: Int {
        guard let limit = raft.memoryLimit?.stateBytes else { return 0 }
        return min(0, limit - raft.status.stateBytes) + max(limit / 16, JobLimit.bytes)
    }
}
