import ConclaveClusterState
import ConclaveRaft

/// Decides what one server does with its claims of one kind of job. A pure value: `JobRunner` has the effects.
///
/// The table decides which claims those are. The core learns that only from the replica, so no work begins before its
/// claim is committed, and a lost answer needs no special handling.
///
///                 cancel               overdue, or the claim is lost
///     running ────────────► cancelled ──────────────────────────────► abandoned
///        └──────────────────────┴─────────────── ended ───────────────────┴────► (removed)
struct JobRunnerCore {
    /// Numbers are the tokens of claims. A worker has one timer, which each effect replaces.
    enum Effect {
        /// Start a worker, and call `timedOut` after the options' timeout. One call of `ended` must follow.
        case begin(UInt64, JobRecord)
        /// Call `timedOut` again after this time.
        case extend(UInt64, Duration)
        /// Cancel the worker's task, and call `overdue` after `LeaseTimes.operationTimeout`.
        case cancel(UInt64)
        case kill(UInt64)
        /// Call `proposed` with the result.
        case propose(JobBatch)
        /// Call `flush` after this time.
        case wake(Nanoseconds)
        case log(JobEvent)
    }

    /// Why the core has cancelled a worker.
    enum Cancellation {
        /// The job's starter or an operator has cancelled it.
        case request
        case timeout
        /// The server stops or stalls, or has lost the claim.
        case interruption
    }

    /// A claim whose worker runs.
    struct Work {
        /// The job's record at the time of the claim.
        let record: JobRecord
        let token: UInt64
        var cancellation: Cancellation?
        /// Whether the job continues without this worker, which still counts toward the limit.
        var isAbandoned = false
        /// Whether the job has left the table while this worker had its claim.
        var isRemoved = false
        /// Empty unless the work has saved one since the last report.
        var newCheckpoint: [UInt8] = []
        var savedCheckpointAt: Nanoseconds?
        var reportsCheckpointAt: Nanoseconds = 0
        /// The size of the checkpoint that the replica has.
        var storedCheckpointBytes = 0
        /// Whether its latest checkpoint differs from the one that it got.
        var hasProgress = false
        /// When a suspect has outlived its probation. Nil before its first tick.
        var clearedAt: Microseconds?

        var key: ClusterName { record.job.id.key }
    }

    private static let shortestWake: Nanoseconds = 1_000_000
    private static let checkpointInterval: Nanoseconds = 1_000_000_000

    let options: JobOptions
    let process: ServerProcess
    let times: LeaseTimes
    private var effects: [Effect] = []
    var outbox: JobOutbox
    /// The running claims, by their token.
    var works: [UInt64: Work] = [:]
    var slots: JobSlots
    private(set) var slotsOfCluster = 0
    /// The token of each claim that the replica shows, also after its report.
    private var held: [ClusterName: UInt64] = [:]
    /// When this server's lease ends or has ended, by the clock of leases.
    private var leaseEndsAt: Nanoseconds?
    /// Whether the lease has been over for longer than the options allow, or has never begun.
    private var isStalled = true
    /// Nil until the server stops.
    private(set) var graceEndsAt: Nanoseconds?
    /// The time of the latest `wake`.
    private var wakesAt: Nanoseconds = 0
    private var spaceWarnings = WarningLimit()

    init(_ kind: ClusterName, _ options: JobOptions, _ process: ServerProcess, _ times: LeaseTimes) {
        self.options = options
        self.process = process
        self.times = times
        outbox = JobOutbox(kind, process, times, pace: options.rate?.pace)
        slots = JobSlots(options)
    }

    /// Whether it needs no tick before `outbox.claimsAt`.
    var isIdle: Bool { works.isEmpty && takesClaims && outbox.isSettled(slots: slots.offered) }

    /// Whether a stop has released the claims, or has waited long enough for that.
    func isDrained(at now: Nanoseconds, hasMajority: Bool) -> Bool {
        guard let graceEndsAt else { return false }
        let isReleased = outbox.isClosed && held.isEmpty || !hasMajority
        return isReleased && works.values.allSatisfy(\.isAbandoned) || now >= graceEndsAt + times.lease
    }

    private var takesClaims: Bool { graceEndsAt == nil && !isStalled }

    /// Exchanges the pending effects with an empty buffer, so that both keep their memory. Perform them in order.
    mutating func takeEffects(into effects: inout [Effect]) {
        precondition(effects.isEmpty, "the actor has not performed all effects")
        swap(&self.effects, &effects)
    }

    mutating func emit(_ effect: consuming Effect) { effects.append(effect) }

    // MARK: Events

