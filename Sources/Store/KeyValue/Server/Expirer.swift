import Conclave
import ConclaveRaft

/// Makes keys expire without traffic. When a deadline has passed, the leader's expirer proposes an empty batch, whose
/// stamp advances the store's time. While no key has a deadline, it has no timer.
struct Expirer: Behavior {
    enum Message: RoutineMessage, Sendable {
        case check
        case proposalEnded(wasApplied: Bool)
    }

    /// The wait after a deadline, in milliseconds. It limits the empty batches to 50 per second, unless a batch leaves
    /// overdue keys behind. Reads do not wait for it.
    private static let delayMilliseconds: Int64 = 20
    /// The longest timer, in milliseconds, because the time of day may jump.
    private static let longestWaitMilliseconds: Int64 = 10_000
    /// How long to wait if this server is not the leader or its proposal failed.
    private static let retryInterval = Duration.milliseconds(100)

    private let server: RaftServer<KeyValueMachine>
    private let sharedState: SharedStoreState
    private var timer: ActorTimer?
    private var isProposing = false

    init(_ server: RaftServer<KeyValueMachine>, sharedState: SharedStoreState) {
        self.server = server
        self.sharedState = sharedState
    }

    mutating func started(_ context: borrowing Context<Message>) { check(context) }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .check: if !isProposing { check(context) }
        case .proposalEnded(let wasApplied):
            isProposing = false
            // The shared state is updated just after the response. Reading it too early costs one needless entry.
            wait(wasApplied ? .milliseconds(1) : Self.retryInterval, context)
        }
    }

    private mutating func check(_ context: borrowing Context<Message>) {
        let myself = context.myself
        guard let (deadline, isOverdue) = sharedState.awaitDeadline(myself) else { return }
        let remaining = min(deadline - sharedState.clock.now, Self.longestWaitMilliseconds) + Self.delayMilliseconds
        if remaining > 0, !isOverdue { return wait(.milliseconds(remaining), context) }
        guard server.status.current.role == .leader else { return wait(Self.retryInterval, context) }
        isProposing = true
        server.propose(
            WriteBatch().bytes,
            CommandCompletion<KeyValueMachine> { myself.send(.proposalEnded(wasApplied: (try? $0.get()) != nil)) }
        )
    }

    private mutating func wait(_ duration: Duration, _ context: borrowing Context<Message>) {
        if let timer { context.cancel(timer) }
        timer = context.after(duration, send: .check)
    }
}
