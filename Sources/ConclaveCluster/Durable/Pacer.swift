import Conclave

/// Tells the owner and the router when to send to other servers: as soon as the actors that are ready have run.
///
/// One commit from Raft starts a chain of replies, new calls and turns. Its results then share one commit, and one
/// frame to each server. An idle server does not wait.
struct Pacer: Behavior {
    typealias Signal = @Sendable () -> Void

    enum Message: Sendable {
        case request(Signal)
        case look
    }

    /// Some actors are always ready. So the wait ends at the first look after this time, or after this many looks.
    private static let (limitNanoseconds, lookLimit): (UInt64, Int) = (2_000_000, 64)

    private var signals: [Signal] = []
    private var deadline: UInt64 = 0
    private var looks = 0

    func started(_ context: borrowing Context<Message>) { context.runAfterReadyActors() }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        let now = context.now.nanoseconds
        if case .request(let signal) = consume message {
            signals.append(signal)
            guard signals.count == 1 else { return }
            (deadline, looks) = (now + Self.limitNanoseconds, 0)
        }
        looks += 1
        if now < deadline, looks < Self.lookLimit, context.yieldToReadyActors() { return context.myself.send(.look) }
        for signal in signals { signal() }
        signals.removeAll(keepingCapacity: true)
    }
}

/// Asks the pacer for a signal, unless one is on its way.
struct Pace {
    private let pacer: ActorRef<Pacer.Message>
    private var isRequested = false

    init(_ pacer: ActorRef<Pacer.Message>) { self.pacer = pacer }

    mutating func request(_ signal: @autoclosure () -> Pacer.Signal) {
        if !exchange(&isRequested, with: true) { pacer.send(.request(signal())) }
    }

    mutating func noteSignal() { isRequested = false }
}
