internal import ConclavePlatform

/// How a relayed reply was settled.
package enum RelayedOutcome<Value> {
    case value(Value)
    case thrown(any Error)
    /// The last copy on this server was destroyed. Another server may still have one.
    case dropped(AskError)
    /// The asker no longer waits.
    case expired
}

/// An ask whose asker lives on another server.
private final class RelayedAsk<Value>: AskPromise, @unchecked Sendable {
    // SAFETY: constant. Only the thread that settles the ask calls `relay`.
    private let relay: (RelayedOutcome<Value>) -> Void

    init(in root: ActorCell, _ relay: @escaping (RelayedOutcome<Value>) -> Void) {
        self.relay = relay
        super.init(asking: root)
    }

    override func conclude(isAwaited: Bool) {
        cancelTimer()
        // The relay runs a user's `encode(to:)` or `description`. A trap there must end only the actor. The asker has
        // a timer of its own.
        conclave_leave_section()
        defer { conclave_enter_section() }
        do { relay(.value(NodePool.take(Value.self, try takeOutcome()))) } catch { relay(.thrown(error)) }
    }

    override func fail(_ error: AskError) {
        finish(Undeliverable.cause(of: error).map { .thrown($0) } ?? .dropped(error))
    }

    /// The asker's server names the ask.
    override func named(_ error: any Error) -> any Error { error is TooLate ? AskError.timeout : error }

    override func fire() { finish(.expired) }

    private func finish(_ outcome: RelayedOutcome<Value>) {
        guard settle() != nil else { return }
        cancelTimer()
        relay(outcome)
    }
}

/// Controls a relayed reply without being a copy of it.
package struct ReplyRelay: Sendable {
    fileprivate let promise: AskPromise

    /// Lets the reply expire after `time`.
    package func limit(to time: Duration) {
        promise.startTimer(time)
        // The timer service's lock orders this after a `cancelTimer` that found no timer.
        if !promise.isPending { promise.cancelTimer() }
    }

    package func expire() { promise.fire() }
}

extension Reply {
    /// Makes a reply that calls `relay` once, on the thread that settles it.
    package static func relayed(in root: ActorHandle, _ relay: @escaping (RelayedOutcome<Value>) -> Void)
        -> (reply: Reply, relay: ReplyRelay)
    {
        let promise = RelayedAsk(in: root.cell, relay)
        return (Reply(promise), ReplyRelay(promise: promise))
    }

    /// Whether this reply belongs to an ask of `actor` itself, and was not forwarded to it.
    package func asks(_ actor: ActorHandle) -> Bool {
        defer { token.promise.finishAccess() }
        return token.promise.asked === actor.cell
    }
}

/// Carries an error through the places that take only an `AskError`. The asker gets the error itself.
struct Undeliverable: Error {
    let cause: any Error

    static func cause(of error: AskError) -> (any Error)? {
        guard case .stopped(.failed(let failure as Undeliverable)) = error else { return nil }
        return failure.cause
    }
}

extension AskError {
    /// Asks whose last token is destroyed during `release` fail with this error. Returns whether any has.
    @discardableResult
    package func failAsks(droppedBy release: () -> Void) -> Bool {
        let thread = ThreadState.current
        return thread.withAskFailure(self) { thread.failsAsk(release) }
    }

    /// For `failAsks`: the asks fail with `cause`.
    package static func undeliverable(_ cause: any Error) -> AskError { .stopped(.failed(Undeliverable(cause: cause))) }
}
