import Conclave
import ConclaveFaultSites
import ConclaveRaft

/// Runs the jobs of one kind whose claims this server holds, and reports their results.
///
/// The table decides which jobs those are. The runner learns that only from its replica, so no work begins before its
/// claim is committed, and a lost answer needs no special handling.
struct JobRunner: Behavior {
    typealias Worker = ActorRef<JobWorker.Begin>

    enum Message: RoutineMessage, Sendable {
        case updated(JobUpdate)
        case proposed(UInt64, Result<ClusterAnswer, RaftError>)
        case tick
        case timedOut(UInt64)
        /// The work has not returned half a lease after its cancellation.
        case overdue(UInt64)
        case workerEnded(UInt64, ExitReason)
        /// The delay of a `Surprise` is over.
        case lateCancellation(UInt64), lateResult(RunningClaim, JobReport.Result)
        /// The server stops, so the grace begins.
        case stop
        /// Like `stop`, and replies when the claims are released or that takes too long.
        case drain(Reply<Void>)
    }

    /// A claim whose worker runs.
    struct Work {
        let claim: RunningClaim
        let worker: Worker
        /// For `timedOut`, and after a cancellation for `overdue`.
        var timer: ActorTimer
        /// Set with the cancellation: the result unless the work returns a value.
        var fallback: JobReport.Result?
        /// Whether the job continues without this worker, which still counts toward the limit.
        var isAbandoned = false
        var savesCheckpointAt: Nanoseconds = 0
        /// Whether `lateCancellation` is on its way.
        var isCancelledLate = false
    }

    private static let checkpointNanoseconds: Nanoseconds = 1_000_000_000

    let options: JobOptions
    let code: JobCode
    let parts: ClusterParts
    private let kind: ClusterName
    private var outbox: JobOutbox
    private var ticker: Ticker<Message>
    var log: JobLog
    /// The token of each claim that the replica shows, also after its report.
    private var held: [ClusterName: UInt64] = [:]
    /// By the claim's token.
    var works: [UInt64: Work] = [:]
    /// Of the works that take a slot: how many there are, and the jobs of those that are abandoned.
    var slots = (taken: 0, abandoned: [ClusterName]())
    var isolation = Isolation(for: .jobs)
    /// When this server's lease ends or has ended, as a `ClusterParts.leaseTime`.
    private var leaseEndsAt: Nanoseconds?
    private var graceEndsAt: Nanoseconds?
    private var drained: Reply<Void>?

    init(_ kind: ClusterName, _ options: JobOptions, _ code: JobCode, _ parts: ClusterParts) {
        self.kind = kind
        self.options = options
        self.code = code
        self.parts = parts
        ticker = Ticker(parts, sending: .tick)
        outbox = JobOutbox(kind, parts.own, parts.times)
        log = JobLog(kind, parts)
    }

