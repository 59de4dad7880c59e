/// How far the stop of an incarnation has come. A pure value: `ActorCell` performs the actions that it returns.
///
/// Times are nanoseconds on the system's clock. `allowance` is the actor's `shutdown` time, and `.max` means never.
enum StopState: Hashable {
    case none
    /// The actor still receives messages.
    case finishingMail(HandlerLimit)
    /// The mailbox is closed. Handlers have no limit after a linked actor's exit, or in an idle stop.
    case awaitingResults(HandlerLimit?, ResultWait?)
    /// The mailbox is closed, and the actor ends after its handler and `batchEnded`, without open results.
    case flushing(HandlerLimit?)
    /// A handler was cancelled because its time was over.
    case overdue

    enum Action: Hashable {
        case wait
        /// The deadlines have changed, or one may have passed.
        case check
        /// Run `batchEnded` if it is owed, and end.
        case flush
        case cancelHandler
        /// Call `resultsCollected` behind the results that have arrived. A backlog may have kept the actor from them.
        case collectResults
        case giveUpResults
    }

    struct HandlerLimit: Hashable {
        /// When the stop began, here or at an ancestor.
        var began: UInt64
        /// See `ActorCell.hurry`.
        var cutoff = UInt64.max
        var running: Handler?
    }

    /// What keeps the actor from its next message, and since when that counts.
    struct Handler: Hashable {
        let number: Int
        let since: UInt64
    }

    struct ResultWait: Hashable {
        /// When the mailbox closed, or when progress renewed the wait.
        let began: UInt64
        /// What was left then.
        let left: Remainder
        /// Nil while the actor collects its results.
        var end: UInt64?
    }

    /// The stashed messages, and the open asks and pieces of work.
    struct Remainder: Hashable { let stashed, open: Int }

    private(set) var limit: HandlerLimit? {
        get {
            switch self {
            case .finishingMail(let limit): limit
            case .awaitingResults(let limit, _), .flushing(let limit): limit
            case .none, .overdue: nil
            }
        }
        set {
            switch self {
            case .none, .finishingMail: self = newValue.map(Self.finishingMail) ?? .none
            case .awaitingResults(_, let wait): self = .awaitingResults(newValue, wait)
            case .flushing: self = .flushing(newValue)
            case .overdue: break
            }
        }
    }

    var isOpen: Bool { self == limit.map(Self.finishingMail) ?? .none }
    var skipsResults: Bool { self == .flushing(limit) || self == .overdue }

    // MARK: Orders

    /// Gives each handler its time. One that a check has seen keeps its earlier start.
    mutating func limitHandlers(since: UInt64, running: Handler?, cutoff: UInt64 = .max) {
        let old = limit ?? HandlerLimit(began: since)
        let counted = running == nil || running?.number == old.running?.number ? old.running : running
        limit = HandlerLimit(began: min(old.began, since), cutoff: min(old.cutoff, cutoff), running: counted)
    }

    mutating func closeMailbox(skippingResults: Bool = false) {
        guard self != .overdue else { return }
        if skippingResults { self = .flushing(limit) } else if isOpen { self = .awaitingResults(limit, nil) }
    }

    /// The one edge that goes backwards: the parent's order has called off the restart that a stop had asked for.
    mutating func reopenMailbox() {
        precondition(self != .overdue, "an actor that is ending cannot receive messages again")
        self = limit.map(Self.finishingMail) ?? .none
    }

    /// The actor waits for something that does not count against its time.
    mutating func renew(at now: UInt64, allowance: UInt64) {
        limit = limit.map { HandlerLimit(began: now, cutoff: $0.cutoff) }
        guard case .awaitingResults(let limit, var wait?) = self else { return }
        wait.end = now.addingWithoutOverflow(allowance)
        self = .awaitingResults(limit, wait)
    }

    // MARK: The actor's progress

    mutating func handlerReturned() { limit?.running = nil }

    /// The actor is between two handlers, its mailbox is closed, and it expects results. They get one `allowance`,
    /// which is renewed whenever less is left than ever before.
    mutating func awaitResults(_ left: Remainder, newest: UInt64, at now: UInt64, allowance: UInt64) -> Action {
        closeMailbox()  // an idle key's mailbox closes before it has this state
        guard case .awaitingResults(let limit, let earlier) = self else { return .flush }
        if let earlier, (left.stashed, left.open) >= (earlier.left.stashed, earlier.left.open) { return .wait }
        let start = earlier == nil ? max(newest, min(now, limit?.began ?? now)) : now
        self = .awaitingResults(limit, ResultWait(began: now, left: left, end: start.addingWithoutOverflow(allowance)))
        return .check
    }

    /// The work that those results have begun gets the rest of one `allowance`.
    mutating func resultsCollected(newest: UInt64, at now: UInt64, allowance: UInt64) -> Action {
        guard case .awaitingResults(let limit, var wait?) = self, wait.end == nil else { return .wait }
        let end = min(wait.began, newest).addingWithoutOverflow(allowance)
        wait.end = end
        self = end <= now ? .flushing(limit) : .awaitingResults(limit, wait)
        return end <= now ? .giveUpResults : .check
    }

    /// Another incarnation may follow. If its stop is already asked for, failed starts add up.
    mutating func incarnationEnded(staysLimited: Bool, at now: UInt64) {
        self = staysLimited ? .finishingMail(HandlerLimit(began: now, running: limit?.running)) : .none
    }

    // MARK: Time

    /// - Parameter isStuck: the handler, or else each open ask, waits for an actor that waits for this one's end.
    mutating func check(handler: Int?, isStuck: (handler: Bool, asks: Bool), at now: UInt64, allowance: UInt64)
        -> Action
    {
        if limit?.running?.number != handler { limit?.running = handler.map { Handler(number: $0, since: now) } }
        if limit != nil, isStuck.handler || handlerDeadline(allowance) <= now { return .cancelHandler }
        guard case .awaitingResults(let limit, var wait?) = self else { return .wait }
        if isStuck.asks || limit?.cutoff ?? .max <= now {
            self = .flushing(limit)
            return .giveUpResults
        }
        guard let end = wait.end, end <= now else { return .wait }
        wait.end = nil
        self = .awaitingResults(limit, wait)
        return .collectResults
    }

    mutating func handlerCancelled() { self = .overdue }

    /// - Parameter interval: how soon a check must notice a new handler.
    func nextCheck(after now: UInt64, interval: UInt64, allowance: UInt64) -> UInt64 {
        var times = limit.map { [handlerDeadline(allowance), $0.cutoff, now.addingWithoutOverflow(interval)] } ?? []
        if case .awaitingResults(_, let wait?) = self { times.append(wait.end ?? .max) }
        return times.filter { $0 > now }.min() ?? .max
    }

    private func handlerDeadline(_ allowance: UInt64) -> UInt64 {
        guard let limit, let running = limit.running else { return .max }
        return min(running.since.addingWithoutOverflow(allowance), limit.cutoff)
    }
}
