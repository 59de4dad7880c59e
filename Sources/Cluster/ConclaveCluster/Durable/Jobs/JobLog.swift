import Conclave
import ConclaveClusterState

/// What `JobRunnerCore` has to say to operators.
enum JobEvent {
    case reported(JobReport.Result, JobRecord)
    case hung(StartedJob)
    /// The work has returned a value, but the table no longer has the job.
    case outlivedRecord(StartedJob)
    /// The message for an outcome without a value cannot be encoded.
    case cannotEnd(StartedJob, any Error)
    case valuesWait
}

/// Counts and logs what a runner reports. Each line names the job's starter, because the job's key is a random number.
struct JobLog {
    /// An outage makes all jobs fail. So of each kind of problem, only one line in 15 leases is a warning.
    private enum WarningKind { case retry, unreadable, missingServer, hungAttempts }

    private let kind: ClusterName
    private let local: LocalServer
    private let counter = WorkCounter()
    private var warnings: [WarningKind: WarningLimit] = [:]

    init(_ kind: ClusterName, _ local: LocalServer, _ registry: KindRegistry) {
        self.kind = kind
        self.local = local
        registry.counters.withLock { [counter] in $0.attempts[KindName(kind).name] = counter }
    }

    mutating func record(_ event: JobEvent) {
        switch event {
        case .reported(let result, let record): recordResult(result, of: record)
        case .valuesWait:
            warn("cannot store their results, because the memory or the disks are full. Delete actors, or add room")
        case .hung(let job):
            let text = "ignores the cancellation of its task, and takes a slot until it returns. Let the work end early"
            write(.warning, job, text)
        case .outlivedRecord(let job):
            let text = "has returned a value after it has ended or its actor was deleted"
            write(.warning, job, text + ". The value is discarded, but the work may have had its effect")
        case .cannotEnd(let job, let error): write(.error, job, "cannot end: " + String(forLog: "\(error)".shortened))
        }
    }

    private mutating func recordResult(_ result: JobReport.Result, of record: JobRecord) {
        let job = record.job
        switch result {
        case .running, .released, .returned: break
        case .outcome: if record.needsSlot { counter.add(hasFailed: false) }
        case .failed(let reason, _) where record.isBlamed:
            write(
                .error,
                job,
                "may crash its server, and waits until an operator retries it: \(String(forLog: reason))"
            )
        case .failed(let reason, let next):
            countFailure()
            let reason = String(forLog: reason)
            switch next {
            case .retry, .lastRetry: write(level(.retry), job, "has failed, and will be tried again: \(reason)")
            case .pause: write(.error, job, "has no attempt left, and waits until an operator retries it: \(reason)")
            case .end: write(.warning, job, "has failed, and gets no further attempt: \(reason)")
            }
        case .crashed where record.end != nil: write(.error, job, JobRecord.messageFailureText)
        case .crashed:
            if record.needsSlot { countFailure() }
            write(.error, job, "has trapped or kept ending its process, and gets no further attempt")
        case .unreadable(let reason):
            write(level(.unreadable), job, "waits for another build: \(String(forLog: reason))")
        case .postponed where record.needsSlot:
            write(level(.hungAttempts), job, "waits until one of its hung attempts returns, or its server restarts")
        case .postponed:
            let text = "has lost three servers, and waits until they have rejoined or are removed"
            write(level(.missingServer), job, text)
        }
    }

    private func write(_ level: LogLine.Level, _ job: StartedJob, _ text: String) {
        local.log(level, aboutJob: job.id, of: job.starter, text)
    }

    private func warn(_ text: String) {
        local.log(.warning, "the jobs \(kind) \(text)", ["kind": kind.text])
    }

    private func countFailure() {
        counter.add(hasFailed: true)
        local.system.recorder.addFailure()
    }

    private mutating func level(_ warningKind: WarningKind) -> LogLine.Level {
        let interval = local.times.warningInterval
        return warnings[warningKind, default: WarningLimit()].allows(at: local.now, every: interval) ? .warning : .debug
    }
}

extension LocalServer {
    fileprivate func log(_ level: LogLine.Level, aboutJob id: ActorKey, of starter: ActorKey, _ text: String) {
        let fields = [
            "kind": id.kind.text, "key": id.key.text, "starterKind": starter.kind.text, "starterKey": starter.key.text,
        ]
        log(level, "the job \(id) of \(starter) \(text)", fields)
    }

    func log(_ outcome: DiscardedOutcome) {
        let advice = "To get such outcomes, delete with keepingJobs"
        switch outcome.subject {
        case .success(let id):
            let text = "has succeeded, but its actor is deleted. The result is discarded. "
            log(.warning, aboutJob: id, of: outcome.starter, text + advice)
        case .messages(let kind, let count):
            let text = "is deleted, so the waiting outcomes of its jobs \(kind) are discarded, \(count) in all"
            log(.warning, about: outcome.starter, "\(text). These jobs may have succeeded. \(advice)")
        }
    }
}

extension JobRecord {
    static let messageFailureText = "has ended, but its type makes no message for the outcome. Fix that, and retry it"
}
