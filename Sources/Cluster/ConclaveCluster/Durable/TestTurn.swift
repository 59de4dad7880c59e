public import Conclave
import ConclaveClusterState
import ConclaveCoding
import Synchronization

#if canImport(FoundationEssentials)
    public import FoundationEssentials
#else
    public import Foundation
#endif

/// Runs a durable actor's handler once, as a function, and keeps what it did. It needs no cluster and no `await`.
///
/// ```swift
/// let held = try TestTurn(Seat(), key: "a1", at: now) { .hold(guest: "ann", $0) }
/// #expect(held.state.guest == "ann")
/// #expect(try held.reply == Done())
/// ```
///
/// Nothing is sent, scheduled or started. `Value` is the type of the reply, or `Never` for a message without one.
/// The incoming message is not encoded, so this tests neither its `Codable` conformance nor its size.
/// See <doc:ModelsAndTests>.
public struct TestTurn<Actor: DurableBehavior, Value: Codable> {
    /// A timer that the turn has started.
    ///
    /// ```swift
    /// let timer = try #require(held.timers["hold"])
    /// let expired = try TestTurn(held.state, key: "a1", at: timer.due, message: timer.message)
    /// ```
    public struct Timer {
        /// When it fires first, if the commit takes no time.
        public let due: Date
        /// Nil unless it repeats.
        public let interval: Duration?
        /// What the actor then gets.
        public let message: Actor.Message
    }

    /// The state for the next turn, encoded and decoded again. After a deletion, it is the value of `init()`.
    public let state: Actor
    /// Whether the turn has deleted the actor, and with it all timers.
    public let isDeleted: Bool
    /// Whether the turn's deletion also cancels the actor's jobs. See ``Turn/delete(keepingJobs:)``.
    public let cancelsJobs: Bool
    /// The timers that the turn has started and not ended, by name.
    public private(set) var timers: [String: Timer] = [:]
    /// The names of the timers that the turn has cancelled and not started again.
    public private(set) var cancelledTimers: Set<String> = []
    /// What the turn has passed to ``Turn/log(_:level:)``.
    public let log: [String]

    private let steps: [CommitStep]
    private let notices: [KeptNotice]
    private var answer: Result<Value?, any Error> = .success(nil)

    /// Gives an actor with this state a message that has no reply. `key` and `now` are those of the ``Turn``.
    ///
    /// - Throws: the handler's own error, or `ClusterError` if the turn's results cannot be stored.
    public init(_ state: Actor, key: String, at now: Date, message: Actor.Message) throws where Value == Never {
        try self.init(running: message, on: state, key: key, at: now)
    }

    /// Asks an actor with this state. `key` and `now` are those of the ``Turn``, and `request` makes the message.
    ///
    /// - Throws: the handler's own error, or `ClusterError` if the turn's results cannot be stored.
    public init(_ state: Actor, key: String, at now: Date, asking request: (Reply<Value>) -> Actor.Message) throws {
        let kept = KeptReply(in: try ActorHandle(rootOf: TestTurnResources.system))
        let turn = Result { try Self(running: request(Reply(kept)), on: state, key: key, at: now) }
        let answer = Result { try kept.take(Value.self) }
        self = try turn.get()
        self.answer = answer
        if case .success(let value?) = answer { _ = try encodeDurable(value, as: "a durable actor's answer") }
    }

    /// The handler's reply, or nil if it gave none. Throws the error that the handler passed to `reply(throwing:)`.
    public var reply: Value? {
        get throws { try answer.get() }
    }

    /// The messages for the durable actors of one kind, in order.
    ///
    /// ```swift
    /// let sends = try placed.sends(to: Stock.self)
    /// #expect(sends.map(\.key) == ["lamp"])
    /// ```
    public func sends<Other: DurableBehavior>(to type: Other.Type) throws -> [(key: String, message: Other.Message)] {
        let kind = try ClusterName(Other.kind, as: "a kind")
        return try steps.compactMap {
            guard case .send(let receiver, let bytes) = $0, receiver.kind == kind else { return nil }
            return (receiver.key.text, try Self.decode(Other.Message.self, bytes))
        }
    }

    /// The messages of one type for the actor with this name, in order.
    public func sends<Message>(toName name: String, of type: Message.Type) -> [Message] { sends(to: .name, name) }

