internal import Synchronization

/// Postpones the stop of a `KeyedActors` until its keys have finished the work that passes between them.
///
/// Meanwhile the parent forwards only what its descendants send. It works in rounds: it puts a mark behind the mail of
/// each key that has work, and the last mark to be reached sends the parent its `EndOfMail` again.
///
/// The first round covers the accepted mail, and may take any time. The others get one `shutdown` time together.
/// Times are nanoseconds on the system's clock.
final class KeyedCatchUp {
    /// Ends an endless exchange that takes no time, as in a simulation.
    private static var roundLimit: Int { 10_000 }
    /// The time between two rounds while keys only wait for results.
    private static var pause: Duration { .milliseconds(10) }

    private let parent: ActorCell
    private let limit: UInt64
    private var deadline = UInt64.max
    private var rounds = 0
    /// In how many rounds in a row no key has sent to a key or has expected a result.
    private var quietRounds = 0
    /// The last round, and `KeyedSchedule.latestUse` at its start. Nil after a pause.
    private var last: (round: KeyedRound, use: UInt64)?

    init(_ parent: ActorCell, shutdown: Shutdown) {
        self.parent = parent
        limit = if case .timeout(let time) = shutdown { time.nanoseconds } else { .max }
        // A key that waits throughout gets no second `shutdown` time.
        parent.children.stopBegan = min(parent.children.stopBegan, parent.now)
    }

    /// Returns false if the parent must stop now.
    ///
    /// - Parameter keys: the actors that may have work.
    func postpones(_ end: EndOfMail, latestUse: UInt64, keys: () -> [ActorCell]) -> Bool {
        let timers = parent.system.timers
        if let (round, use) = last.take() {
            let outcome = round.outcome
            if rounds == 1 { deadline = timers.now.addingWithoutOverflow(limit) }
            quietRounds = outcome == .caughtUp && use == latestUse ? quietRounds + 1 : 0
            // A second quiet round is for `batchEnded`, which follows the mark.
            if quietRounds == 2 || outcome == .stalled || rounds == Self.roundLimit { return false }
            if quietRounds == 0, timers.now > deadline { return false }
            if outcome == .expectsMore, use == latestUse {
                let entry = TimerCallback { [parent] _ in parent.deliver(end) }
                timers.add(entry, deadline: timers.deadline(after: Self.pause))
                return true
            }
        }
        rounds += 1
        last = (KeyedRound(of: keys(), under: parent, limit: limit, then: end), latestUse)
        return true
    }
}

/// One round of a `KeyedCatchUp`. As a timer, it ends the round if no key has taken any mail for the `shutdown` time.
private final class KeyedRound: TimerEntry, @unchecked Sendable {
    // SAFETY: constant or guarded.
    enum Outcome { case caughtUp, expectsMore, stalled }

    private struct State {
        /// Nil for each key that has reached its mark or has ended.
        var behind: [ActorCell?]
        var count: Int
        var outcome = Outcome.caughtUp
        /// Nil once the round is over.
        var end: EndOfMail?
        /// The oldest mail of each key at the last check, and since when that is unchanged.
        var seen: (mail: [UInt?], since: UInt64)?
    }

    private let parent: ActorCell
    private let limit: UInt64
    private let state: Guarded<State>

    init(of keys: [ActorCell], under parent: ActorCell, limit: UInt64, then end: EndOfMail) {
        self.parent = parent
        self.limit = limit
        state = Guarded(State(behind: keys, count: keys.count, end: end))
        super.init()
        if keys.isEmpty { finish() } else { planCheck() }
        for (index, key) in keys.enumerated() { key.deliver(Mark(self, key, index)) }
    }

    var outcome: Outcome { state.withLock { $0.outcome } }

    /// The check takes time for each key, so the parent does it.
    override func fire() {
        parent.deliver { [self] _ in
            check()
            return false
        }
    }

    private func check() {
        let mail = state.withLock { $0.behind }.map { $0.map { $0.bounded.oldest?.address ?? 0 } }
        let now = parent.now
        let isStalled = state.withLock { state in
            let since = state.seen.flatMap { $0.mail == mail ? $0.since : nil } ?? now
            state.seen = (mail, since)
            if now - since >= limit, state.end != nil { state.outcome = .stalled }
            return state.outcome == .stalled
        }
        if isStalled { finish() } else { planCheck() }
    }

    private func planCheck() {
        guard limit != .max else { return }
        let timers = parent.system.timers
        let next = timers.now.addingWithoutOverflow(max(limit / 10, 1_000_000))
        // Under the lock, so that `finish` finds the timer.
        state.withLock { if $0.end != nil { timers.add(self, deadline: next) } }
    }

    private func finish() {
        guard let end = state.withLock({ $0.end.take() }) else { return }
        parent.system.timers.cancel(self)
        parent.deliver(end)
    }

    /// Counts when it is destroyed, so a key that ends before it also leaves the round.
    private final class Mark: Signal {
        private let round: KeyedRound
        private let key: ActorCell
        private let index: Int

        init(_ round: KeyedRound, _ key: ActorCell, _ index: Int) {
            self.round = round
            self.key = key
            self.index = index
        }

        override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
            // Timers and subscriptions would begin new work.
            key.sideTable?.endTimers()
            key.cancelEndlessWork()
            if key.sideTable?.expectsResults == true || key.hasBusyDescendant {
                round.state.withLock { if $0.outcome == .caughtUp { $0.outcome = .expectsMore } }
            }
            return false
        }

        deinit {
            let isLast = round.state.withLock { [index] state in
                state.behind[index] = nil
                state.count -= 1
                return state.count == 0
            }
            if isLast { round.finish() }
        }
    }
}
