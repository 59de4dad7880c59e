/// An actor that records its messages, so that a test can wait for them.
///
/// ```swift
/// let probe = try Probe<Alarm.Message>(in: system)
/// sensor.send(.watch(probe.ref))
/// guard case .tooHot(let degrees) = try await probe.next() else { … }
/// ```
///
/// It waits on its system's clock, so it works in a simulation, too.
public struct Probe<Message>: Sendable {
    /// Give this to the actors under test.
    public let ref: ActorRef<Message>
    private let record: ActorRef<ProbeRecord<Message>.Message>

    /// Starts a probe.
    /// - Throws: `SpawnError`.
    public init(_ name: String? = nil, in system: ActorSystem) throws {
        let record = try system.spawn { ProbeRecord<Message>() }
        self.record = record
        ref = try system.spawn(name) { ProbeInput(record: record) }
    }

    /// Returns the first message not yet taken, and waits for one if necessary.
    /// - Throws: `ProbeError.noMessage` after `time`, or `CancellationError`.
    nonisolated(nonsending) public func next(within time: Duration = .seconds(5)) async throws -> sending Message {
        do {
            return try await record.ask(timeout: time) { .next($0) }.value
        } catch AskError.timeout {
            throw ProbeError.noMessage(within: time)
        }
    }

    /// Waits for `time`, and expects that no message is left or arrives. Takes no message.
    /// - Throws: `ProbeError.message` at once if there is one, or `CancellationError`.
    nonisolated(nonsending) public func expectNothing(for time: Duration) async throws {
        do {
            throw ProbeError.message(try await record.ask(timeout: time) { .first($0) })
        } catch AskError.timeout {}
    }
}

/// What a probe did not expect.
public enum ProbeError: Error, Hashable {
    /// No message came in this time.
    case noMessage(within: Duration)
    /// This message came.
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

private struct ProbeInput<Received>: Behavior {
    let record: ActorRef<ProbeRecord<Received>.Message>

    mutating func receive(_ message: consuming Received, _ context: borrowing Context<Received>) {
        record.send(.received(Transferred(message)))
    }
}

private struct ProbeRecord<Received>: Behavior {
    enum Message: Sendable {
        case received(Transferred<Received>)
        case next(Reply<Transferred<Received>>)
        /// Replies with a description of the first message.
        case first(Reply<String>)
    }
    private var messages: Ring<Transferred<Received>> = Ring()
    private var takers: Ring<Reply<Transferred<Received>>> = Ring()
    private var observers: [Reply<String>] = []

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .received(let received): messages.append(received)
        case .next(let reply): takers.append(reply)
        case .first(let reply): observers.append(reply)
        }
        while let first = messages.first {
            for reply in observers { reply("\(first.value)") }
            observers = []
            guard let reply = takers.popFirst() else { return }
            if reply.isAwaited {
                _ = messages.popFirst()
                reply(first)
            }
        }
    }
}
