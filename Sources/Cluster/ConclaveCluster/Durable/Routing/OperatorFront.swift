import Conclave
import ConclaveClusterState

/// Passes operators' messages to the router, as `DurableFront` passes those of the program. They are encoded already.
struct OperatorFront: Behavior {
    /// What the handler did with each reply: its encoded value, or an error.
    typealias Answers = [Result<[UInt8], any Error>]

    struct Message: Sendable {
        let actor: ActorKey
        let requestID: ClusterName
        let message: PreparedMessage
        /// It has answers once the turn is committed, and otherwise an error.
        let reply: Reply<Answers>
    }

    /// The router ends a call's replies in their order.
    private final class Collector: Sendable {
        let answers = Guarded<Answers>([])
    }

    private struct Slot: CallerReply {
        let collector: Collector
        let reply: Reply<Answers>
        /// The last slot belongs to no reply of the message. So it is unanswered exactly if the turn is committed.
        let isLast: Bool

        var isAwaited: Bool { reply.isAwaited }
        var times: (remaining: Duration, timeout: Duration) { reply.times }

        func succeed(_ bytes: [UInt8]) { collector.answers.withLock { $0.append(.success(bytes)) } }

        func fail(_ error: any Error) {
            guard isLast else { return collector.answers.withLock { $0.append(.failure(error)) } }
            guard case AskError.unanswered = error else { return reply(throwing: error) }
            reply(collector.answers.withLock { $0 })
        }
    }

    let local: LocalServer
    let router: ActorRef<DurableRouter.Message>
    let admission: CallAdmission
    let share: CallBudget.Share

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        let message = consume message
        let remaining = Nanoseconds(message.reply.remainingTime)
        let call = Call(
            for: message.actor,
            request: .init(id: message.requestID, digest: message.message.digest, askedAt: local.now.signed),
            message: message.message.bytes,
            expiresAt: remaining < Call.longestTime ? local.now + remaining : .max,
            timeout: Nanoseconds(message.reply.times.timeout),
            from: local.own,
            number: admission.nextNumber()
        )
        let collector = Collector()
        let count = message.message.readers.count
        let slots = (0...count).map { Slot(collector: collector, reply: message.reply, isLast: $0 == count) }
        let pending = PendingCall(call: call, replies: slots, type: Message.self, share: share)
        admission.submit(pending, to: router, from: ActorHandle(context.myself))
    }
}

/// An operator's message, ready for the router.
struct PreparedMessage: Sendable {
    let bytes: [UInt8]
    let digest: MessageDigest
    let readers: [JSONReplies.Reader]
}
