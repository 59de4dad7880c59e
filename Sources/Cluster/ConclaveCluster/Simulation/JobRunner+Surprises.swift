import Conclave
import ConclaveClusterState

// An exploration changes and delays the events and effects of the core: see `Surprise`.
extension JobRunner {
    /// What follows the delay of a surprise.
    enum SurpriseStep: Sendable {
        case requestCancellation
        /// The work may be suspended. The next such moment follows after this time, if there is one.
        case moment(next: Duration?)
        case stopWorker
        case report(RunningClaim, [UInt8])
    }

    /// An exploration tries to use up a job's attempts if it has at most this many.
    private static let fewAttempts = 5

    /// How long the claim's worker waits before the work. The attempt may time out meanwhile.
    func lateness(of record: JobRecord) -> Duration? {
        guard let surprises = registry.options.hooks?.surprises, record.needsSlot, let backoff = backoff(of: record)
        else { return nil }
        return surprises(Surprise(.lateAttempt, record.job, aftermath: backoff))
    }

    /// A late attempt times out during its delay, or gets all its time. Otherwise it could fail after the faults.
    func timeout(ofAttemptLateBy delay: Duration?) -> Duration {
        let timeout = core.options.timeout
        guard let delay, delay < timeout else { return timeout }
        return timeout + delay
    }

    mutating func delayCancellations(in update: inout JobUpdate, _ context: borrowing Context<Message>) {
        guard let surprises = registry.options.hooks?.surprises else { return }
        for index in update.claims.indices {
            guard let record = update.claims[index].record, record.isCancelled, record.end == nil,
                let token = record.claim?.token, let worker = workers[token], core.works[token]?.cancellation == nil
            else { continue }
            if !worker.isCancelledLate {
                guard let delay = surprises(Surprise(.lateCancellation, record.job)) else { continue }
                workers[token]?.isCancelledLate = true
                context.after(delay, send: .surprise(token, .requestCancellation))
            }
            update.claims[index].record?.isCancelled = false
        }
    }

    /// Returns false if the caller must pass the exit to the core.
    mutating func intercepts(_ exit: JobRunnerCore.Exit, of worker: Worker, _ context: borrowing Context<Message>)
        -> Bool
    {
        let claim = worker.claim
        if let kind = worker.endedBy { return replaces(exit, of: claim, after: kind) }
        guard let surprises = registry.options.hooks?.surprises, case .returned(let value) = exit,
            claim.record.needsSlot,
            core.works[claim.token]?.cancellation == nil
        else { return false }
        if let delay = surprises(Surprise(.lateResult, claim.record.job)) {
            context.after(delay, send: .surprise(claim.token, .report(claim, value)))
        } else {
            reportUnlessLost(value, of: claim)
        }
        return true
    }

    mutating func take(_ step: SurpriseStep, _ token: UInt64, _ context: borrowing Context<Message>) {
        switch step {
        case .requestCancellation: core.cancel(token, for: .request)
        case .moment(let next): offerEndings(of: token, next: next, context)
        case .stopWorker: workers[token]?.actor.stop()
        case .report(let claim, let value): reportUnlessLost(value, of: claim)
        }
    }

    private mutating func reportUnlessLost(_ value: [UInt8], of claim: RunningClaim) {
        let record = claim.record
        if let backoff = backoff(of: record) {
            var surprise = Surprise(.timedOutAttempt, record.job, aftermath: backoff)
            surprise.continuesSeries = record.failures > 0 && core.options.attempts ?? .max <= Self.fewAttempts
            if registry.options.hooks?.surprises?(surprise) != nil {
                core.cancel(claim.token, for: .timeout)
                return end(claim, .stopped)
            }
        }
        guard registry.options.hooks?.surprises?(Surprise(.repeatedAttempt, record.job)) != nil else {
            return end(claim, .returned(value))
        }
        // The attempt counts. A crash would also lose its last checkpoint.
        log.record(.reported(.outcome(value), record))
        core.ended(claim.token, .stopped)
    }

    /// The delay after a timeout of this attempt. Nil if the job would wait for an operator, because that never heals.
    func backoff(of record: JobRecord) -> Duration? {
        switch core.options.result(of: .timedOut, core.options.timeoutError, record) {
        case .failed(_, .retry(let delay)), .failed(_, .lastRetry(let delay)): .microseconds(delay)
        case .failed(_, .end): .zero
        default: nil
        }
    }
}
