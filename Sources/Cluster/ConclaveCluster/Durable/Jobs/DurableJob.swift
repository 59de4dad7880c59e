import ConclaveFaultSites

/// Asynchronous work for the outside world that a durable actor starts, such as charging a card.
///
///     struct Charge: DurableJob {
///         static let kind = "charge"
///         let cents: Int
///         func message(for outcome: JobOutcome<String>) -> Order.Message { .charged(outcome) }
///     }
///
/// The value holds only the job's arguments. ``Turn/start(_:)`` stores it, and
/// ``ActorCluster/run(_:limit:timeout:attempts:backoff:_:)`` supplies the work. See <doc:OutsideWorld>.
public protocol DurableJob: Codable, Sendable {
    /// What the work returns.
    associatedtype Value: Sendable
    /// The messages of the actors that start this job.
    associatedtype Message: Codable & Sendable

    /// The name under which these jobs are stored: 1 to 242 bytes. Never change it.
    static var kind: String { get }

    /// Makes the message that the job's starter gets. It may be called more than once.
    func message(for outcome: JobOutcome<Value>) -> Message
}

/// How a job has ended. Only `done` proves what has happened outside: in the other cases, an attempt may have had its
/// effect.
public enum JobOutcome<Value: Sendable>: Sendable {
    /// An attempt has returned this value.
    case done(Value)
    /// An attempt has thrown ``JobFailure``, or the last allowed attempt has failed. It has the text of that error.
    case failed(JobFailure)
    /// The job was cancelled, and no attempt has reported a value.
    case cancelled
    /// The work has trapped, or three processes have ended while they ran it.
    case crashed
}

extension JobOutcome: Encodable where Value: Encodable {}
extension JobOutcome: Decodable where Value: Decodable {}
extension JobOutcome: Equatable where Value: Equatable {}

/// Identifies one job. Keep it in the actor's state to cancel the job later.
public struct JobID: Codable, Hashable, Sendable {
    /// The idempotency key of all attempts: at most 33 ASCII characters, and different for each job.
    public let key: String
    let kind: String
}

/// One run of a job's work.
public struct JobAttempt: Sendable {
    /// The job's idempotency key. Pass it to the outside service, so that a repeated attempt has no second effect.
    public let key: String
    /// Counts the job's attempts from 1. An attempt that loses its server before it begins counts too.
    public let number: Int

    /// Makes an attempt, for a test that calls the work itself.
    public init(key: String, number: Int) {
        self.key = key
        self.number = number
    }
}

/// An error that ends a job without another attempt.
public struct JobFailure: Error, Codable, Hashable, Sendable, CustomStringConvertible {
    /// What has failed. In an outcome, it is shortened to 1,000 bytes.
    public let description: String

    /// Makes an error with this text.
    public init(_ description: String) { self.description = description }
}

extension Turn {
    /// Starts a job once this turn is committed. Exactly one outcome comes back to this actor as a message.
    ///
    /// The job waits until a server calls `ActorCluster.run` for its type. Jobs have no order. If this actor deletes
    /// itself, its jobs continue, and their outcomes reach the value of `init()`.
    ///
    /// - Throws: `ClusterError`, with `limit` if the job exceeds 240 KiB.
    @discardableResult
    public mutating func start<Job: DurableJob>(_ job: Job) throws -> JobID where Job.Message == Actor.Message {
        let parts = cluster.parts
        let id = JobID(key: parts.nextJobKey(), kind: Job.kind)
        let trace = parts.durable.instrument?.boundedTrace
        let order = JobOrder(job: job, starterKind: Actor.kind, starterKey: key, trace: trace)
        let bytes = try encodeStored(JobActor<Job>.Message.start(order), as: "a job", limit: parts.jobLimitBytes)
        try add(.send(id.actor, bytes))
        if PlantedBug.earlyJob.fires { cluster.startBeforeCommit(job, id) }
        return id
    }

    /// Asks a job to end, once this turn is committed. Does nothing if the job already has its outcome.
    ///
    /// A running attempt is cancelled. If it still returns a value, the outcome is `done`, and otherwise `cancelled`.
    public mutating func cancel(_ job: JobID) throws {
        try add(.send(job.actor, encodeDurable(UntypedJobMessage.cancel)))
    }
}

extension JobID {
    fileprivate var actor: ActorKey {
        get throws { try ActorKey(kind: ClusterName(ofJob: kind), key: ClusterName(key, as: "a job's key")) }
    }
}

/// Has the encoding of the same case of `JobActor.Message`, whatever the job's type.
private enum UntypedJobMessage: Encodable { case cancel }
