import RaftCore

/// What a runner tells the table about one claim.
@usableFromInline
package struct JobReport: Equatable, Sendable {
    /// What follows a failed attempt.
    @usableFromInline
    package enum Next: Equatable, Sendable {
        case retry(after: Microseconds)
        /// One attempt is left, and it must run on another server if there is one.
        case lastRetry(after: Microseconds)
        case pause
        case end
    }

    @usableFromInline
    package enum Result: Equatable, Sendable {
        /// The attempt continues. It has a new checkpoint, or has outlived its `JobHistory.probation`.
        case running
        /// The job has ended with this message for the starter.
        case outcome([UInt8])
        case failed([UInt8], Next)
        /// The job's code has trapped, or the processes that it is blamed for have ended.
        case crashed
        /// The attempt was cancelled, through no fault of the job.
        case released
        /// No attempt has begun.
        case returned
        /// This build would lose a field of the job, or lacks one.
        case unreadable([UInt8])
        /// The job is blamed for a process that may only be cut off, or waits for attempts that hang elsewhere.
        case postponed(Microseconds)
    }

    @usableFromInline
    package struct Fallback: Equatable, Sendable {
        let result: Result
        let ending: JobEnding

        package init(result: Result, ending: JobEnding) {
            self.result = result
            self.ending = ending
        }
    }

    let key: ClusterName
    package let token: UInt64
    package var result: Result
    /// Empty if there is no new one.
    package var checkpoint: [UInt8]
    /// Whether the work still runs. If it ends its process later, no claim is lost.
    package var isAbandoned = false
    /// Nil unless an attempt has ended without a value, and the batch's version `recordsJobEndings`.
    package var ending: JobEnding?
    /// The bytes of the record that its value or its checkpoint replaces. Not stored.
    package var replacedBytes = 0
    /// What to report instead if the checkpoint is dropped. Not stored.
    package var fallback: Fallback?

    package init(key: ClusterName, token: UInt64, result: Result, checkpoint: [UInt8] = [], ending: JobEnding? = nil) {
        self.key = key
        self.token = token
        self.result = result
        self.checkpoint = checkpoint
        self.ending = ending
    }

    package mutating func dropCheckpoint() {
        checkpoint = []
        guard let fallback else { return }
        result = fallback.result
        ending = fallback.ending
    }

    /// An upper bound of the encoded size.
    package var sizeBytes: Int {
        switch result {
        case .outcome(let bytes), .failed(let bytes, _), .unreadable(let bytes):
            32 + key.count + checkpoint.count + bytes.count
        default: 32 + key.count + checkpoint.count
        }
    }

    /// What it may add to the table.
    package var addedBytes: Int {
        if case .outcome(let message) = result {
            message.count - replacedBytes
        } else {
            checkpoint.count - replacedBytes
        }
    }
}

/// A runner's reports, and its request for jobs. Repeating a report changes nothing.
@usableFromInline
package struct JobBatch: Equatable, Sendable {
    /// A batch ends with the report that reaches this size.
    package static let limitBytes = 1 << 20

    let kind: ClusterName
    let runner: ServerProcess
    /// Higher than that of the runner's previous batch. A batch that was overtaken has no effect.
    package let sequence: UInt64
    /// See `JobsOfKind.Runner`.
    package let slots: Int?
    package var reports: [JobReport]
    /// `pace` and `hungAttempts` need `recordsJobEndings`.
    package var version: StoredVersion
    package var pace: JobRateLimiter?
    /// How many attempts of a job hang in this process, for the jobs where that has changed.
    package var hungAttempts: [ClusterName: Int]
    /// Whether its values fit into the memory that is reserved for them. Not stored.
    package var usesReserve = false

    package init(
        kind: ClusterName,
        runner: ServerProcess,
        sequence: UInt64,
        slots: Int?,
        reports: [JobReport],
        version: StoredVersion = .v2,
        pace: JobRateLimiter? = nil,
        hungAttempts: [ClusterName: Int] = [:]
    ) {
        self.kind = kind
        self.runner = runner
        self.sequence = sequence
        self.slots = slots
        self.reports = reports
        self.version = version
        self.pace = pace
        self.hungAttempts = hungAttempts
    }

    package var mayGrow: Bool { !usesReserve && reports.contains { $0.addedBytes > JobLimit.smallReportBytes } }
}

/// What an operator can do with a job.
@usableFromInline
package enum JobIntervention: Sendable {
    /// Ends a pause, or the delay after a failed attempt.
    case retry
    /// Cancels the job, as `Turn.cancel` does.
    case cancel
}

extension FieldWriter {
    mutating func put(_ process: ServerProcess) { put(process.server.rawValue, process.process) }

    mutating func put(optional number: UInt64?) {
        put(byte: number == nil ? 0 : 1)
        if let number { put(number) }
    }

    mutating func put(slots: Int?) { put(count: slots.map { $0 + 1 } ?? 0) }

    mutating func put(_ pace: JobRateLimiter?) {
        put(short: pace?.interval ?? 0)
        if let pace { put(short: pace.slack) }
    }

    mutating func put(_ job: StoredJob) {
        put(job.id)
        for blob in [job.bytes, job.trace, job.cancellation] { put(blob: blob) }
    }

