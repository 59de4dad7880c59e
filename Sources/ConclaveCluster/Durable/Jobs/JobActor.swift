import Conclave
import ConclaveCoding
import ConclaveRemote
import Synchronization

/// A job, and the actor that gets its outcome.
struct JobOrder<Job: DurableJob>: Codable, Sendable {
    let job: Job
    let starterKind: String
    let starterKey: String
    /// See `DurableWork.trace`.
    let trace: String?
}

/// The durable actor that stores one job, from its start to its outcome. Its key is the idempotency key.
///
/// It sends the outcome and deletes itself in one turn. So there is one outcome, and later messages find nothing.
struct JobActor<Job: DurableJob>: DurableBehavior {
    enum Message: Codable, Sendable {
        case start(JobOrder<Job>)
        case cancel
        case claim(JobClaim, mayRunAlone: Bool, Reply<Answer>)
        case report(JobReport, by: JobClaim, Reply<Done>)
    }

    enum Answer: Codable, Sendable {
        case granted(JobOrder<Job>, JobStatus)
        case wait(until: Microseconds)
        case needsToRunAlone
        case ended
    }

    static var kind: String { ClusterName.jobPrefix + Job.kind }

    /// Nil before the start and after the outcome.
    private var order: JobOrder<Job>?
    private var status = JobStatus()

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch consume message {
        case .start(let new): (order, status) = (new, JobStatus(startedAt: turn.time))
        case .cancel: if order != nil, let end = status.cancel() { try finish(end, &turn) }
        case .claim(let claim, let mayRunAlone, let reply):
            reply(try answer(claim, mayRunAlone: mayRunAlone, &turn))
        case .report(let report, let claim, let reply):
            if order != nil, let end = status.report(report, by: claim, at: turn.time) { try finish(end, &turn) }
            reply()
        }
    }

    private mutating func answer(_ claim: JobClaim, mayRunAlone: Bool, _ turn: inout Turn<Self>) throws -> Answer {
        guard let order else { return .ended }
        let parts = turn.cluster.parts
        let (lease, members) = (parts.times.lease / 1000, parts.memberStatus(parts.replicaView.content.ownership))
        switch status.claim(claim, mayRunAlone: mayRunAlone, at: turn.time, lease: lease, members) {
        case .run: return .granted(order, status)
        case .wait(let time): return .wait(until: time)
        case .needsToRunAlone: return .needsToRunAlone
        case .end(let end):
            try finish(end, &turn)
            return .ended
        }
    }

    private func finish(_ end: JobStatus.End, _ turn: inout Turn<Self>) throws {
        guard let order else { return }
        let message: [UInt8]
        switch end {
        case .done(let bytes): message = bytes
        case .cancelled: message = try encodeStored(order.job.message(for: .cancelled))
        case .failed(let text):
            message = try encodeStored(order.job.message(for: .failed(text)))
            try turn.log("the job has failed, and gets no further attempt: \(text)", level: .warning)
        case .crashed:
            message = try encodeStored(order.job.message(for: .crashed))
            try turn.log("the job has trapped or ended three processes, and gets no further attempt", level: .error)
        }
        try turn.add(.send(ActorKey(kind: order.starterKind, key: order.starterKey), message))
        if turn.cluster.parts.durable.plantedBug != .secondOutcome { turn.delete() }
    }
}

extension JobStatus {
    /// The part of a `JobActor`'s state that does not depend on the job's type.
    private struct Stored: Decodable { let status: JobStatus }

    /// State that this build cannot read counts as a waiting job. Its claim then fails, and the log says why.
    init(_ state: StoredState) {
        let stored = try? state.bytes.withUnsafeBytes { try WireFormat.decode(Stored.self, from: $0, context: nil) }
        self = stored?.status ?? JobStatus()
    }
}

extension ClusterName {
    /// The kinds of all `JobActor`s start with it. Part of the stored format.
    static let jobPrefix = "conclave.job/"
    private static let jobHead = ClusterName(bytes: jobPrefix.utf8)

    init(ofJob kind: String) throws(ClusterError) {
        guard !kind.isEmpty, let name = ClusterName(bytes: (Self.jobPrefix + kind).utf8) else {
            throw ClusterError(.invalid, "a job's kind has 1 to 242 bytes of UTF-8, not \(kind.utf8.count)")
        }
        self = name
    }

    var isKindOfJob: Bool { Self.jobHead.map(starts(with:)) == true }
}

extension ClusterParts {
    /// Of an encoded job, and of the message for its value. The rest of a state or a call is for the job's status.
    var jobLimitBytes: Int { min(240 << 10, durable.messageLimitBytes - 4096) }

    /// The process is a random number. So a cluster that is restored from a backup repeats no key.
    func nextJobKey() -> String {
        String(process, radix: 16) + "-" + String(lastJob.add(1, ordering: .relaxed).newValue, radix: 16)
    }
}
