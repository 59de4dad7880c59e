extension ActorRef {
    /// Sends a request and waits for the reply.
    ///
    /// ```swift
    /// print(try await alice.ask { .balance($0) })  // 10
    /// ```
    ///
    /// ```swift
    /// do {
    ///     try await alice.ask { .withdraw(50, $0) }
    /// } catch is Overdrawn {
    ///     print("refused")
    /// }
    /// ```
    ///
    /// The timeout and a cancellation end the ask even while the handler runs, and the handler sees nothing of the
    /// calling task. An actor can give up both for speed: see `SpawnOptions.borrowsTaskThreads`.
    ///
    /// - Parameters:
    ///   - timeout: how long to wait.
    ///   - request: makes the message with the token that the actor replies through.
    /// - Throws: what the actor replied with `reply(throwing:)`; `AskError`; `AskCycle` if handlers await each
    ///   other; `CancellationError` if the task is cancelled. After `timeout`, `restarted`, `AskCycle` or a
    ///   cancellation the outcome is unknown: the actor may have handled the request, or may still do so.
    @inlinable
    nonisolated(nonsending) public func ask<Value>(
        timeout: Duration = .seconds(5),
        _ request: (Reply<Value>) -> sending Message
    ) async throws -> sending Value {
        var promise = try AwaitedAsk.begin(asking: cell)
        promise.timeoutBeforeTimer = timeout
        if cell.canBorrowThread {
            cell.sendLendingThread(makeRequest(promise, request))
            if !promise.isConcluded { await promise.wait(isSent: true) { _ in } }
        } else {
            await promise.wait(isSent: false) {
                if $0.isFromActor {
                    sendFromHandler($0, request)
                } else {
                    $0.send(makeRequest($0, request))
                }
            }
        }
        return Transferred(try AwaitedAsk.finish(&promise, as: Value.self)).value
    }

    /// Without this overload, the compiler fails to produce a diagnostic for a closure that does not use `$0`.
    @available(*, unavailable, message: "pass the reply, as in { .get($0) }. For a message without a reply, use send")
    public func ask(timeout: Duration = .seconds(5), _ request: () -> Message) async throws {}
}

extension Context {
    /// Sends a request to another actor and receives the reply or error as a message.
    ///
    /// ```swift
    /// mutating func receive(_ message: Message, _ context: borrowing Context<Message>) {
    ///     switch message {
    ///     case .audit: context.ask(account, { .balance($0) }) { .found($0) }
    ///     case .found(.success(let total)): print("\(account) has \(total)")
    ///     case .found(.failure(let error)): print("\(account) does not answer: \(error)")
    ///     }
    /// }
    /// ```
    ///
    /// Never blocks: this actor continues with its mailbox. The reply arrives in order with other messages from
    /// `target`. When the incarnation ends, the ask is cancelled, unless it was made in `stopping`.
    ///
    /// With `holdingMailbox`, the reply or error is the next message that this actor receives:
    ///
    /// ```swift
    /// context.ask(account, holdingMailbox: true, { .balance($0) }) { .found($0) }
    /// ```
    ///
    /// The current handler runs to its end. Then all messages and `batchEnded` wait, as for a handler that awaits.
    /// The reply therefore overtakes them, even those that `target` has sent earlier. Stops, kills and the ends of
    /// children are handled meanwhile: see `OnStop`. If a handler makes several such asks, their replies wait until the
    /// last one has arrived. Actors that wait for each other in this way time out.
    ///
    /// - Parameters:
    ///   - target: the actor to ask.
    ///   - timeout: how long to wait.
    ///   - holds: whether all other messages wait for the reply or error.
    ///   - request: makes the message with the token that `target` replies through.
    ///   - message: makes this actor's message from the reply or the `AskError`. Called when the message is received.
    /// - Returns: a value for `cancel`.
    @inlinable @discardableResult
    public func ask<Other, Value>(
        _ target: ActorRef<Other>,
        timeout: Duration = .seconds(5),
        holdingMailbox holds: Bool = false,
        _ request: (Reply<Value>) -> sending Other,
        _ message: @escaping (Result<Value, any Error>) -> Message
    ) -> PendingAsk {
        let writer = PipedAsk.writer(message)
        let promise = PipedAsk.open(
            from: incarnation,
            asking: target.cell,
            holds: holds,
            valueType: Value.self,
            writer: writer
        )
        if promise.begin(timeout: timeout) { promise.send(target.makeRequest(promise, request)) }
        return PendingAsk(promise: promise)
    }

    /// Cancels an ask and discards its reply, even if already sent. The target may still handle the request.
    ///
    /// ```swift
    /// let pending = context.ask(account, { .balance($0) }) { .found($0) }
    /// context.cancel(pending)
    /// ```
    public func cancel(_ ask: PendingAsk) {
        call { if ask.promise.isAsked(by: $0) { ask.promise.withdraw(isChosen: true) } }
    }
}

/// An actor's ask, for `Context.cancel`.
public struct PendingAsk: @unchecked Sendable {
    // SAFETY: only the asker's own context uses the promise.
    @usableFromInline let promise: PipedAsk

    @inlinable init(promise: PipedAsk) { self.promise = promise }
}
