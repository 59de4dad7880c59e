import ConclaveFaultSites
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
        /// Cancel the worker's task, and call `overdue` after `LeaseTimes.patience`.
        case cancel(UInt64)
        case kill(UInt64)
        /// Call `proposed` with the result.
        case propose(JobBatch)
        case log(JobEvent)
    }

    /// Why the core has cancelled a worker.
    enum Cancellation {
        /// By the job's starter or an operator.
        case request
        case timeout
        /// The server stops or stalls, or has lost the claim.
        case interruption
    }

    /// A claim whose worker runs.
    struct Work {
        /// As it was at the claim.
        let record: JobRecord
        let token: UInt64
        var cancellation: Cancellation?
        /// Whether the job continues without this worker, which still counts toward the limit.
        var isAbandoned = false
        /// Empty unless the work has saved one since the last report.
        var newCheckpoint: [UInt8] = []
        var savedCheckpointAt: Nanoseconds?
        var reportsCheckpointAt: Nanoseconds = 0

        var key: ClusterName { record.job.id.key }
    }

    private static let checkpointInterval: Nanoseconds = 1_000_000_000

    let options: JobOptions
    let process: ServerProcess
    let times: LeaseTimes
    /// The caller performs them in order, and removes them.
    var effects: [Effect] = []
    var outbox: JobOutbox
    /// By the claim's token.
    var works: [UInt64: Work] = [:]
    var slots: JobSlots
    /// The token of each claim that the replica shows, also after its report.
    private var held: [ClusterName: UInt64] = [:]
    /// When this server's lease ends or has ended, by the clock of leases.
    private var leaseEndsAt: Nanoseconds?
    /// Whether the lease has been over for longer than the options allow, or has never begun.
    private var isStalled = true
    /// Nil until the server stops.
    private(set) var graceEndsAt: Nanoseconds?

    init(_ kind: ClusterName, _ options: JobOptions, _ process: ServerProcess, _ times: LeaseTimes) {
        self.options = options
        self.process = process
        self.times = times
        outbox = JobOutbox(kind, process, times)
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

    // MARK: Events

    /// - Parameter deadline: nil without a lease. Both times are by the clock of leases.
    mutating func followLease(until deadline: Nanoseconds?, at now: Nanoseconds) {
        // A lease can also end before its deadline.
        leaseEndsAt = deadline ?? leaseEndsAt.map { min($0, now) }
        isStalled = deadline == nil && leaseEndsAt.map { now >= $0 + Nanoseconds(options.stallGrace) } ?? true
    }

    mutating func follow(_ update: JobUpdate, members: @autoclosure () -> MemberStatus) {
        outbox.follow(update)
        if update.isComplete {
            for key in Set(held.keys).subtracting(update.claims.map(\.key)).sorted() { revoke(key) }
        }
        // Claims that have ended come first, because they free slots.
        for (key, record) in update.claims where held[key] != record?.claim?.token { revoke(key) }
        for case (let key, let record?) in update.claims {
            guard let token = record.claim?.token else { continue }
            let isCancelled = record.isCancelled && record.end == nil
            guard held.updateValue(token, forKey: key) == nil else {
                if isCancelled { cancel(token, for: .request) }
                continue
            }
            let work = Work(record: record, token: token)
            // A rejoining server may have lifted the blame since the claim.
            if !takesClaims || isCancelled || record.claim?.takesSlot != record.needsSlot {
                report(.returned, of: work)
            } else if record.isBlamed {
                judge(work, members())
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
            guard let work = works[token], !work.isAbandoned, now >= work.reportsCheckpointAt,
                !work.newCheckpoint.isEmpty
            else { continue }
            works[token]?.newCheckpoint = []
            works[token]?.reportsCheckpointAt = now + Self.checkpointInterval
            if !PlantedBug.lostCheckpoint.fires { report(.running, of: work) }
        }
    }

    /// Begins the grace, unless it has begun.
    mutating func stop(within longestGrace: Nanoseconds, at now: Nanoseconds) {
        guard graceEndsAt == nil else { return }
        graceEndsAt = now + min(Nanoseconds(options.stopGrace), longestGrace)
        tick(at: now)
    }

    /// Call this after each run of events, so that their reports share a batch.
    mutating func flush(at now: Nanoseconds, logTime: @autoclosure () -> Microseconds) {
        if let batch = outbox.next(slots: takesClaims ? slots.offered : nil, at: now, logTime: logTime) {
            effects.append(.propose(batch))
        }
    }

    /// Another server may have the job now.
    private mutating func revoke(_ key: ClusterName) {
        guard let token = held.removeValue(forKey: key), works[token] != nil else { return }
        cancel(token, for: .interruption)
        abandon(token)
    }
}
