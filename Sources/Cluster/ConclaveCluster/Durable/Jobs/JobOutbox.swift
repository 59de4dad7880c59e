import ConclaveClusterState
import ConclaveRaft

/// Decides when a runner proposes a batch, and keeps its reports until they are committed. A pure value.
///
/// One batch is in flight. If it fails, its reports join the next one.
struct JobOutbox {
    private let kind: ClusterName
    private let process: ServerProcess
    private let times: LeaseTimes
    private let pace: JobRateLimiter?
    /// The reports, by their claim's token.
    private var reports: [UInt64: JobReport] = [:]
    /// See `JobBatch.hungAttempts`.
    var hungAttempts: [ClusterName: Int] = [:]
    private var inFlight: JobBatch?
    private var lastSequence: UInt64 = 0
    /// Whether the table is yet to be upgraded, and would refuse a batch.
    private var needsUpgrade = true
    /// What the table knows of this runner.
    private var known: JobsOfKind.Runner?
    /// Whether a failed batch may still change `known`. The next batch overtakes it.
    private var isInDoubt = false
    private(set) var claimsAt: Microseconds?
    private var quietUntil: Nanoseconds = 0
    /// The leader's clock may be behind this one. So a batch that only follows the time is not repeated at once.
    private var timed: (claimsAt: Microseconds, repeatsAt: Nanoseconds) = (0, 0)
    /// Until then the cluster counts as short of space.
    private var smallUntil: Nanoseconds = 0
    /// Whether that space is memory, which has a reserve for values.
    private var lacksMemory = false
    /// Whether a value waits for space.
    private(set) var holdsValue = false

    init(_ kind: ClusterName, _ process: ServerProcess, _ times: LeaseTimes, pace: JobRateLimiter? = nil) {
        self.pace = pace
        self.kind = kind
        self.process = process
        self.times = times
    }

    /// Whether all reports are committed, and the table grants this runner nothing more.
    var isClosed: Bool { isSettled(slots: nil) }

    /// Whether all reports are committed, and the table knows these slots.
    func isSettled(slots: Int?) -> Bool {
        inFlight == nil && reports.isEmpty && hungAttempts.isEmpty && !isInDoubt && known?.slots == slots
    }

    /// Whether the cluster counts as short of memory. Otherwise `next` ignores the reserve.
    func needsReserve(at now: Nanoseconds) -> Bool { lacksMemory && now < smallUntil }

    /// Replaces an earlier report about the same claim.
    mutating func add(_ report: JobReport) {
        var report = report
        if let earlier = reports[report.token] {
            if report.checkpoint.isEmpty { report.checkpoint = earlier.checkpoint }
            if earlier.isAbandoned { report.isAbandoned = true }
        }
        if case .outcome = report.result { report.checkpoint = [] }
        reports[report.token] = report
    }

    mutating func follow(_ update: JobUpdate) {
        needsUpgrade = update.version.needsUpgrade
        known = update.runner
        claimsAt = update.claimsAt
        guard let sequence = known?.sequence else { return }
        lastSequence = max(lastSequence, sequence)
        if inFlight?.sequence == sequence { inFlight = nil }
    }

    mutating func proposed(_ sequence: UInt64, _ result: Result<ClusterAnswer, RaftError>, at now: Nanoseconds) {
        guard let batch = inFlight, batch.sequence == sequence else { return }
        inFlight = nil
        if result == .success(.done) {
            // The replica's update follows.
            known = JobsOfKind.Runner(sequence: sequence, slots: batch.slots)
            claimsAt = nil
            return
        }
        let later = exchange(&reports, with: [:])
        for report in batch.reports + later.values { add(report) }
        hungAttempts.merge(batch.hungAttempts) { later, _ in later }
        if batch.mayGrow, result == .failure(.outOfMemory) || result == .failure(.diskFull) {
            lacksMemory = result == .failure(.outOfMemory)
            return smallUntil = now + times.lease
        }
        quietUntil = now + times.tick / 2
        isInDoubt = true
    }

    /// The batch to propose now, if one is needed.
    ///
    /// - Parameters:
    ///   - slots: see `JobsOfKind.Runner`.
    ///   - reserveBytes: what values may still add beyond the memory limit.
    mutating func next(slots: Int?, at now: Nanoseconds, reserveBytes: Int = 0, logTime: Microseconds) -> JobBatch? {
        guard !needsUpgrade, inFlight == nil, now >= quietUntil else { return nil }
        let isShort = now < smallUntil
        let taken = takeReports(onlySmall: isShort, reserveBytes: needsReserve(at: now) ? reserveBytes : 0)
        if taken.isEmpty, hungAttempts.isEmpty, !isInDoubt, known?.slots == slots, claimsAt != 0 {
            guard let claimsAt, claimsAt != timed.claimsAt || now >= timed.repeatsAt, claimsAt <= logTime else {
                return nil
            }
            timed = (claimsAt, now + times.tick / 2)
        }
        lastSequence += 1
        isInDoubt = false
        var batch = JobBatch(kind: kind, runner: process, sequence: lastSequence, slots: slots, reports: taken)
        batch.version = .automatic
        batch.pace = pace
        batch.usesReserve = isShort
        for key in hungAttempts.keys.sorted().prefix(JobLimit.perCommand) {
            batch.hungAttempts[key] = hungAttempts.removeValue(forKey: key)
        }
        inFlight = batch
        return batch
    }

    private mutating func takeReports(onlySmall: Bool, reserveBytes: Int) -> [JobReport] {
        holdsValue = false
        var taken: [JobReport] = []
        var bytes = 0
        for token in reports.keys.sorted() where bytes < JobBatch.limitBytes {
            guard var report = reports[token] else { continue }
            if onlySmall, report.addedBytes > JobLimit.smallReportBytes {
                switch report.result {
                case .outcome where bytes + report.addedBytes <= reserveBytes: break
                case .outcome:
                    holdsValue = true
                    continue
                case .running: continue
                // The end of an attempt does not wait for its checkpoint.
                default: report.dropCheckpoint()
                }
            }
            reports[token] = nil
            bytes += report.sizeBytes
            taken.append(report)
        }
        return taken
    }
}
