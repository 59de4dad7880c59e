import Conclave
import ConclaveCoding
import ConclaveRemote

/// The actor behind the reference that `host` returns. Encodes each message and passes it to the router.
///
/// While the router is full, this actor waits, and its own mailbox fills.
struct DurableFront<Actor: DurableBehavior>: AsyncBehavior {
    typealias Message = KeyedMessage<String, Actor.Message>

    let kind: ClusterName
    let parts: ClusterParts
    let router: ActorRef<DurableRouter.Message>
    let directory: DurableDirectory
    /// The weight that may be sent without asking the router.
    var credit = 0

    func started(_ context: borrowing Context<Message>) async { context.runAfterReadyActors() }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async {
        let content = message.takeContent()
        if case .keys(let reply) = content {
            do { reply(try await directory.keys(of: Actor.kind, timeout: reply.remainingTime)) } catch {
                reply(throwing: error)
            }
        }
        guard let call = encode(content) else { return }
        if credit <= 0 { credit = (try? await router.ask(timeout: .seconds(86_400 * 365)) { .credit($0) }) ?? 0 }
        guard credit > 0 else { return call.finish(.failed(.stopped), parts) }
        credit -= call.letter.weight
        router.send(.send(call))
    }

    private func encode(_ content: Message.Content) -> Call? {
        guard case .message(let key, let message, let requestID) = content else { return nil }
        let collector = ReplyCollector()
        do {
            let bytes = try encodeDurable(message, limit: parts.durable.messageLimitBytes, context: collector)
            let letter = try Letter(
                actor: ActorKey(kind: kind, key: ClusterName(key, as: "a key")),
                requestID: requestID.map { try ClusterName($0, as: "a request id") },
                message: bytes
            )
            return Call(letter: letter, replies: collector.replies, type: Actor.Message.self)
        } catch {
            for reply in collector.replies { reply.fail(error) }
            failReplies(in: message, with: error)
            parts.noteDeadLetter(for: Actor.kind, of: Actor.Message.self, error)
            return nil
        }
    }
}

/// Fails the replies that the encoder has not reached, near the top of `message`. Any others fail as unanswered.
private func failReplies(in message: Any, with error: any Error) {
    var (values, budget) = ([message][...], 1000)
    while budget > 0, let value = values.popFirst() {
        budget -= 1
        if let reply = value as? any FailingReply {
            reply.failIfAwaited(error)
        } else {
            values += Mirror(reflecting: value).children.prefix(32).map(\.value)
        }
    }
}

private protocol FailingReply { func failIfAwaited(_ error: any Error) }

extension Reply: FailingReply {
    fileprivate func failIfAwaited(_ error: any Error) { if isAwaited { self(throwing: error) } }
}

/// A letter, and the replies that wait for its verdict.
struct Call: Sendable {
    var letter: Letter
    let replies: [any CallerReply]
    let type: Any.Type

    var isAbandoned: Bool { !replies.isEmpty && !replies.contains { $0.isAwaited } }

    func finish(_ verdict: Verdict, _ parts: ClusterParts) {
        let error: any Error
        switch verdict {
        case .done(let answers):
            for (index, reply) in replies.enumerated() {
                switch index < answers.count ? answers[index] : .none {
                case .value(let bytes): reply.succeed(bytes)
                case .thrown(let error): reply.fail(error)
                case .none: reply.fail(AskError.unanswered)
                }
            }
            return
        case .thrown(let thrown): error = thrown
        case .failed(let failure): error = failure
        case .moved: preconditionFailure("a letter that was refused must be sent again")
        }
        for reply in replies { reply.fail(error) }
        if replies.isEmpty { parts.noteDeadLetter(for: letter.actor.description, of: type, error) }
    }
}

/// A caller's `Reply`, whatever its value.
protocol CallerReply: Sendable {
    var isAwaited: Bool { get }
    func succeed(_ bytes: [UInt8])
    func fail(_ error: any Error)
}

private struct TypedReply<Value: Decodable>: CallerReply {
    /// SAFETY: the value was just decoded, so nothing else refers to it.
    private struct Decoded: @unchecked Sendable { let value: Value }

    let reply: Reply<Value>

    var isAwaited: Bool { reply.isAwaited }

    func succeed(_ bytes: [UInt8]) {
        do {
            let decoded = try bytes.withUnsafeBytes {
                Decoded(value: try WireFormat.decode(Value.self, from: $0, context: nil))
            }
            reply(decoded.value)
        } catch {
            fail(ClusterError(.alreadyDone, "the request was done, but this build cannot read its answer: \(error)"))
        }
    }

    func fail(_ error: any Error) { reply(throwing: error) }
}

private final class ReplyCollector: ReplyWriter {
    var replies: [any CallerReply] = []

    func index<Value: Codable>(of reply: Reply<Value>) throws -> Int {
        guard replies.count < Verdict.replyLimit else {
            throw ClusterError(.limit, "it holds more than \(Verdict.replyLimit) replies")
        }
        replies.append(TypedReply(reply: reply))
        return replies.count - 1
    }
}
