import ConclaveClusterState

/// Something that the contract allows, but that a real fault causes only if it hits the right moment.
///
/// The code offers one to `DurableHooks.surprises` at each such moment. Only simulations set that.
package struct Surprise: Sendable {
    /// Returns nil unless the surprise happens, and otherwise its delay. That is zero for a kind without one.
    package typealias Source = @Sendable (Surprise) -> Duration?

    package enum Kind: String, CaseIterable, Sendable {
        /// A turn is discarded before its commit, and runs again.
        case repeatedTurn = "repeated-turn"
        /// An actor's next turns wait for the delay.
        case lateTurn = "late-turn"
        /// An ask throws `outcomeUnknown`, and has no effect.
        case lostCall = "lost-call"
        /// An ask throws `outcomeUnknown` after its commit.
        case lostAnswer = "lost-answer"
        /// The answer to a committed ask arrives after its timeout.
        case lateAnswer = "late-answer"
        /// An attempt waits for the delay before its work, even if it is cancelled meanwhile.
        case lateAttempt = "late-attempt"
        /// The value of an attempt is lost, as in a crash.
        case repeatedAttempt = "repeated-attempt"
        /// An attempt has returned its value, but fails as at its timeout.
        case timedOutAttempt = "timed-out-attempt"
        /// The value of an attempt is reported after the delay. It beats a cancellation of that time.
        case lateResult = "late-result"
        /// A running attempt is cancelled only after the delay.
        case lateCancellation = "late-cancellation"
        /// A watch waits for the delay, and then skips to the latest state.
        case lateWatch = "late-watch"
        /// The turn of a timer waits for the delay.
        case lateTimer = "late-timer"

        // These end an attempt while its work is suspended. See `JobEnding`.

        case interruptedAttempt = "interrupted-attempt"
        /// Its latest checkpoints are lost too.
        case lostAttempt = "lost-attempt"
        case failedAttempt = "failed-attempt"
        /// As if the work had thrown `JobRetry`.
        case deferredAttempt = "deferred-attempt"
        case earlyTimeout = "early-timeout"
        /// It times out, and its work continues for the delay.
        case hungAttempt = "hung-attempt"
        /// The next attempt begins, and this one continues for the delay, as on a server that is cut off.
        case overlappingAttempts = "overlapping-attempts"

        package static let endings: [Kind] = [
            .overlappingAttempts, .interruptedAttempt, .lostAttempt, .earlyTimeout, .failedAttempt, .hungAttempt,
            .deferredAttempt,
        ]
    }

    package let kind: Kind
    /// Names the actor or the job in the same way in each run: "order/17", or "charge of order/17".
    package let subject: String
    /// Nil for a job.
    fileprivate var actor: (kind: String, key: String)?
    /// How long it may hold up the program, beyond its delay.
    package var aftermath = Duration.zero
    /// Whether it is one of a few in a row that lead to another outcome.
    package var continuesSeries = false

    package init(_ kind: Kind, actor: (kind: String, key: String)) {
        self.kind = kind
        self.actor = actor
        subject = "\(actor.kind)/\(actor.key)"
    }

    init(_ kind: Kind, _ actor: ActorKey, aftermath: Duration = .zero) {
        self.init(kind, actor: (actor.kind.text, actor.key.text))
        self.aftermath = aftermath
    }

    /// The job's key is left out, because it depends on the server that has started the job.
    init(_ kind: Kind, _ job: StartedJob, aftermath: Duration = .zero) {
        self.kind = kind
        subject = "\(KindName(job.id.kind).name) of \(job.starter.kind.text)/\(job.starter.key.text)"
        self.aftermath = aftermath
    }
}

extension DurableOptions {
    /// Adds a source, which decides the surprises that the earlier sources do not cause.
    package mutating func addSurprises(_ source: @escaping Surprise.Source) {
        changeHooks { hooks in hooks.surprises = { [earlier = hooks.surprises] in earlier?($0) ?? source($0) } }
    }

    /// Lets the next turns of chosen actors hang for a time. A handler cannot do that in a simulation.
    package mutating func delayTurns(_ delay: @escaping @Sendable (_ kind: String, _ key: String) -> Duration?) {
        addSurprises { $0.kind == .lateTurn ? $0.actor.flatMap(delay) : nil }
    }
}
