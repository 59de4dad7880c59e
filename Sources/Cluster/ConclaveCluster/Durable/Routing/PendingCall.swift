import Conclave
import ConclaveClusterState
import ConclaveCoding
import ConclaveRemote

/// A call at its router, with the replies that wait for its outcome.
struct PendingCall: Sendable {
    enum Sender {
        /// `send` or an ask. The budget may refuse the call.
        case unconfirmed
        case sendWhenRoom, offer
    }

    /// What the call holds for its sender.
    enum Claim {
        case unconfirmed
        /// The caller waits for the ticket. Nil once that is accepted.
        case sendWhenRoom(CapacityTicket?)
        case offer(reservation: any AnyObject & Sendable)
    }

    var call: Call
    var replies: [any CallerReply]
    let type: Any.Type
    let share: CallBudget.Share
    /// The actor that has received the message. Nil for an operator's.
    var front: ObjectIdentifier?
    var claim = Claim.unconfirmed
    var isInFlight = false
    /// Its key has a route of its own: see `RouteID`.
    var hasKeyRoute = false
    /// Negative until the budget has accepted the call.
    var slot: CallBudget.Slot = -1

    var sender: Sender {
        switch claim {
        case .unconfirmed: .unconfirmed
        case .sendWhenRoom: .sendWhenRoom
        case .offer: .offer
        }
    }

    var charge: CallBudget.Charge { .init(call: call, share: share, sender: sender, isAsk: !replies.isEmpty) }
    var route: RouteID { RouteID(shard: call.actor.shard, key: hasKeyRoute ? call.actor.key : nil) }
    var keyRoute: RouteID { RouteID(shard: call.actor.shard, key: call.actor.key) }

    /// Whether a caller waits for its answer, and has no promise that it gets a turn.
    var isAwaitedAsk: Bool { sender == .unconfirmed && replies.contains { $0.isAwaited } }

    /// Whether the caller has stopped waiting. After a pause of the process, its timer may not have fired yet.
    func isAbandoned(at now: Nanoseconds) -> Bool {
        now >= call.expiresAt || !replies.isEmpty && !replies.contains { $0.isAwaited }
    }

    func finish(_ outcome: CallOutcome, _ local: LocalServer, _ registry: KindRegistry) {
        if let observer = registry.options.hooks?.observer {
            let failure: ClusterError? = if case .failed(let failure) = outcome { failure } else { nil }
            observer.callEnds(key: call.actor.key.text, isAsk: !replies.isEmpty, failure: failure)
        }
        defer { settleTicket(after: outcome) }
        let error: any Error
        switch outcome {
        case .done(let answers):
            for index in replies.indices {
                let reply = replies[index]
                switch index < answers.count ? answers[index] : .none {
                case .value(let bytes): reply.succeed(bytes)
                case .thrown(let error): reply.fail(unpack(error, registry))
                case .none: reply.fail(AskError.unanswered)
                }
            }
            return
        case .thrown(let thrown): error = unpack(thrown, registry)
        case .failed(let failure) where failure.reason == .timeout && !replies.isEmpty:
            for reply in replies where reply.isAwaited { reply.fail(TooLate(in: front)) }
            return
        case .failed(let failure): error = failure
        case .moved: preconditionFailure("a call that was refused must be sent again")
        }
        for reply in replies { reply.fail(error) }
        guard replies.isEmpty else { return }
        let isCast = type is any AnyDurableAgentCall.Type
        local.recordDeadLetter(for: call.actor.description, of: type, error, isReported: isCast)
        if isCast {
            registry.failedCasts.log(key: call.actor.key.text, of: call.actor.kind, error)
        }
    }

    /// A turn that fails has still received its message. A request whose ask has ended is dropped on purpose.
    private func settleTicket(after outcome: CallOutcome) {
        guard case .sendWhenRoom(let ticket?) = claim else { return }
        guard case .failed(let failure) = outcome else { return ticket.accept() }
        switch failure.reason {
        case .stopped: ticket.fail(SendError.ended(.shutdown))
        case .outcomeUnknown: ticket.fail(failure)
        default: ticket.accept()
        }
    }

    /// An operator's tools know no kind's errors. A `RemoteError` tells them that the handler has refused.
    private func unpack(_ error: RemoteError, _ registry: KindRegistry) -> any Error {
        (type == OperatorFront.Message.self ? registry.errors : registry.errors(of: call.actor.kind)).unpack(error)
    }
}

/// A caller's `Reply`, whatever its value.
protocol CallerReply: Sendable {
    var isAwaited: Bool { get }
    /// See `Reply.times`.
    var times: (remaining: Duration, timeout: Duration) { get }
    func succeed(_ bytes: [UInt8])
    func fail(_ error: any Error)
}

private struct TypedReply<Value: Decodable>: CallerReply {
    /// SAFETY: the value was just decoded, so nothing else refers to it.
    private struct Decoded: @unchecked Sendable { let value: Value }

    let reply: Reply<Value>

    var isAwaited: Bool { reply.isAwaited }
    var times: (remaining: Duration, timeout: Duration) { reply.times }

    func succeed(_ bytes: [UInt8]) {
        // SAFETY: the cast is to the type that `reply` has.
        if Value.self == Done.self, bytes == Done.encoded { return unsafeBitCast(reply, to: Reply<Done>.self)(Done()) }
        do {
            let decoded = try bytes.withUnsafeBytes {
                Decoded(value: try WireFormat.decode(Value.self, from: $0, context: nil))
            }
            reply(decoded.value)
        } catch {
            fail(ClusterError(.answerLost, "the request was handled, but this build cannot read its answer: \(error)"))
        }
    }

    func fail(_ error: any Error) { reply(throwing: error) }
}

final class ReplyCollector: ReplyWriter {
    // SAFETY: no access spans a call of a user's code.
    @exclusivity(unchecked) var replies: [any CallerReply] = []

    func index<Value: Codable>(of reply: Reply<Value>) throws -> Int {
        guard replies.count < DurableLimit.replies else {
            throw ClusterError(.limit, "it holds more than \(DurableLimit.replies) replies")
        }
        replies.append(TypedReply(reply: reply))
        return replies.count - 1
    }
}

/// Marks the messages whose dead letters are logged, because a cast has no caller to take the error.
protocol AnyDurableAgentCall {
    var isCast: Bool { get }
}
