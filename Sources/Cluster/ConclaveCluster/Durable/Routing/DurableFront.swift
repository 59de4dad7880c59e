import Conclave
import ConclaveClusterState
import ConclaveRemote

/// The actor behind the reference that `host` returns. Passes each message to the router.
///
/// It encodes only the messages whose callers wait. `send` and `offer` do that on the caller's thread, so that a burst
/// passes here as fast as it is made. While the `CallBudget` is full, this actor is paused, and its own mailbox fills.
struct DurableFront<Actor: DurableBehavior>: Behavior, Sendable {
    typealias Message = KeyedMessage<String, Actor.Message>

    let kind: ClusterName
    let local: LocalServer
    let registry: KindRegistry
    let router: ActorRef<DurableRouter.Message>
    let admission: CallAdmission
    let directory: DurableDirectory
    let share: CallBudget.Share

    /// Runs inside `send`, on the caller's thread. Throws if the message has become a dead letter.
    func admit(_ message: inout Message) throws {
        try message.reserve { key, message in
            do { return try admission.acceptSend(message, for: key, of: kind, in: share) } catch {
                let isReported = refuse(message, for: key, error)
                if !isReported, (error as? ClusterError)?.reason == .invalid {
                    registry.failedCasts.logInvalidSend(key: key, of: kind, error)
                }
                throw error
            }
        }
    }

    func started(_ context: borrowing Context<Message>) { context.runAfterReadyActors() }

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        // It outlives the message, so that the message's replies are destroyed where their error is known.
        // `Any` avoids a lookup of metadata in each call.
        var refused: (message: Any, error: any Error)?
        (consume message).open { key, message, requestID, ticket in
            do {
                let reservation = ticket?.reservation
                let send = reservation.flatMap { $0 as? AcceptedSend }
                let offer = send == nil ? reservation.flatMap { $0 as? AcceptedOffer } : nil
                var pending = try makePendingCall(message, send?.message ?? offer?.message, for: key, requestID)
                if !pending.replies.isEmpty { pending.front = ActorHandle(context.myself).identity }
                if let offer {
                    pending.claim = .offer(reservation: offer.reservation)
                } else if let ticket, send == nil {
                    pending.claim = .sendWhenRoom(ticket)
                }
                admission.submit(pending, isReserved: send != nil, to: router, from: ActorHandle(context.myself))
                // Otherwise other senders could take its capacity before `submit`.
                withExtendedLifetime(send) {}
            } catch {
                refuse(message, for: key, error)
                ticket?.fail(error)
                refused = (message, error)
            }
        } keys: { reply in
            // A listing may wait for a majority.
            context.runUntilStop { [directory, kind] in
                do { reply(try await directory.keys(of: kind.text, timeout: reply.remainingTime)) } catch {
                    reply(throwing: error is CancellationError ? ClusterError.stopped : error)
                }
            }
        }
        guard let error = refused?.error else { return }
        // This reaches the replies behind a value whose `encode(to:)` throws.
        AskError.undeliverable(error).failAsks { refused = nil }
    }

    /// Returns whether an asker or the log has the error.
    @discardableResult
    private func refuse(_ message: Actor.Message, for key: String, _ error: any Error) -> Bool {
        let refuser = ReplyRefuser(error)
        _ = try? encodeDurable(message, limit: ReplyRefuser.limitBytes, context: refuser)
        registry.options.hooks?.observer?.callEnds(key: key, isAsk: false, failure: error)
        let isCast = (message as? any AnyDurableAgentCall)?.isCast == true
        let isReported = isCast || refuser.hasFoundReply
        local.recordDeadLetter(for: kind.text, of: Actor.Message.self, error, isReported: isReported)
        if isCast { registry.failedCasts.log(key: key, of: kind, error) }
        return isReported
    }

    private func makePendingCall(
        _ message: Actor.Message,
        _ accepted: EncodedMessage?,
        for key: String,
        _ id: RequestID?
    ) throws -> PendingCall {
        let encoded = try accepted ?? EncodedMessage(message, registry.options)
        let (expiresAt, remaining, timeout) = expiry(of: encoded.replies)
        let request = try id.map { id in
            let timeout = Nanoseconds(id.timeout)
            let waited = timeout - min(remaining, timeout)
            return try Call.Request(
                id: ClusterName(id.text, as: "a request id"),
                digest: MessageDigest(caseName: caseDigest(of: encoded.bytes), arguments: argumentDigest(of: message)),
                askedAt: local.now.signed - min(waited, Call.longestTime).signed
            )
        }
        let call = try Call(
            for: ActorKey(kind: kind, key: ClusterName(key, as: "a key")),
            request: request,
            message: encoded.bytes,
            expiresAt: expiresAt,
            timeout: timeout,
            from: local.own,
            number: admission.nextNumber(),
            trace: registry.options.instrument?.boundedTrace
        )
        return PendingCall(call: call, replies: encoded.replies, type: Actor.Message.self, share: share)
    }

    /// When the last of the asks times out, how long that is from now, and its whole timeout.
    private func expiry(of replies: [any CallerReply]) -> (at: Nanoseconds, remaining: Nanoseconds, Nanoseconds) {
        guard !replies.isEmpty else { return (.max, .max, 0) }
        var last = replies[0].times
        for reply in replies.dropFirst() { if case let times = reply.times, times > last { last = times } }
        let remaining = Nanoseconds(last.remaining)
        return (remaining < Call.longestTime ? local.now + remaining : .max, remaining, Nanoseconds(last.timeout))
    }
}

extension CapacityTicket {
    /// The result of `CallAdmission.accept` or `acceptSend`.
    fileprivate var reservation: AnyObject? { if case .offer(let reservation) = sender { reservation } else { nil } }
}

/// Fails the replies of a message that was refused. It encodes past references and the size limit to find them.
private final class ReplyRefuser: ReplyWriter, ReferenceSkipper {
    static let limitBytes = 64 << 20

    private(set) var hasFoundReply = false
    private let error: any Error

    init(_ error: any Error) { self.error = error }

    func index<Value: Codable>(of reply: Reply<Value>) -> Int {
        hasFoundReply = true
        if reply.isAwaited { reply(throwing: error) }
        return 0
    }
}
