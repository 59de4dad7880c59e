internal import Synchronization

/// A task's ask. If the task can lend its thread, the ask is settled without suspending it.
@usableFromInline
final class AwaitedAsk: AskPromise, @unchecked Sendable {
    // SAFETY: `continuation` is written before `beginAwaiting` and read by the thread that settles the ask. That thread
    // writes `value` and `error` before it concludes, and the asking task reads them after that. `request` belongs to
    // the asking task until it is suspended, then to the thread that settles. Only the asking task uses
    // `isFromActor` and `handlerWait`. It writes `timeoutAfterLoan` before it sends the request.
    private var continuation: UnsafeContinuation<Void, Never>?
    private var value: NodePointer?
    private var error: (any Error)?
    /// The request, if it may have to wait for room in a bounded mailbox.
    private var request: WaitingRequest?
    /// The asking task runs as an actor's code.
    @exclusivity(unchecked) @usableFromInline private(set) var isFromActor = false
    @exclusivity(unchecked) var handlerWait: HandlerWait?
    /// The timeout of an ask that lends its thread. Its timer starts only when the loan is over.
    @exclusivity(unchecked) @usableFromInline var timeoutAfterLoan = Duration.zero

    /// - Throws: `AskError.selfCall`, or `CancellationError` if the task is already cancelled.
    @usableFromInline
    static func begin(asking asked: ActorCell) throws -> AwaitedAsk {
        // Only an asynchronous handler can ask its own actor here. The actor's mailbox waits for that handler.
        let current = ThreadState.current.pointee.current
        if current?.pointee.header == asked.header { throw AskError.selfCall }
        if Task.isCancelled { throw CancellationError() }
        let promise = AwaitedAsk(asking: asked)
        promise.isFromActor = current != nil
        return promise
    }

    override func conclude(_ outcome: AskOutcome, isAwaited: Bool) {
        switch outcome {
        case .value(let node): value = node
        case .failure(let error): self.error = error
        }
        // A task that is not suspended yet calls `clear` itself.
        guard isAwaited, let continuation else { return noteConclusion() }
        clear()
        // `resume` also makes the outcome visible to the task, but the thread sanitizer cannot see that ordering.
        noteConclusion()
        continuation.resume()
    }

    private func clear() {
        cancelTimer()
        request?.withdraw()
    }

    /// Suspends the calling task until the ask is settled.
    ///
    /// - Parameter send: sends the request, unless the ask is already settled. Called last, so that the timer and
    ///   `request` are in place before a reply can clear them.
    @usableFromInline
    nonisolated(nonsending) func wait(_ timeout: Duration, _ send: (AwaitedAsk) -> Void) async {
        ThreadState.endLoanSeries()
        request = asked.makeWaitingRequest()
        startTimer(timeout)
        await withTaskCancellationHandler {
            await withUnsafeContinuation { continuation in
                self.continuation = continuation
                if beginAwaiting() { return send(self) }
                var pause = Pause()
                while !isConcluded { pause.wait() }
                clear()
                continuation.resume()
            }
        } onCancel: {
            end(throwing: CancellationError())
        }
    }

    @usableFromInline
    func send(_ node: NodePointer) {
        if let request { request.send(node) } else { asked.send(node) }
    }

    /// Returns the outcome. Called once, after the ask is settled.
    ///
    /// Never inlined: the task may resume on another thread, and the compiler must not reuse the old thread's state.
    @inlinable @inline(never)
    func take<Value>(_ type: Value.Type) throws -> Value { NodePool.take(Value.self, try takeValue()) }

    @usableFromInline
    func takeValue() throws -> NodePointer {
        precondition(isConcluded, "the outcome of an ask was read before it was settled")
        if isFromActor { handlerWait.take()?.end() }
        if let value { return value }
        guard let error else { preconditionFailure("an ask was settled without an outcome") }
        throw error
    }
}