    mutating func put(_ batch: JobBatch) {
        put(batch.kind)
        put(batch.runner)
        put(short: batch.sequence)
        put(slots: batch.slots)
        if batch.version.recordsJobEndings {
            put(batch.pace)
            put(count: batch.hungAttempts.count)
            for (key, count) in batch.hungAttempts.sorted(by: { $0.key < $1.key }) {
                put(key)
                put(count: count)
            }
        }
        for report in batch.reports {
            put(report.key)
            put(short: report.token)
            put(blob: report.checkpoint)
            put(byte: report.isAbandoned ? 1 : 0)
            put(report.result)
            if batch.version.recordsJobEndings { put(byte: report.ending?.rawValue ?? 0) }
        }
    }

    private mutating func put(_ result: JobReport.Result) {
        let (code, blob, time): (JobResultCode, [UInt8]?, Microseconds?) =
            switch result {
            case .running: (.running, nil, nil)
            case .outcome(let message): (.outcome, message, nil)
            case .failed(let reason, .retry(let delay)): (.failedThenRetry, reason, delay)
            case .failed(let reason, .pause): (.failedThenPause, reason, nil)
            case .failed(let reason, .end): (.failedThenEnd, reason, nil)
            case .crashed: (.crashed, nil, nil)
            case .released: (.released, nil, nil)
            case .returned: (.returned, nil, nil)
            case .unreadable(let reason): (.unreadable, reason, nil)
            case .postponed(let delay): (.postponed, nil, delay)
            case .failed(let reason, .lastRetry(let delay)): (.failedThenLastRetry, reason, delay)
            }
        put(code: code)
        if let blob { put(blob: blob) }
        if let time { put(short: time) }
    }
}

extension FieldReader {
    mutating func process() throws(UnreadableClusterData) -> ServerProcess {
        try ServerProcess(server: server(), process: number())
    }

    mutating func flag() throws(UnreadableClusterData) -> Bool { try count(atMost: 1) == 1 }

    mutating func optionalNumber() throws(UnreadableClusterData) -> UInt64? { try flag() ? number() : nil }

    mutating func slots() throws(UnreadableClusterData) -> Int? {
        let count = try count(atMost: JobLimit.slots + 1)
        return count == 0 ? nil : count - 1
    }

    mutating func reason() throws(UnreadableClusterData) -> [UInt8] {
        try blob(atMost: DurableLimit.reasonBytes)
    }

    mutating func jobKind() throws(UnreadableClusterData) -> ClusterName {
        let kind = try name()
        try require(kind.isKindOfJob)
        return kind
    }

    mutating func jobID() throws(UnreadableClusterData) -> ActorKey { try ActorKey(kind: jobKind(), key: name()) }

    mutating func job() throws(UnreadableClusterData) -> StoredJob {
        try StoredJob(jobID(), bytes: blob(), trace: blob(), cancellation: blob())
    }

    mutating func pace() throws(UnreadableClusterData) -> JobRateLimiter? {
        let interval: Microseconds = try short()
        guard interval > 0 else { return nil }
        let pace = JobRateLimiter(interval: interval, slack: try short())
        try require(max(pace.interval, pace.slack) < JobRateLimiter.limit)
        return pace
    }

    mutating func ending() throws(UnreadableClusterData) -> JobEnding? {
        let code = try byte()
        let ending = JobEnding(rawValue: code)
        try require(code == 0 || ending != nil)
        return ending
    }

    mutating func jobBatch(_ version: StoredVersion) throws(UnreadableClusterData) -> JobBatch {
        var batch = try JobBatch(kind: jobKind(), runner: process(), sequence: short(), slots: slots(), reports: [])
        batch.version = version
        if version.recordsJobEndings {
            batch.pace = try pace()
            for _ in 0..<(try count(atMost: JobLimit.perCommand)) {
                let key = try name()
                batch.hungAttempts[key] = try count(atMost: JobLimit.hungAttempts)
            }
        }
        batch.reports = try reports(version)
        return batch
    }

    private mutating func reports(_ version: StoredVersion) throws(UnreadableClusterData) -> [JobReport] {
        var reports: [JobReport] = []
        while !isAtEnd {
            var report = try JobReport(key: name(), token: short(), result: .running)
            report.checkpoint = try blob(atMost: JobLimit.checkpointBytes)
            report.isAbandoned = try flag()
            report.result = try result()
            if version.recordsJobEndings { report.ending = try ending() }
            reports.append(report)
        }
        return reports
    }

    private mutating func result() throws(UnreadableClusterData) -> JobReport.Result {
        switch try code(JobResultCode.self) {
        case .running: .running
        case .outcome: try .outcome(blob())
        case .failedThenRetry: try .failed(reason(), .retry(after: short()))
        case .failedThenPause: try .failed(reason(), .pause)
        case .failedThenEnd: try .failed(reason(), .end)
        case .crashed: .crashed
        case .released: .released
        case .returned: .returned
        case .unreadable: try .unreadable(reason())
        case .postponed: try .postponed(short())
        case .failedThenLastRetry: try .failed(reason(), .lastRetry(after: short()))
        }
    }
}