    /// - Parameter deadline: nil without a lease. Both times are by the clock of leases.
    mutating func followLease(until deadline: Nanoseconds?, at now: Nanoseconds) {
        // A lease can also end before its deadline.
        leaseEndsAt = deadline ?? leaseEndsAt.map { min($0, now) }
        isStalled = deadline == nil && leaseEndsAt.map { now >= $0 + Nanoseconds(options.stallGrace) } ?? true
    }

    /// - Parameter members: matters only for a job that `isBlamed`.
    mutating func follow(_ update: JobUpdate, members: MemberStatus) {
        outbox.follow(update)
        slotsOfCluster = update.slotsOfCluster
        if update.isComplete {
            for key in Set(held.keys).subtracting(update.claims.map(\.key)).sorted() { revoke(key) }
        }
        for key in update.removed { if let token = held[key] { works[token]?.isRemoved = true } }
        // Claims that have ended come first, because they free slots.
        for (key, record) in update.claims where held[key] != record?.claim?.token { revoke(key) }
        for case (let key, let record?) in update.claims {
            guard let token = record.claim?.token else { continue }
            let isCancelled = record.isCancelled && record.end == nil
            guard held.updateValue(token, forKey: key) == nil else {
                works[token]?.storedCheckpointBytes = record.checkpoint.count
                if isCancelled { cancel(token, for: .request) }
                continue
            }
            let work = Work(record: record, token: token, storedCheckpointBytes: record.checkpoint.count)
            // A rejoining server may have lifted the blame since the claim.
            if !takesClaims || isCancelled || record.claim?.takesSlot != record.needsSlot {
                report(.returned, of: work)
            } else if record.isBlamed {
                judge(work, members)
            } else {
                begin(work)
            }
        }
    }

    mutating func proposed(_ sequence: UInt64, _ result: Result<ClusterAnswer, RaftError>, at now: Nanoseconds) {
        outbox.proposed(sequence, result, at: now)
    }

    mutating func tick(at now: Nanoseconds) {
        assert(slots.workers == works.values.count(where: \.record.needsSlot), "each attempt has a slot")
        assert(works.values.allSatisfy { $0.isAbandoned || held[$0.key] == $0.token }, "work needs its claim")
        let mustEnd = isStalled || now >= graceEndsAt ?? .max
        for token in works.keys.sorted() {
            if mustEnd { cancel(token, for: .interruption) }
            reportProgress(token, at: now)
        }
        if outbox.holdsValue, spaceWarnings.allows(at: now, every: times.warningInterval) {
            emit(.log(.valuesWait))
        }
    }

    /// Begins the grace, unless it has begun.
    mutating func stop(within longestGrace: Nanoseconds, at now: Nanoseconds) {
        guard graceEndsAt == nil else { return }
        graceEndsAt = now + min(Nanoseconds(options.stopGrace), longestGrace)
        tick(at: now)
    }

    /// Call this after each run of events, so that their reports share a batch.
    ///
    /// - Parameter reserveBytes: what values may still add beyond the memory limit.
    mutating func flush(at now: Nanoseconds, logTime: Microseconds, reserveBytes: Int = 0) {
        let offered = takesClaims ? slots.offered : nil
        if let batch = outbox.next(slots: offered, at: now, reserveBytes: reserveBytes, logTime: logTime) {
            return emit(.propose(batch))
        }
        // Ticks are too coarse for a rate.
        guard let claimsAt = outbox.claimsAt, claimsAt > 0, case let wait = claimsAt.since(logTime), wait > 0,
            wait <= times.tick.microseconds, now >= wakesAt || now + wait.nanoseconds + Self.shortestWake < wakesAt
        else { return }
        wakesAt = now + max(wait.nanoseconds, Self.shortestWake)
        emit(.wake(wakesAt - now))
    }

    private mutating func reportProgress(_ token: UInt64, at now: Nanoseconds) {
        guard var work = works[token], !work.isAbandoned, now >= work.reportsCheckpointAt else { return }
        if work.clearedAt == nil, work.record.separation != .none {
            // The lease covers the drift between this clock and the log's.
            work.clearedAt = now.microseconds + work.record.history.probation + times.lease.microseconds
            works[token] = work
        }
        let isCleared = now.microseconds >= work.clearedAt ?? .max
        guard isCleared || !work.newCheckpoint.isEmpty else { return }
        report(.running, of: work)
        if isCleared { work.clearedAt = .max }
        work.newCheckpoint = []
        work.reportsCheckpointAt = now + Self.checkpointInterval
        works[token] = work
    }

    /// Another server may have the job now.
    private mutating func revoke(_ key: ClusterName) {
        guard let token = held.removeValue(forKey: key), works[token] != nil else { return }
        cancel(token, for: .interruption)
        abandon(token)
    }
}
