internal import Synchronization

/// Lets the asker withdraw an ask without knowing the reply's type.
protocol WithdrawableAsk {
    func withdraw()
}

/// An ask by an actor. The reply becomes a message to that actor.
final class PipedAsk<Value, Message>: AskPromise, WithdrawableAsk, @unchecked Sendable {
    // SAFETY: `isWithdrawn` and `makeMessage` are only used by the asking actor, and by `deinit`. The rest is constant.
    private let asker: ActorCell
    /// Nil if the asking incarnation was already over. The ask then has no effect on the actor.
    private let incarnation: UInt32?
    private var makeMessage: ((Result<Value, any Error>) -> Message)?
    private var isWithdrawn = false
    /// The asker's, for the handler of the reply.
    fileprivate let baggage: Baggage?

    init(
        asker: ActorCell,
        _ incarnation: UInt32?,
        asking asked: ActorCell,
        makeMessage: @escaping (Result<Value, any Error>) -> Message
    ) {
        self.asker = asker
        self.makeMessage = makeMessage
        self.incarnation = incarnation
        if incarnation != nil { asker.lane?.pendingAsks.add(1, ordering: .relaxed) }
        baggage = asker.packBaggage()
        super.init(asking: asked)
    }

    /// Avoids recursive release, because the closure may own the token of another ask.
    deinit { ThreadState.current.release(makeMessage as Any) { makeMessage = nil } }

    override func conclude(_ outcome: AskOutcome, isAwaited: Bool) {
        clear()
        let result = outcome.map { NodePool.take(Value.self, $0) }
        if incarnation != nil { asker.deliver(AskResultSignal(promise: self, result: result)) }
    }

    func withdraw() {
        isWithdrawn = true
        guard settle() != nil else { return }
        if incarnation != nil { asker.lane?.pendingAsks.subtract(1, ordering: .relaxed) }
        clear()
    }

    private func clear() {
        cancelTimer()
        withdrawRequest()
    }

    /// Nil if the ask was withdrawn or an earlier incarnation made it.
    fileprivate func message(_ result: Result<Value, any Error>) -> Message? {
        asker.lane?.pendingAsks.subtract(1, ordering: .relaxed)
        return isWithdrawn || incarnation != asker.life.incarnation ? nil : makeMessage?(result)
    }
}

private final class AskResultSignal<Value, Message>: Signal {
    private let promise: PipedAsk<Value, Message>
    private let result: Result<Value, any Error>

    init(promise: PipedAsk<Value, Message>, result: Result<Value, any Error>) {
        self.promise = promise
        self.result = result
    }

    override var baggage: Baggage? { promise.baggage }

    override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
        guard let message = promise.message(result) else { return false }
        destination.bindMemory(to: Message.self, capacity: 1).initialize(to: message)
        return true
    }
}
