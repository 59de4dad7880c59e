import Conclave
import ConclaveCoding
import ConclaveFaultSites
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
/// The names of its fields and of the stored cases are part of the format: see "Jobs" in Internals/Formats.md.
struct JobActor<Job: DurableJob>: DurableBehavior {
    enum Message: Codable, Sendable {
        case start(JobOrder<Job>)
        case cancel
        /// An outcome on its way. In the inbox, it can wait for room without a runner's slot. And if the user's
        /// `message(for:)` traps, it is set aside like any other message.
        case deliver(JobOrder<Job>, JobStatus.End)
        case claim(JobClaim, mayRunAlone: Bool, Reply<Answer>)
        /// Without `mayWait`, a value goes straight to the starter, which saves a commit. A full inbox refuses that.
        case report(JobReport, by: JobClaim, isAbandoned: Bool, mayWait: Bool, Reply<Done>)
        /// The reply tells whether the job existed.
        case intervene(JobIntervention, Reply<Bool>)
    }

    enum Answer: Codable, Sendable {
        case granted(JobOrder<Job>, JobStatus)
        case wait(until: Microseconds)
        case needsToRunAlone
        case waitsForFailedServer
        case ended
    }

    static var kind: String { ClusterName.jobPrefix + Job.kind }

    /// Nil before the start and after the outcome.
    private var order: JobOrder<Job>?
    private var status = JobStatus()

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch consume message {
        case .start(let new):
            order = new
            status = JobStatus(startedAt: turn.time)
        case .cancel: if order != nil, let end = status.cancel() { try finish(end, &turn) }
        case .deliver(let order, let end): try Self.deliver(end, of: order, &turn)
        case .claim(let claim, let mayRunAlone, let reply):
            reply(try answer(claim, mayRunAlone: mayRunAlone, &turn))
        case .report(let report, let claim, let isAbandoned, let mayWait, let reply):
            if order != nil, let end = status.report(report, by: claim, isAbandoned: isAbandoned, at: turn.time) {
                try finish(end, mayWait: mayWait, &turn)
            }
            reply()
        case .intervene(let intervention, let reply):
            reply(order != nil)
            guard order != nil else { return }
            if intervention == .retry { return status.endPause(at: turn.time) }
            if let end = status.cancel() { try finish(end, &turn) }
        }
    }

    private mutating func answer(_ claim: JobClaim, mayRunAlone: Bool, _ turn: inout Turn<Self>) throws -> Answer {
        guard let order else { return .ended }
        let parts = turn.cluster.parts
        let lease = parts.times.lease / 1000
        let members = parts.memberStatus(parts.replicaView.content.ownership)
        switch status.claim(claim, mayRunAlone: mayRunAlone, at: turn.time, lease: lease, members) {
        case .run: return .granted(order, status)
        case .wait(let time): return .wait(until: time)
        case .needsToRunAlone: return .needsToRunAlone
        case .waitsForFailedServer: return .waitsForFailedServer
        case .end(let end):
            try finish(end, &turn)
            return .ended
        }
    }

    /// Deletes the job, and sends its outcome or `deliver`.
    private func finish(_ end: JobStatus.End, mayWait: Bool = false, _ turn: inout Turn<Self>) throws {
        guard let order else { return }
        switch end {
        case .done, .cancelled: break
        case .failed(let text):
            try turn.log("the job has failed, and gets no further attempt: \(text)", level: .warning)
        case .crashed:
            try turn.log("the job has trapped or ended three processes, and gets no further attempt", level: .error)
        }
        if case .done = end, !mayWait {
            try Self.deliver(end, of: order, &turn)
        } else {
            try turn.send(.deliver(order, end), to: Self.self, key: turn.key)
        }
        if !PlantedBug.secondOutcome.fires { turn.delete() }
    }

    private static func deliver(_ end: JobStatus.End, of order: JobOrder<Job>, _ turn: inout Turn<Self>) throws {
        let message =
            switch end {
            case .done(let bytes): bytes
            case .failed(let text): try encodeStored(order.job.message(for: .failed(JobFailure(text))))
            case .cancelled: try encodeStored(order.job.message(for: .cancelled))
            case .crashed: try encodeStored(order.job.message(for: .crashed))
            }
        try turn.add(.send(ActorKey(kind: order.starterKind, key: order.starterKey), message))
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
