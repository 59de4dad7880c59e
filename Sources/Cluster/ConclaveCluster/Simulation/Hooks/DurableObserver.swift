import Conclave
import ConclaveClusterState

/// Sees the messages, states and results of turns and attempts, for the story of a simulated run.
///
/// Unlike a `DurableInstrument`, it adds nothing to calls and commits, so a run is the same with and without it.
package protocol DurableObserver: Sendable {
    /// Called before the handler. Returns what to call after it, if anything.
    func turnBegins(_ message: Any, state: Any) -> ((ObservedTurn) -> Void)?

    /// The owner has learned that the latest turn with this `ObservedTurn.input` is committed.
    func turnIsCommitted(input: String)

    /// Called in the attempt's task. Returns what to call there with its result.
    func attemptBegins(_ attempt: JobAttempt, kind: String, starter: String?, input: Any) -> (Result<Any, any Error>) ->
        Void

    func checkpointIsSaved(_ value: Any, by attempt: JobAttempt, kind: String)

    /// This build cannot read the message or the state, so no handler has run.
    func turnCannotBegin(_ turn: ObservedTurn)

    /// The server of the caller has the outcome of a call. `failure` is nil if a handler has run.
    func callEnds(key: String, isAsk: Bool, failure: (any Error)?)
}

/// Lets an exploration follow one attempt.
final class AttemptObserver: Sendable {
    let job: StartedJob
    private let observer: (any DurableObserver)?
    /// Called when the work begins, and at each checkpoint.
    let onStep: @Sendable (_ isFirst: Bool) -> Void

    init(_ job: StartedJob, _ observer: (any DurableObserver)?, onStep: @escaping @Sendable (Bool) -> Void) {
        self.job = job
        self.observer = observer
        self.onStep = onStep
    }

    func saved(_ value: Any, by attempt: JobAttempt) {
        observer?.checkpointIsSaved(value, by: attempt, kind: KindName(job.id.kind).name)
        onStep(false)
    }
}

/// One run of a handler, before its commit.
package struct ObservedTurn {
    package enum Origin { case caller, send, timer, job }

    package enum Effect {
        case send(kind: String, key: String)
        case notice(recipient: String)
        case startTimer(String)
        case cancelTimer(String)
        case startJob(kind: String, key: String)
        case cancelJob(kind: String, key: String)
        case delete
        case setAside
    }

    package let kind: String
    package let key: String
    /// Identifies the call or the inbox item. It is the same if the turn runs again.
    package let input: String
    package let origin: Origin
    package let effects: [Effect]
    /// Nil unless the turn stores a state.
    package let newState: Any?
    package let failure: String?
}

extension DurableOptions {
    /// The same work, which the observer sees.
    func observed<Input: Sendable, Value: Sendable>(
        _ work: @escaping @Sendable (Input, JobAttempt) async throws -> Value,
        kind: String
    ) -> @Sendable (Input, JobAttempt) async throws -> Value {
        guard let observer = hooks?.observer else { return work }
        return { input, attempt in
            let end = observer.attemptBegins(
                attempt,
                kind: kind,
                starter: attempt.observer?.job.starter.key.text,
                input: input
            )
            do {
                let value = try await work(input, attempt)
                end(.success(value))
                return value
            } catch {
                end(.failure(error))
                throw error
            }
        }
    }
}
