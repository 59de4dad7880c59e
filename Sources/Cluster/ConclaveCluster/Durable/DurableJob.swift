/// Asynchronous work for the outside world that a durable actor starts, such as charging a card.
///
/// ```swift
/// struct Charge: DurableJob {
///     static let kind = "charge"
///     let order: String, cents: Int
///     func message(for outcome: JobOutcome<Done>) -> Order.Message { .charged(outcome) }
/// }
/// ```
///
/// The value holds only the job's arguments. ``Turn/start(_:)`` stores it, and
/// ``ActorCluster/run(_:limit:timeout:attempts:backoff:_:)`` supplies the work. ``JobKind`` is a shorter form.
/// See <doc:Jobs>.
public protocol DurableJob: Codable, Sendable {
    /// What the work returns.
    associatedtype Value: Sendable
    /// The messages of the actors that start this job.
    associatedtype Message: Codable & Sendable

    /// The name under which these jobs are stored: 1 to 242 bytes. Never change it.
    static var kind: String { get }

    /// Whether ``Turn/start(_:)`` also stores the message for `cancelled`; true by default.
    ///
    /// With that message, a cancellation needs no server that runs the job and can read it. Return false if
    /// ``message(for:)`` must not be called for an outcome that has not happened.
    static var preparesCancellation: Bool { get }

    /// Makes the message that the job's starter gets. It may be called more than once, and must have no effects.
    ///
    /// ```swift
    /// func message(for outcome: JobOutcome<Done>) -> Order.Message { .charged(outcome) }
    /// ```
    func message(for outcome: JobOutcome<Value>) -> Message
}

extension DurableJob {
    /// True.
    public static var preparesCancellation: Bool { true }
}

/// A kind of job that needs no type of its own.
///
/// ```swift
/// nonisolated let charge = JobKind("charge", input: Int.self, outcome: Invoice.Message.charged)
/// ```
///
/// ```swift
/// mutating func receive(_ message: Message, _ turn: inout Turn<Self>) throws {
///     switch message {
///     case .pay(let cents): try turn.start(charge, with: cents)
///     case .charged(let outcome): self.outcome = outcome
///     }
/// }
/// ```
///
/// ```swift
/// try cluster.run(charge) { cents, attempt in try await bank.charge(cents, idempotencyKey: attempt.key) }
/// ```
///
/// Only the input is stored. If it may need more fields later, make it a struct. A ``DurableJob`` is stored like an
/// input of its own type, so a kind can change from one form to the other.
public struct JobKind<Input: Codable & Sendable, Value: Sendable, Message: Codable & Sendable>: Sendable {
    /// The name under which these jobs are stored.
    public let name: String
    let preparesCancellation: Bool
    let message: @Sendable (Input, JobOutcome<Value>) -> Message

    /// Describes a kind of job.
    ///
    /// - Parameters:
    ///   - name: 1 to 242 bytes. Never change it.
    ///   - input: the type of a job's arguments.
    ///   - outcome: makes the message that a job's starter gets, as ``DurableJob/message(for:)`` does.
    public init(_ name: String, input: Input.Type, outcome: @escaping @Sendable (JobOutcome<Value>) -> Message) {
        self.name = name
        preparesCancellation = true
        message = { outcome($1) }
    }

    init(_ type: Input.Type) where Input: DurableJob, Input.Value == Value, Input.Message == Message {
        name = Input.kind
        preparesCancellation = Input.preparesCancellation
        message = { $0.message(for: $1) }
    }
}

/// How a job has ended. Only `done` proves what has happened outside: in the other cases, an attempt may have had its
/// effect.
///
/// ```swift
/// switch outcome {
/// case .done(let value): receipt = value
/// default: try turn.log("the card may or may not be charged: \(outcome)", level: .error)
/// }
/// ```
public enum JobOutcome<Value: Sendable>: Sendable {
    /// An attempt has returned this value.
    case done(Value)
    /// An attempt has thrown ``JobFailure``, or the last allowed attempt has failed. It has the text of that error.
    case failed(JobFailure)
    /// The job was cancelled, and no attempt has reported a value.
    case cancelled
    /// The work has trapped. With ``JobOptions/endsBlamedJobs``, also a job that is blamed for crashes.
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

/// An error that ends a job without another attempt.
///
/// ```swift
/// func ship(order: String, key: String) throws -> Done {
///     if order == "3" { throw JobFailure("no such address") }
///     return Done()
/// }
/// ```
public struct JobFailure: Error, Codable, Hashable, Sendable, CustomStringConvertible {
    /// What has failed. In an outcome, it is shortened to 1,000 bytes.
    public let description: String

    /// Makes an error with this text.
    public init(_ description: String) { self.description = description }
}

/// An error that names the delay before the job's next attempt, as HTTP's `Retry-After` does.
///
/// ```swift
/// try cluster.run(renewal, options: JobOptions(attempts: 3)) { month, attempt in
///     if month == 7 || month == 4 && attempt.number < 3 { throw JobRetry("declined", after: day * 3) }
///     return Done()
/// }
/// ```
///
/// The attempt counts as failed, so this error does not extend ``JobOptions/attempts``. It does not lengthen later
/// backoffs, and the next attempt may run on the same server.
public struct JobRetry: Error, Hashable, Sendable, CustomStringConvertible {
    /// What has failed.
    public let description: String
    /// Replaces the backoff for this attempt.
    public let delay: Duration

    /// Makes an error with this text. A delay below 10 ms counts as 10 ms, and one above 30 days as 30 days.
    public init(_ description: String, after delay: Duration) {
        self.description = description
        self.delay = min(max(delay, .milliseconds(10)), .seconds(30 * 86_400))
    }
}
