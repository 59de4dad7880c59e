/// An actor that records its messages, so that a test can wait for them.
///
/// ```swift
/// let cash = try Probe<Int>(in: system)
/// let teller = try system.spawn { Teller(account: account, cash: cash.ref) }
/// teller.send(.pay(70))
/// teller.send(.pay(70))
/// teller.send(.pay(30))
/// #expect(try await cash.next() == 70)
/// #expect(try await cash.next() == 30)
/// ```
///
/// It waits on its system's clock, so it works in a simulation, too.
public struct Probe<Message>: Sendable {
    /// Give this to the actors under test.
    public let ref: ActorRef<Message>
    private let record: ProbeRecord<Message>

    /// Starts a probe. It keeps each message until `next` takes it.
    ///
    /// - Throws: `SpawnError`.
    public init(_ name: String? = nil, in system: ActorSystem) throws {
        let record = ProbeRecord<Message>()
        self.record = record
        ref = try system.spawn(name) { ProbeBehavior(record: record) }
    }

    /// Takes the oldest message, or waits for one. Finds each message that was sent before the call, however short
    /// `time` is. A call that throws takes no message.
    ///
    /// - Throws: `ProbeError.noMessage` after `time`, or `CancellationError`.
    public func next(within time: Duration = .seconds(5)) async throws -> sending Message {
        guard let message = try await first(within: time, takes: true) else { throw ProbeError.noMessage(within: time) }
        return message.value
    }

    /// Checks that no message is queued and none arrives within `time`. Does not consume messages.
    ///
    /// ```swift
    /// try await cash.expectNothing(for: .milliseconds(100))
    /// ```
    ///
    /// - Throws: `ProbeError.message` at once if there is one, or `CancellationError`.
    public func expectNothing(for time: Duration) async throws {
        if let message = try await first(within: time, takes: false) { throw ProbeError.message("\(message.value)") }
    }

    private func first(within time: Duration, takes: Bool) async throws -> Transferred<Message>? {
        let clock = ref.cell.system.clock
        let deadline = clock.now.advanced(by: time)
        while clock.now < deadline, !ref.cell.isKnownToHaveEnded {
            let sleeper = Sleeper()
            if let message = record.first(takes: takes, orWake: sleeper) { return message }
            try await clock.sleep(sleeper, until: deadline)
        }
        // A message that was sent in time may still be in the mailbox.
        let sleeper = Sleeper()
        ActorHandle(ref).keepBehindMail(MailMarker { sleeper.fire() })
        await sleeper.wait()
        try Task.checkCancellation()
        return record.first(takes: takes, orWake: nil)
    }
}

extension Probe: CustomReflectable {
    /// Shows the reference.
    public var customMirror: Mirror { Mirror(self, children: ["ref": ref]) }
}

/// A failed probe expectation.
public enum ProbeError: Error, Hashable {
    /// No message arrived before the timeout.
    case noMessage(within: Duration)
    /// An unexpected message arrived.
    case message(String)
}

extension ProbeError: CustomStringConvertible {
    /// A human-readable description.
    public var description: String {
        switch self {
        case .noMessage(let time): "the probe received no message within \(time)"
        case .message(let text): "the probe received an unexpected message: \(text)"
        }
    }
}

private struct ProbeBehavior<Message>: Behavior {
    let record: ProbeRecord<Message>

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        record.append(Transferred(message))
    }
}

/// The waiting task takes its message itself, so a timeout cannot lose one.
private final class ProbeRecord<Message>: Sendable {
    private struct State {
        var messages: Ring<Transferred<Message>> = Ring()
        var sleepers: [Sleeper] = []
    }
    private let state = Guarded(State())

    func append(_ message: Transferred<Message>) {
        let sleepers = state.withLock { state in
            state.messages.append(message)
            return exchange(&state.sleepers, with: [])
        }
        for sleeper in sleepers { sleeper.fire() }
    }

    /// Returns the oldest message. If none waits, the next message wakes `sleeper`.
    func first(takes: Bool, orWake sleeper: Sleeper?) -> Transferred<Message>? {
        state.withLock { state in
            if state.messages.isEmpty, let sleeper { state.sleepers.append(sleeper) }
            return takes ? state.messages.popFirst() : state.messages.first
        }
    }
}
