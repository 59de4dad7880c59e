/// A message to `KeyedActors`.
public struct KeyedMessage<Key: Hashable & Sendable, ChildMessage> {
    @usableFromInline
    enum Request {
        case deliver(Key, ChildMessage, CapacityTicket? = nil, HandlerWait? = nil)
        /// Like `deliver`, for a topic or a group. The object is a `KeyRecord.Transit`.
        case event(Key, ChildMessage, any AnyObject & Sendable)
        /// Only for durable actors.
        case deliverOnce(Key, ChildMessage, RequestID)
        case childEvent(KeyedChildEvent, Key, KeyedChild)
        case checkIdle
        /// Actors that have declined to stop may be asked again.
        case reconsider
        case keys(Reply<[Key]>)
    }
    @usableFromInline let request: Request

    @inlinable init(request: Request) { self.request = request }

    /// Returns the request as the only copy, so that an ask fails as soon as its message is destroyed.
    @inlinable consuming func take() -> Request { request }

    /// A message to the actor with this key. For use in `Context.ask`.
    ///
    /// ```swift
    /// try await accounts.sendWhenRoom(.to("carol", .deposit(10)))
    /// ```
    @inlinable
    public static func to(_ key: Key, _ message: ChildMessage) -> Self { Self(request: .deliver(key, message)) }

    /// Replies with the keys of the running actors, in start order.
    public static func keys(_ reply: Reply<[Key]>) -> Self { Self(request: .keys(reply)) }
}

extension KeyedMessage {
    /// A message without effect.
    package static var nothing: Self { Self(request: .checkIdle) }

    @inlinable
    package static func to(_ key: Key, _ message: ChildMessage, requestID: String, timeout: Duration = .zero) -> Self {
        Self(request: .deliverOnce(key, message, RequestID(text: requestID, timeout: timeout)))
    }

    /// Makes the result of `reserve` the ticket of a message for a key, as `ActorRef.checkOffers` does.
    package mutating func reserve(_ reserve: (Key, ChildMessage) throws -> any AnyObject & Sendable) rethrows {
        guard case .deliver(let key, let child, nil, let wait) = request else { return }
        let ticket = CapacityTicket(.offer(reservation: try reserve(key, child)))
        self = Self(request: .deliver(key, child, ticket, wait))
    }

    /// Passes on what a caller has sent, for the durable actors that take the same messages.
    ///
    /// A caller of `sendWhenRoom` waits until the ticket is settled: see `ActorHandle.issueCapacityTickets`. The
    /// ticket of an offered message comes from `ActorRef.checkOffers`.
    package consuming func open(
        message: (Key, ChildMessage, RequestID?, CapacityTicket?) -> Void,
        keys: (Reply<[Key]>) -> Void
    ) {
        switch take() {
        case .deliver(let key, let child, let ticket, _): message(key, child, nil, ticket)
        case .event(let key, let child, _): message(key, child, nil, nil)
        case .deliverOnce(let key, let child, let id): message(key, child, id, nil)
        case .keys(let reply): keys(reply)
        case .childEvent, .checkIdle, .reconsider: break
        }
    }
}

/// The id of a request to a durable actor. A class, so that it does not enlarge other messages.
@usableFromInline
package final class RequestID: Sendable {
    package let text: String
    /// The ask's timeout. With the reply's remaining time, it tells when the ask began.
    package let timeout: Duration

    @usableFromInline
    init(text: String, timeout: Duration) {
        self.text = text
        self.timeout = timeout
    }
}

/// `KeyedActors` cannot keep the promise of a request id.
@usableFromInline
struct RequestIDUnsupported: Error, CustomStringConvertible {
    @usableFromInline init() {}

    @usableFromInline var description: String { "only durable actors take a request id. Ask without one" }
}

extension KeyedMessage: Sendable where ChildMessage: Sendable {}
extension KeyedMessage.Request: Sendable where ChildMessage: Sendable {}

extension KeyedMessage: ForwardedMessage {
    @usableFromInline var addressedKey: AnyHashable? {
        if case .deliver(let key, _, _, _) = request { key } else { nil }
    }

    @inlinable
    static func attach(ticket: CapacityTicket?, wait: HandlerWait?, to message: UnsafeMutableRawPointer) {
        let message = message.assumingMemoryBound(to: Self.self)
        guard case .deliver(let key, let forwarded, let replaced, _) = message.pointee.request else {
            ticket?.accept()
            return
        }
        replaced?.accept()
        message.pointee = Self(request: .deliver(key, forwarded, ticket, wait))
    }
}