    /// The messages of one type for this group, in order.
    public func sends<Message>(toGroup name: String, of type: Message.Type) -> [Message] { sends(to: .group, name) }

    /// The messages of one type for this singleton, in order.
    public func sends<Message>(toSingleton name: String, of type: Message.Type) -> [Message] {
        sends(to: .singleton, name)
    }

    /// The jobs of one type that the turn has started, in order.
    ///
    /// ```swift
    /// let charges = try reserved.jobs(of: Charge.self)
    /// #expect(charges.map(\.input.cents) == [500])
    /// ```
    public func jobs<Job: DurableJob>(of type: Job.Type) throws -> [(id: JobID, input: Job)] {
        try jobs(of: JobKind(type))
    }

    /// The jobs of one kind that the turn has started, in order.
    public func jobs<Input, Output, Message>(of kind: JobKind<Input, Output, Message>) throws
        -> [(id: JobID, input: Input)]
    {
        let name = try ClusterName(ofJob: kind.name)
        return try steps.compactMap {
            guard case .startJob(let job) = $0, job.id.kind == name else { return nil }
            return (JobID(key: job.id.key.text, kind: kind.name), try Self.decode(Input.self, job.bytes))
        }
    }

    /// Whether the turn has passed this job to ``Turn/cancel(_:)``. For a deletion, see ``cancelsJobs``.
    public func cancels(_ job: JobID) -> Bool { (try? steps.contains(.cancelJob(job.stored))) ?? false }

    private init(running message: Actor.Message, on state: Actor, key: String, at now: Date) throws {
        guard let time = now.microseconds else {
            throw ClusterError(.invalid, "a turn's date is a finite time before the year 38,000")
        }
        let actor = try ActorKey(kind: Actor.kind, key: key)
        let opened = try OpenedState<Actor>(nil, of: actor)
        opened.value = state
        var turn = Turn<Actor>(key: key, at: time, in: nil)
        let before = try? encodeDurable(state, limit: .max)
        if try !state.receiveReadOnly(message) {
            try opened.value.receive(message, &turn)
        } else if (try? encodeDurable(state, limit: .max)) != before {
            throw ClusterError(
                .invalid,
                "\(actor) encodes differently after receiveReadOnly. Handle that message in receive"
            )
        }
        self.state = try OpenedState<Actor>(turn.isDeleted ? nil : opened.save(), of: actor).value
        isDeleted = turn.isDeleted
        cancelsJobs = turn.cancelsJobs
        log = turn.lines.map { String(decoding: $0.text, as: UTF8.self) }
        steps = turn.steps
        notices = turn.keptNotices
        for step in steps { try followTimers(step, at: time) }
    }

    private mutating func followTimers(_ step: CommitStep, at time: Microseconds) throws {
        switch step {
        case .startTimer(let name, let delay, let interval, let bytes) where !isDeleted:
            cancelledTimers.remove(name.text)
            timers[name.text] = Timer(
                due: Date(microseconds: min(time + delay, DurableLimit.time)),
                interval: interval > 0 ? .microseconds(interval) : nil,
                message: try Self.decode(Actor.Message.self, bytes)
            )
        case .cancelTimer(let name):
            cancelledTimers.insert(name.text)
            timers[name.text] = nil
        default: break
        }
    }

    private func sends<Message>(to receiver: KeptNotice.Receiver, _ name: String) -> [Message] {
        notices.filter { $0.receiver == receiver && $0.name == name }.compactMap { $0.message as? Message }
    }

    private static func decode<Stored: Decodable>(_ type: Stored.Type, _ bytes: [UInt8]) throws -> Stored {
        try bytes.withUnsafeBytes { try WireFormat.decode(type, from: $0, context: nil) }
    }
}

/// A test turn's message for an actor that is not durable.
struct KeptNotice {
    enum Receiver { case name, group, singleton }

    let receiver: Receiver
    let name: String
    let message: any Sendable
}

/// What all test turns of a process share.
enum TestTurnResources {
    /// A reply needs a system. This one gets no actors, so it takes no thread.
    static let system = ActorSystem("test-turns", workers: 1, watchdog: nil, failureOutput: .none)
    /// Relaxed: the numbers need only be unique.
    private static let lastJob = Atomic(0)

    static func nextJobKey() -> String { "test-\(lastJob.add(1, ordering: .relaxed).newValue)" }
}
