public import Conclave
import ConclaveClusterState
import ConclaveRemote

#if canImport(FoundationEssentials)
    public import FoundationEssentials
#else
    public import Foundation
#endif

/// What a durable actor does besides changing its value. Nothing takes effect until the turn is committed.
///
/// ```swift
/// mutating func receive(_ message: Message, _ turn: inout Turn<Self>) throws {
///     switch message {
///     case .credit(let amount): balance += amount
///     case .pay(let amount, let other, let reply):
///         guard amount > 0, amount <= balance else { return reply(false) }
///         balance -= amount
///         try turn.send(.credit(amount), to: Account.self, key: other)
///         reply(true)
///     case .balance(let reply): reply(balance)
///     }
/// }
/// ```
///
/// The methods throw `ClusterError` for an invalid name or message. One turn sends and schedules at most 4 MiB.
public struct Turn<Actor: DurableBehavior>: ~Copyable {
    /// This actor's key.
    public let key: String

    /// When this turn began, by the time of day that a majority agrees on. In a simulation, the time is virtual.
    ///
    /// In a timer's turn, it is not before the timer's due time. If the actor has moved to another server, it may be
    /// up to a second earlier than in the previous turn. If the time of day makes a step, this time follows it.
    public var now: Date { Date(microseconds: time) }

    let time: Microseconds
    /// Nil in a ``TestTurn``.
    let cluster: ActorCluster?
    private(set) var steps: [CommitStep] = []
    private(set) var notices: [Notice] = []
    /// Takes the place of `notices` without a cluster.
    private(set) var keptNotices: [KeptNotice] = []
    private(set) var lines: [TurnLine] = []
    private(set) var isDeleted = false
    private(set) var cancelsJobs = false
    /// The trace of the latest send or timer.
    private(set) var trace: [UInt8] = []
    private var sizeBytes = 0

    init(key: String, at time: Microseconds, in cluster: ActorCluster?) {
        self.key = key
        self.time = time
        self.cluster = cluster
    }

    /// Sends a message to a durable actor. It takes effect exactly once, after this actor's earlier sends to that one.
    ///
    /// ```swift
    /// balance -= amount
    /// try turn.send(.credit(amount), to: Account.self, key: other)
    /// ```
    ///
    /// If the receiver's inbox is full, the whole turn waits and runs again. The message waits until a server hosts the
    /// receiver. A receiver that cannot take its mail holds up no sender: only the cluster's memory limits its inbox.
    ///
    /// In three other cases, the wait for capacity would never end. The inbox then takes up to twice its limit, and
    /// beyond that the turn fails with `limit`:
    ///
    /// - Actors with full inboxes wait for each other in a cycle.
    /// - An actor sends to itself while it handles a send or a timer.
    /// - The inbox holds only timers.
    ///
    /// - Parameters:
    ///   - message: is stored until its turn, so it can hold no `Reply` and no `ActorRef`.
    ///   - type: the receiver's type.
    ///   - key: the receiver's key, 1 to 255 bytes.
    /// - Throws: `ClusterError` for an invalid key, or if the message cannot be stored or exceeds a limit.
    public mutating func send<Other: DurableBehavior>(_ message: Other.Message, to type: Other.Type, key: String) throws
    {
        try addTraced(.send(ActorKey(kind: Other.kind, key: key), encodeStored(message)))
    }

    /// Sends a message to the actor that is registered under this name, at most once.
    ///
    /// ```swift
    /// try turn.send("order \(turn.key) is paid", toName: "dashboard")
    /// ```
    ///
    /// - Throws: `ClusterError` for an invalid name, or if the message cannot be encoded or exceeds a limit.
    public mutating func send<Message: Codable & Sendable>(_ message: Message, toName name: String) throws {
        try notify(.name, name, message) { cluster, releasedAt, lookups in
            try await lookups.find(name, of: Message.self, since: releasedAt, in: cluster).send(message)
        }
    }

    /// Sends a message to each member of a group, at most once. Open the group on each host before you use it.
    ///
    /// ```swift
    /// try turn.send("order \(turn.key) is paid", toGroup: "dashboards")
    /// ```
    ///
    /// - Throws: `ClusterError` for an invalid name, or if the message cannot be encoded or exceeds a limit.
    public mutating func send<Message: Codable & Sendable>(_ message: Message, toGroup name: String) throws {
        try notify(.group, name, message) { cluster, _, _ in
            try cluster.group(name, of: Message.self).broadcast(message)
        }
    }

    /// Sends a message to a singleton, at most once.
    ///
    /// ```swift
    /// try turn.send(cents, toSingleton: "billing")
    /// ```
    ///
    /// - Throws: `ClusterError` for an invalid name, or if the message cannot be encoded or exceeds a limit.
    public mutating func send<Message: Codable & Sendable>(_ message: Message, toSingleton name: String) throws {
        try notify(.singleton, name, message) { cluster, _, _ in
            try cluster.singleton(name, of: Message.self).send(message)
        }
    }

    /// Sends this actor a message once, `delay` after the commit. Replaces the timer with this name.
    ///
    /// ```swift
    /// try turn.startTimer("idle", after: .seconds(1800), send: .expire)
    /// ```
    ///
    /// A step of the time of day does not change the delay.
    ///
    /// - Throws: `ClusterError` for an invalid name, or if the message cannot be stored or exceeds a limit.
    public mutating func startTimer(_ name: String, after delay: Duration, send message: Actor.Message) throws {
        try addTraced(.startTimer(timerName(name), delay: delay.microseconds, interval: 0, encodeStored(message)))
    }

