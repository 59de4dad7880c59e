/// A single-use reply token that travels inside a message and may be stored and called later.
///
/// ```swift
/// struct Account: Behavior {
///     enum Message { case deposit(Int), withdraw(Int, Reply<Void>), balance(Reply<Int>) }
///     var total = 0
///
///     mutating func receive(_ message: Message, _ context: borrowing Context<Message>) throws {
///         switch message {
///         case .deposit(let amount): total += amount
///         case .withdraw(let amount, let reply):
///             guard amount <= total else { return reply(throwing: Overdrawn()) }
///             total -= amount
///             reply()
///         case .balance(let reply): reply(total)
///         }
///     }
/// }
/// ```
///
/// The first call wins. Later calls, and calls after the asker stopped waiting, are discarded and counted in
/// `ActorSystem.lateReplyCount`.
///
/// If the last copy is destroyed without a call, the ask fails at once. If a handler drops the token, the error depends
/// on whether that handler fails. So the ask fails only when the handler returns, awaits or calls `Context.blocking`.
///
/// In a `Codable` message, use `Reply<Done>` from `ConclaveCluster` in place of `Reply<Void>`: `Void` is not `Codable`.
public struct Reply<Value>: Sendable {
    @usableFromInline let token: ReplyToken

    @inlinable init(_ promise: AskPromise) { token = ReplyToken(promise) }
    @inlinable init(_ token: ReplyToken) { self.token = token }

    /// Replies by moving the value to the asker.
    ///
    /// ```swift
    /// mutating func receive(_ reply: Reply<Int>, _ context: borrowing Context<Reply<Int>>) { reply(cents) }
    /// ```
    @inlinable
    public func callAsFunction(_ value: consuming sending Value) { _ = deliver(value) }

    /// Returns false if the reply is discarded.
    @inlinable @inline(__always)
    func deliver(_ value: consuming sending Value) -> Bool {
        guard token.promise.isPending, ThreadState.sender != nil || !ThreadState.current.isDiscarding else {
            token.promise.recordLateReply()
            return false
        }
        if !_isPOD(Value.self) { token.promise.recordSend() }
        if ThreadState.current.pointee.simulation.isExplored { token.promise.willReply(value) }
        let node = NodePool.store(value)
        if token.promise.succeed(node) { return true }
        _ = NodePool.take(Value.self, node)
        token.promise.recordLateReply()
        return false
    }

    /// Fails the ask: the asker gets `error` instead of a value.
    ///
    /// ```swift
    /// guard amount <= total else { return reply(throwing: Overdrawn()) }
    /// total -= amount
    /// reply()
    /// ```
    public func callAsFunction(throwing error: any Error) {
        token.promise.recordSend()
        SimulatedEffect.record(.shares)
        defer { SimulatedEffect.record(.shares) }
        let isDiscarded = ThreadState.sender == nil && ThreadState.current.isDiscarding
        if isDiscarded || !token.promise.end(throwing: token.promise.named(error)) { token.promise.recordLateReply() }
    }

    /// Replies with the value, or fails the ask.
    ///
    /// `Context.spawn` has an example.
    public func callAsFunction<Failure: Error>(with result: sending Result<Value, Failure>) {
        switch result {
        case .success(let value): self(value)
        case .failure(let error): self(throwing: error)
        }
    }

    /// Whether the asker is still waiting: false after a reply, a timeout or a cancellation.
    public var isAwaited: Bool { token.promise.isWanted }

    /// The time until the ask times out, on the asked actor's clock. Zero if the asker is no longer waiting.
    ///
    /// Pass it as the `timeout` of an ask that this reply depends on. That ask then ends when its result is useless.
    public var remainingTime: Duration { token.promise.remainingTime }

    /// `remainingTime`, and the ask's whole timeout.
    package var times: (remaining: Duration, timeout: Duration) { token.promise.times }
}

extension Reply where Value == Void {
    /// Replies without a value.
    @inlinable public func callAsFunction() { callAsFunction(()) }
}

/// Fails the ask when the last copy of a reply is destroyed.
@usableFromInline
final class ReplyToken: Sendable {
    @usableFromInline let promise: AskPromise

    @usableFromInline init(_ promise: AskPromise) { self.promise = promise }

    deinit {
        guard promise.isPending else { return }
        let thread = ThreadState.current
        if let failure = thread.pointee.cleanUp.askFailure {
            thread.pointee.cleanUp.failedAskCount &+= 1
            thread.fail(promise, failure)
        } else if let sender = thread.scheduledIncarnation {
            if sender.call({ $0.recordDropped(promise) }) == nil { thread.fail(promise, .stopped(.killed)) }
        } else {
            thread.fail(promise, .unanswered)
        }
    }
}