extension ActorRef {
    /// Sends a message to the actor with this key, and starts the actor if necessary. Returns at once.
    ///
    /// ```swift
    /// accounts.send(.deposit(10), to: "carol")
    /// ```
    @inlinable
    public func send<Key, ChildMessage>(_ message: consuming sending ChildMessage, to key: Key)
    where Message == KeyedMessage<Key, ChildMessage> {
        send(KeyedMessage(request: .deliver(key, message)))
    }

    /// Asks the actor with this key, and starts the actor if necessary.
    ///
    /// ```swift
    /// print(try await accounts.ask("carol") { .balance($0) })  // 10
    /// ```
    ///
    /// The other parameters and the errors are those of `ask`. If the actor fails to start, the error says why.
    @inlinable
    nonisolated(nonsending) public func ask<Key, ChildMessage, Value>(
        _ key: Key,
        timeout: Duration = .seconds(5),
        _ request: (Reply<Value>) -> sending ChildMessage
    ) async throws -> sending Value where Message == KeyedMessage<Key, ChildMessage> {
        try await ask(timeout: timeout) { KeyedMessage(request: .deliver(key, request($0))) }
    }

    /// Gives a clear error for a closure that does not use `$0`, also in a durable ask with a request id.
    @available(*, unavailable, message: "pass the reply, as in { .get($0) }. For a message without a reply, use send")
    public func ask<Key, ChildMessage>(
        _ key: Key,
        requestID: String = "",
        timeout: Duration = .seconds(5),
        _ request: () -> ChildMessage
    ) async throws where Message == KeyedMessage<Key, ChildMessage> {}

    /// The keys of the running actors, in start order.
    ///
    /// ```swift
    /// for owner in try await accounts.keys() { accounts.send(.deposit(1), to: owner) }
    /// ```
    ///
    /// - Throws: `AskError`.
    public func keys<Key, ChildMessage>(timeout: Duration = .seconds(5)) async throws -> [Key]
    where Message == KeyedMessage<Key, ChildMessage> { try await ask(timeout: timeout) { .keys($0) } }
}

extension ActorRef {
    /// Makes `offer` call `reserve` on the sender's thread, and refuse the message if the result is nil.
    ///
    /// Otherwise the result travels with the message as its ticket. The actor is a supervisor, or issues capacity
    /// tickets.
    package func checkOffers<Key, ChildMessage>(
        _ reserve: @escaping @Sendable (Key, ChildMessage) -> (any AnyObject & Sendable)?
    ) where Message == KeyedMessage<Key, ChildMessage> {
        let check: OfferCheck = { KeyedMessage<Key, ChildMessage>.attachReservation(reserve, to: $0) }
        let system = cell.system
        let id = ObjectIdentifier(cell)
        guard system.offerChecks.withLock({ $0.updateValue(check, forKey: id) }) == nil else { return }
        ActorHandle(self).watch { _ in _ = system.offerChecks.withLock { $0.removeValue(forKey: id) } }
    }

    /// The same for `sendWhenRoom` in a cancelled task, which cannot wait. It throws if the result is nil.
    func checkCancelledSends<Key, ChildMessage>(
        _ reserve: @escaping @Sendable (Key, ChildMessage) -> (any AnyObject & Sendable)?
    ) where Message == KeyedMessage<Key, ChildMessage> {
        cell.setSendCheck { node in
            if Task.isCancelled, !KeyedMessage<Key, ChildMessage>.attachReservation(reserve, to: node.payload) {
                throw CancellationError()
            }
            return node
        }
    }
}

extension KeyedMessage {
    /// Makes the result of `reserve` the ticket of a message for a key. Returns false if that result is nil.
    fileprivate static func attachReservation(
        _ reserve: (Key, ChildMessage) -> (any AnyObject & Sendable)?,
        to address: UnsafeMutableRawPointer
    ) -> Bool {
        // SAFETY: the address is that of a message of this type, which only the sender uses.
        let message = address.assumingMemoryBound(to: Self.self)
        guard case .deliver(let key, let child, _, _) = message.pointee.request else { return true }
        guard let reservation = reserve(key, child) else { return false }
        attach(ticket: CapacityTicket(.offer(reservation: reservation)), wait: nil, to: address)
        return true
    }
}
