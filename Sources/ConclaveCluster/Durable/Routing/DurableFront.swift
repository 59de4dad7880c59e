import Conclave
import ConclaveRemote

/// The actor behind the reference that `host` returns. Encodes each message and passes it to the router.
///
/// While the router is full, this actor is paused, and its own mailbox fills.
struct DurableFront<Request: Codable & Sendable>: Behavior {
    typealias Message = KeyedMessage<String, Request>

    let kind: ClusterName
    let parts: ClusterParts
    let router: ActorRef<DurableRouter.Message>
    let room: RouterRoom
    let directory: DurableDirectory

    func started(_ context: borrowing Context<Message>) { context.runAfterReadyActors() }

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        message.open { key, message, requestID in
            guard let call = encode(message, for: key, requestID: requestID) else { return }
            guard room.take(call.letter.weight, for: ActorHandle(context.myself)) else {
                return call.finish(.failed(.stopped), parts)
            }
            router.send(.send(call))
        } keys: { reply in
            context.run { [directory, kind] in
                // Not in `then`, which waits while this actor is paused.
                do { reply(try await directory.keys(of: kind.text, timeout: reply.remainingTime)) } catch {
                    // Only the end of this actor cancels the work.
                    reply(throwing: error is CancellationError ? ClusterError.stopped : error)
                }
            } then: { _ in
                .nothing
            }
        }
    }

    private func encode(_ message: Request, for key: String, requestID: String?) -> Call? {
        let collector = ReplyCollector()
        do {
            let bytes = try encodeDurable(message, limit: parts.durable.messageLimitBytes, context: collector)
            let letter = try Letter(
                for: ActorKey(kind: kind, key: ClusterName(key, as: "a key")),
                requestID: requestID.map { try ClusterName($0, as: "a request id") },
                message: bytes,
                from: parts.own,
                number: room.nextNumber()
            )
            return Call(letter: letter, replies: collector.replies, type: Request.self)
        } catch {
            for reply in collector.replies { reply.fail(error) }
            failReplies(in: message, with: error)
            parts.noteDeadLetter(for: kind.text, of: Request.self, error)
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
