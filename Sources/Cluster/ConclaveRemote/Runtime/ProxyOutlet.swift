import Conclave

/// What this server knows about an actor of a peer. All proxies of that actor share it.
final class Original: @unchecked Sendable {
    // SAFETY: the lock of the session guards the variables. Without a session they are constant.
    let address: RemoteAddress
    /// Set when the original or its session ends.
    @exclusivity(unchecked) var endReason: ExitReason?
    /// Waiting sends that are on their way or wait for the actor's mailbox. Invariant: at most `address.credits`.
    var creditsTaken = 0
    /// The senders that wait for a credit. Invariant: empty unless all are taken, so that no new sender passes them.
    var creditWaiters = WaitingLine()
    /// All its senders in the session's `BlockedSenders`, by their numbers.
    var waiters: [UInt64: WaitingSender] = [:]
    /// What this server holds of a mapped reference. See `Weight`.
    var weight: UInt64 = 0
    /// The weight is never returned, so the proxies last until the original ends.
    var isKept = false

    init(_ address: RemoteAddress, endReason: ExitReason? = nil) {
        self.address = address
        self.endReason = endReason
    }
}

/// Why a message did not leave this server.
enum Refusal: Error {
    case full
    case ended(ExitReason)
    case unsendable(RemoteError)
}

/// Encodes what is sent to one proxy, and passes it to the session.
final class ProxyOutlet: Outlet, @unchecked Sendable {
    // SAFETY: `type` is set once, under the session's lock, before there is a reference that could send.
    let original: Original
    /// Nil if the proxy had ended when it was made.
    let session: Session?
    /// Nil while the proxy is only the end of a link.
    private(set) var type: (any Encodable.Type)?

    init(_ original: Original, _ session: Session?) {
        self.original = original
        self.session = session
    }

    func bind<Message: Encodable>(_ proxy: ActorHandle, to type: Message.Type) {
        self.type = type
        proxy.bindProxy(to: type)
    }

    // MARK: Messages

    func send(_ message: UnsafeMutableRawPointer, to proxy: ActorHandle) {
        guard let (outgoing, session) = try? take(message, proxy) else { return }
        if let refusal = session.admit(outgoing, outgoing.isRequest ? .request : .message, to: original) {
            Self.refuse(refusal, proxy, outgoing.releaseReplies)
        }
    }

    func offer(_ message: UnsafeMutableRawPointer, to proxy: ActorHandle) -> Bool {
        do throws(Refusal) {
            let (outgoing, session) = try pack(message, proxy)
            if let refusal = session.admit(
                outgoing,
                original.address.offerWaits ? .waitingSend : .message,
                to: original
            ) {
                outgoing.releaseReplies()
                throw refusal
            }
            type?.destroy(at: message)
        } catch .full {
            proxy.recordProxyOverflow()
            return false
        } catch {
            Self.refuse(error, proxy) { type?.destroy(at: message) }
        }
        return true
    }

    func sendWhenRoom(_ message: UnsafeMutableRawPointer, note: SendNote?, to proxy: ActorHandle) throws
        -> CapacityWait?
    {
        let (outgoing, session) = try reuse(note, for: message) ?? take(message, proxy)
        let kind: MessageHeader.Kind = original.address.credits > 0 ? .waitingSend : .message
        guard let refusal = session.admit(outgoing, kind, to: original) else { return nil }
        guard case .full = refusal else { throw Self.refuse(refusal, proxy, isThrown: true, outgoing.releaseReplies) }
        proxy.recordProxyOverflow()
        let waiter = WaitingSender(outgoing, kind, to: original)
        session.add(waiter)
        return {
            switch await session.outcome(of: waiter) {
            case .sent: return
            case .waiting: throw CancellationError()
            case .ended(let reason): throw Self.refuse(.ended(reason), proxy, isThrown: true, outgoing.releaseReplies)
            }
        }
    }

    /// Encodes the message and destroys it, so that the encoded form has the last copies of its replies. On failure,
    /// makes the message a dead letter.
    private func take(_ message: UnsafeMutableRawPointer, _ proxy: ActorHandle) throws -> (OutgoingMessage, Session) {
        do {
            let packed = try pack(message, proxy)
            type?.destroy(at: message)
            return packed
        } catch {
            throw Self.refuse(error, proxy) { type?.destroy(at: message) }
        }
    }

    /// Like `take`, if `note` is the message's encoded form for this session. Otherwise changes nothing.
    private func reuse(_ note: SendNote?, for message: UnsafeMutableRawPointer) -> (OutgoingMessage, Session)? {
        guard let session, let outgoing = (note as? KeptEncoding)?.message(for: session) else { return nil }
        type?.destroy(at: message)
        return (outgoing, session)
    }

    private func pack(_ message: UnsafeMutableRawPointer, _ proxy: ActorHandle) throws(Refusal) -> (
        OutgoingMessage, Session
    ) {
        guard let session, let type else { throw .ended(original.endReason ?? .noConnection) }
        do { return (try type.pack(at: message, session, proxy), session) } catch { throw .unsendable(error) }
    }

    /// Makes a dead letter of the message that `destroy` destroys. Returns the error for a sender that can throw.
    @discardableResult
    private static func refuse(_ refusal: Refusal, _ proxy: ActorHandle, isThrown: Bool = false, _ destroy: () -> Void)
        -> any Error
    {
        func drop(_ reason: DeadLetter.Reason, failing asks: AskError) {
            let isAsk = asks.failAsks(droppedBy: destroy)
            proxy.recordDeadLetter(reason, isReported: isThrown || isAsk)
        }
        switch refusal {
        case .full:
            proxy.recordProxyOverflow()
            drop(.mailboxFull(.rejectNewest), failing: .mailboxFull)
            return AskError.mailboxFull
        case .ended(let reason):
            drop(.ended(reason), failing: .afterEnd(reason))
            return SendError.ended(reason)
        case .unsendable(let error):
            drop(.ended(.failed(error)), failing: .undeliverable(error))
            return error
        }
    }

    // MARK: Signals

    func stop(_ order: StopOrder) {
        // The original may stop only after its mail, so a stop must not overtake that mail here.
        session?.post(.stop(export: original.address.export, order), order == .kill ? .none : .after(.current))
    }

    func link(_ link: LinkHandle, from actor: ActorHandle) -> Bool {
        session?.link(link, from: actor, to: original.address.export) == true
    }

    func unlink(_ link: LinkHandle) { session?.endLink(link, .none) { .unlink($0) } }

    func exit(_ link: LinkHandle, of actor: ActorHandle, _ reason: ExitReason) {
        guard let session else { return }
        let reason = reason.mapError(session.pack)
        session.endLink(link, .after(actor)) { .exit(link: $0, reason) }
    }
}

// SAFETY: the caller of an outlet passes a value of the proxy's message type, which `bind` has made this type.
extension Encodable {
    fileprivate static func pack(at message: UnsafeMutableRawPointer, _ session: Session, _ proxy: ActorHandle)
        throws(RemoteError) -> OutgoingMessage
    {
        try OutgoingMessage(message.assumingMemoryBound(to: Self.self).pointee, for: session, to: proxy)
    }

    fileprivate static func destroy(at message: UnsafeMutableRawPointer) {
        message.assumingMemoryBound(to: Self.self).deinitialize(count: 1)
    }
}