    mutating func started(_ context: borrowing Context<Message>) {
        let myself = context.myself
        context.runAfterReadyActors()
        ticker.start(context)
        parts.jobStops.subscribe(myself) { .stop }
        parts.replicaView.jobs.subscribe(to: kind, as: parts.own) { myself.send(.updated($0)) }
        parts.readReplica(
            DurableQuery { [kind, parts] table in
                myself.send(.updated(JobUpdate(kind, parts.own, keys: nil, table, parts.replicaView.content.ownership)))
            }
        )
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .updated(let update): follow(update, context)
        case .proposed(let sequence, let result): outbox.proposed(sequence, result, at: parts.now)
        case .tick:
            ticker.ticked()
            tick(context)
        case .timedOut(let token): timeOut(token, context)
        case .overdue(let token): abandon(token, kills: graceEndsAt != nil)
        case .workerEnded(let token, let reason): ended(token, reason, context)
        case .lateCancellation(let token): cancel(token, .released, context)
        case .lateResult(let claim, let value): reportUnlessLost(value, of: claim)
        case .stop: beginGrace(context)
        case .drain(let reply):
            drained = reply
            beginGrace(context)
        }
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) {
        let now = parts.now
        let free = takesClaims() ? max(0, options.limit - slots.abandoned.count) : nil
        if let batch = outbox.next(slots: free, at: now, logTime: { [parts] in parts.replicaView.logTime }) {
            parts.server.propose(
                DurableCommand.jobs(batch).encoded,
                CommandCompletion<ClusterMachine> { [myself = context.myself, sequence = batch.sequence] in
                    myself.send(.proposed(sequence, $0))
                }
            )
        }
        let sleeps = ticker.maySleep && works.isEmpty && free != nil && outbox.isSettled(slots: free)
        ticker.batchEnded(idleTime: sleeps ? parts.idleTime(untilLogTime: outbox.claimsAt) : 0, context)
        guard let graceEndsAt, drained != nil else { return }
        let isIdle = works.values.allSatisfy(\.isAbandoned)
        let isReleased = outbox.isClosed && held.isEmpty || !parts.hasMajority
        if isIdle && isReleased || now >= graceEndsAt + parts.times.lease { drained.take()?() }
    }

    func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        ticker.stop(context)
        parts.replicaView.jobs.unsubscribe(from: kind)
        for token in works.keys.sorted() { works[token]?.worker.kill() }
    }

    // MARK: Claims

    private mutating func follow(_ update: JobUpdate, _ context: borrowing Context<Message>) {
        outbox.follow(update)
        if update.isComplete {
            for key in Set(held.keys).subtracting(update.claims.map(\.key)).sorted() { revoke(key, context) }
        }
        // Claims that have ended come first, because they free slots.
        for (key, record) in update.claims where held[key] != record?.claim?.token { revoke(key, context) }
        let mayBegin = !update.claims.isEmpty && takesClaims()
        for case (let key, let record?) in update.claims {
            guard let token = record.claim?.token else { continue }
            let isCancelled = record.isCancelled && record.end == nil
            guard held.updateValue(token, forKey: key) == nil else {
                if isCancelled { followCancellation(token, context) }
                continue
            }
            let claim = RunningClaim(record, token: token, clock: parts.system.clock)
            if mayBegin, !isCancelled { begin(claim, context) } else { report(.returned, of: claim) }
        }
    }

    /// Another server may have the job now.
    private mutating func revoke(_ key: ClusterName, _ context: borrowing Context<Message>) {
        guard let token = held.removeValue(forKey: key), works[token] != nil else { return }
        cancel(token, .released, context)
        markAbandoned(token)
    }

    mutating func report(_ result: JobReport.Result, of claim: RunningClaim, isAbandoned: Bool = false) {
        log.note(result, of: claim.record)
        var report = JobReport(key: claim.key, token: claim.token, result: result)
        report.checkpoint = claim.checkpoints.takeNew()
        report.isAbandoned = isAbandoned
        outbox.add(report)
    }

    // MARK: Time

    private mutating func takesClaims() -> Bool { graceEndsAt == nil && !isStalled() }

    /// Whether the lease has been over for longer than the options allow, or has never begun.
    private mutating func isStalled() -> Bool {
        let now = parts.leaseTime
        if let deadline = parts.shared.withLock({ $0.lease.epoch(at: now) == nil ? nil : $0.lease.deadline }) {
            leaseEndsAt = deadline
            return false
        }
        // A lease can also end before its deadline.
        leaseEndsAt = leaseEndsAt.map { min($0, now) }
        return leaseEndsAt.map { now >= $0 + Nanoseconds(options.stallGrace) } ?? true
    }

    private mutating func tick(_ context: borrowing Context<Message>) {
        let now = parts.now
        let mustEnd = isStalled() || now >= graceEndsAt ?? .max
        for token in works.keys.sorted() {
            if mustEnd { cancel(token, .released, context) }
            guard let work = works[token], !work.isAbandoned, now >= work.savesCheckpointAt,
                case let checkpoint = work.claim.checkpoints.takeNew(), !checkpoint.isEmpty,
                !PlantedBug.lostCheckpoint.fires
            else { continue }
            works[token]?.savesCheckpointAt = now + Self.checkpointNanoseconds
            outbox.add(JobReport(key: work.claim.key, token: token, result: .running, checkpoint: checkpoint))
        }
    }

    private mutating func beginGrace(_ context: borrowing Context<Message>) {
        guard graceEndsAt == nil else { return }
        let now = parts.now
        let half = parts.system.shutdownPlan?.deadline.map { Nanoseconds(count: $0).since(now) / 2 } ?? .max
        // A server that has failed can commit no result.
        graceEndsAt = now + (parts.isStopped ? 0 : min(Nanoseconds(options.stopGrace), half))
        tick(context)
    }
}