    /// Sends this actor a message once, at a time of day. Replaces the timer with this name.
    ///
    /// ```swift
    /// let day = (turn.now.timeIntervalSince1970 / 86_400).rounded(.down)
    /// try turn.startTimer("daily", at: Date(timeIntervalSince1970: (day + 1) * 86_400), send: .midnight)
    /// ```
    ///
    /// If that time has passed, the timer is due at the commit. The timer follows a step of the time of day.
    ///
    /// - Throws: `ClusterError` for an invalid name or date, or if the message cannot be stored or exceeds a limit.
    public mutating func startTimer(_ name: String, at date: Date, send message: Actor.Message) throws {
        guard let due = date.microseconds else {
            throw ClusterError(.invalid, "a timer's date is a finite time before the year 38,000")
        }
        let name = try timerName(name)
        let start = CommitStep.startTimer(name, delay: due - min(due, time), interval: 0, try encodeStored(message))
        let move = CommitStep.moveTimer(name, due: due)
        try reserve(start.sizeBytes + move.sizeBytes)
        try recordTrace()
        steps += [start, move]
    }

    /// Sends this actor a message after each `interval`, of at least 1 ms. Replaces the timer with this name.
    ///
    /// ```swift
    /// try turn.startTimer("reminder", every: .seconds(86_400), send: .remind)
    /// ```
    ///
    /// If several intervals pass while the actor cannot run, it gets one message for all of them. A step of the time of
    /// day does not change the rhythm.
    ///
    /// - Throws: `ClusterError` for an invalid name or interval, or if the message cannot be stored or exceeds a limit.
    public mutating func startTimer(_ name: String, every interval: Duration, send message: Actor.Message) throws {
        guard interval >= .milliseconds(1) else {
            throw ClusterError(.invalid, "a timer's interval is at least 1 ms, not \(interval)")
        }
        let time = interval.microseconds
        try addTraced(.startTimer(timerName(name), delay: time, interval: time, encodeStored(message)))
    }

    /// Cancels the timer with this name, if there is one. No later turn gets its message.
    ///
    /// ```swift
    /// try turn.cancelTimer("reminder")
    /// ```
    ///
    /// - Throws: `ClusterError` for an invalid name, or if the turn exceeds its 4 MiB.
    public mutating func cancelTimer(_ name: String) throws { try add(.cancelTimer(timerName(name))) }

    /// Removes this actor's state and timers at the end of the turn. The next message finds the value of `init()`.
    ///
    /// ```swift
    /// mutating func receive(_ message: Message, _ turn: inout Turn<Self>) throws {
    ///     switch message {
    ///     case .visit:
    ///         visits += 1
    ///         try turn.startTimer("idle", after: .seconds(1800), send: .expire)
    ///     case .expire: turn.delete()
    ///     }
    /// }
    /// ```
    ///
    /// It also cancels the jobs that earlier turns have started. Those of this turn still run. No outcome of either
    /// arrives, and the log names a job that has succeeded. With `keepingJobs`, all jobs continue and their outcomes
    /// arrive, also after a later deletion.
    public mutating func delete(keepingJobs: Bool = false) {
        isDeleted = true
        cancelsJobs = !keepingJobs
    }

    /// Writes a line to the owner's log once the turn is committed, with this actor's kind and key.
    ///
    /// ```swift
    /// try turn.log("the refund needs an operator: \(outcome)", level: .error)
    /// ```
    ///
    /// A run of the handler that does not count writes nothing. If the owner fails during the commit, the line may be
    /// lost. The text is escaped, and shortened to 1,000 bytes. `ActorSystem.onLog` receives the line.
    ///
    /// - Throws: `ClusterError` with `limit` if the turn exceeds its 4 MiB.
    public mutating func log(_ text: String, level: LogLine.Level = .info) throws {
        let line = TurnLine(level: level, text: text.shortened)
        try reserve(line.sizeBytes)
        lines.append(line)
    }

    private func timerName(_ name: String) throws -> ClusterName { try ClusterName(name, as: "a timer's name") }

    private mutating func addTraced(_ step: CommitStep) throws {
        try recordTrace()
        try add(step)
    }

    private mutating func recordTrace() throws {
        guard let instrument = cluster?.registry.options.instrument else { return }
        let current = instrument.boundedTrace ?? ""
        guard !current.utf8.elementsEqual(trace) else { return }
        try add(.trace(Array(current.utf8)))
        trace = Array(current.utf8)
    }

    mutating func add(_ step: CommitStep) throws {
        try reserve(step.sizeBytes)
        steps.append(step)
    }

    private mutating func notify<Message: Encodable & Sendable>(
        _ receiver: KeptNotice.Receiver,
        _ name: String,
        _ message: Message,
        _ deliver: @escaping @Sendable (ActorCluster, _ releasedAt: Nanoseconds, inout NameLookups) async throws -> Void
    ) throws {
        let bytes = try ClusterName(name).count + encodeDurable(message).count
        try reserve(bytes)
        guard let cluster else {
            return keptNotices.append(KeptNotice(receiver: receiver, name: name, message: message))
        }
        let delivery: Notice.Delivery = { try await deliver(cluster, $0, &$1) }
        notices.append(Notice(recipient: name, type: Message.self, sizeBytes: bytes, deliver: delivery))
    }

    private mutating func reserve(_ bytes: Int) throws {
        guard sizeBytes + bytes <= DurableLimit.turnBytes else {
            throw ClusterError(.limit, "one turn sends and schedules at most 4 MiB. Send the rest in a later turn")
        }
        sizeBytes += bytes
    }
}

/// A line for the log, which waits for its turn's commit.
struct TurnLine: Sendable {
    let level: LogLine.Level
    /// UTF-8, not escaped.
    let text: [UInt8]

    var sizeBytes: Int { 32 + text.count }
}
