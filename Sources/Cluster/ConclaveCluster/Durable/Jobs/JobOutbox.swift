import ConclaveRaft

/// Decides when a runner proposes a batch, and keeps its reports until they are committed. A pure value.
///
/// One batch is in flight. If it fails, its reports join the next one.
struct JobOutbox {
    private let kind: ClusterName
    private let process: ServerProcess
    private let times: LeaseTimes
    /// By the claim's token.
    private var reports: [UInt64: JobReport] = [:]
    private var inFlight: JobBatch?
    private var lastSequence: UInt64 = 0
    private var storesJobsAsRecords = false
    /// What the table knows of this runner.
    private var known: JobsOfKind.Runner?
    /// Whether a failed batch may still change `known`. The next batch overtakes it.
    private var isInDoubt = false
    private(set) var claimsAt: Microseconds?
    private var quietUntil: Nanoseconds = 0
    /// The leader's clock may be behind this one. So a batch that only follows the time is not repeated at once.
    private var timedUntil: Nanoseconds = 0
    /// Until then the cluster counts as short of space.
    private var smallUntil: Nanoseconds = 0

    init(_ kind: ClusterName, _ process: ServerProcess, _ times: LeaseTimes) {
        self.kind = kind
        self.process = process
        self.times = times
    }

    /// Whether all reports are committed, and the table grants this runner nothing more.
    var isClosed: Bool { isSettled(slots: nil) }

    /// Whether all reports are committed, and the table knows these slots.
    func isSettled(slots: Int?) -> Bool { inFlight == nil && reports.isEmpty && !isInDoubt && known?.slots == slots }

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
        storesJobsAsRecords = update.storesJobsAsRecords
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
        let lacksSpace = batch.mayGrow && (result == .failure(.outOfMemory) || result == .failure(.diskFull))
        guard !lacksSpace else { return smallUntil = now + times.lease }
        quietUntil = now + times.tick / 2
        isInDoubt = true
    }

    /// The batch to propose now, if one is needed.
    ///
    /// - Parameter slots: see `JobsOfKind.Runner`.
    mutating func next(slots: Int?, at now: Nanoseconds, logTime: () -> Microseconds) -> JobBatch? {
        guard storesJobsAsRecords, inFlight == nil, now >= quietUntil else { return nil }
        let taken = takeReports(onlySmall: now < smallUntil)
        if taken.isEmpty, !isInDoubt, known?.slots == slots, claimsAt != 0 {
            guard let claimsAt, now >= timedUntil, claimsAt <= logTime() else { return nil }
            timedUntil = now + times.tick / 2
        }
        lastSequence += 1
        isInDoubt = false
        inFlight = JobBatch(kind: kind, runner: process, sequence: lastSequence, slots: slots, reports: taken)
        return inFlight
    }

    private mutating func takeReports(onlySmall: Bool) -> [JobReport] {
        var taken: [JobReport] = []
        var bytes = 0
        for token in reports.keys.sorted() where bytes < JobBatch.limitBytes {
            guard var report = reports[token] else { continue }
            if onlySmall, report.addedBytes > JobLimit.smallReportBytes {
                // A value waits, and so does the checkpoint of work that still runs. No other report waits for one.
                guard !report.checkpoint.isEmpty, report.result != .running else { continue }
                report.checkpoint = []
            }
            reports[token] = nil
            bytes += report.sizeBytes
            taken.append(report)
        }
        return taken
    }
}
