import ConclaveSimulation

/// Replays the committed turns of all sessions, and checks each against the turns before it. A pure value.
struct SessionModel {
    struct State {
        var turnCount = 0
        /// The timers, by name. The true time is at least `due` when a timer is due.
        var timers: [String: (timer: Session.Timer, due: Duration)] = [:]
        fileprivate var lastRun = -1
        /// The latest due time of the timers that have fired.
        fileprivate var firedThrough = Duration.zero
    }

    /// How far the cluster's time may differ from the true time.
    var clockTolerance = Duration.zero
    /// False if an operator has put a message back at the end of its inbox.
    var isInOrder = true
    private var sessions: [String: State] = [:]
    /// When each payment was first confirmed. Its send was committed before that.
    private var confirmations: [Int: Duration] = [:]
    private var receivedPayments: Set<Int> = []
    /// Runs that have replied, and were not replayed yet.
    private var answeredRuns: Set<Int> = []

    subscript(key: String) -> State { sessions[key] ?? State() }

    mutating func confirm(payment id: Int, at time: Duration) { confirmations[id] = confirmations[id] ?? time }

    mutating func confirm(run: Int) { answeredRuns.insert(run) }

    /// Takes the next committed run of its key.
    mutating func replay(_ run: HandlerLog.Run) throws(Violation) {
        var session = self[run.key]
        guard run.number > session.lastRun else {
            throw Violation(checker: "exactly once", finding: "the journal got run \(run.number) twice or too late")
        }
        guard run.turnCount == session.turnCount else {
            let finding = "\(run.key) counted \(run.turnCount) turns since its deletion, not \(session.turnCount)"
            throw Violation(checker: "deletion", finding: finding)
        }
        answeredRuns.remove(run.number)
        session.lastRun = run.number
        session.turnCount += 1
        switch run.event {
        case .start(let timer): session.timers[timer.name] = (timer, run.time + timer.delay)
        case .cancel(let name): session.timers[name] = nil
        case .delete:
            session.turnCount = 0
            session.timers = [:]
        case .fire(let timer): try fire(timer, run, &session)
        case .payment(let id): try receive(id, run, session)
        }
        sessions[run.key] = session
    }

    private func fire(_ timer: Session.Timer, _ run: HandlerLog.Run, _ session: inout State) throws(Violation) {
        let name = "timer \(timer.id) of \(run.key)"
        guard let (started, due) = session.timers[timer.name], started == timer else {
            throw Violation(checker: "timers", finding: "\(name) fired after it had ended or was replaced")
        }
        guard run.time >= due - clockTolerance else {
            throw Violation(checker: "timers", finding: "\(name) fired early, by \(due - run.time)")
        }
        session.firedThrough = max(session.firedThrough, due)
        session.timers[timer.name] = timer.effect == .repeats ? (timer, due + timer.delay) : nil
        if timer.effect == .deletes {
            session.turnCount = 0
            session.timers = [:]
        }
    }

    private mutating func receive(_ id: Int, _ run: HandlerLog.Run, _ session: State) throws(Violation) {
        guard receivedPayments.insert(id).inserted else {
            throw Violation(checker: "request ids", finding: "\(run.key) got payment \(id) twice")
        }
        // The times of both the send and the timer may be off.
        guard isInOrder, let time = confirmations[id], time + clockTolerance * 2 < session.firedThrough else { return }
        let lead = session.firedThrough - time
        let finding = "a timer of \(run.key) overtook payment \(id), which was committed \(lead) before it was due"
        throw Violation(checker: "order", finding: finding)
    }

    /// Throws unless each call that has succeeded is in a history.
    func requireConfirmedCalls() throws(Unsettled) {
        let lost = confirmations.keys.filter { !receivedPayments.contains($0) }
        try Unsettled.unless(lost.isEmpty, "no session got the payments \(lost.sorted())")
        try Unsettled.unless(answeredRuns.isEmpty, "the journal lacks the answered runs \(answeredRuns.sorted())")
    }
}
