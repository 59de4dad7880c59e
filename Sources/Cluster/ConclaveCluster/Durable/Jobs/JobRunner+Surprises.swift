import Conclave

// What an exploration may do to an attempt: see `Surprise`.
extension JobRunner {
    /// An exploration tries to use up a job's attempts if it has at most this many.
    private static let fewAttempts = 5

    /// How long the claim's worker waits before the work. The attempt may time out meanwhile.
    func lateness(of record: JobRecord) -> Duration? {
        guard let surprises = parts.durable.surprises, record.needsSlot, let timeout = timeout(of: record)
        else { return nil }
        return surprises(Surprise(.lateAttempt, record.job, aftermath: timeout.backoff))
    }

    /// A late attempt times out during its delay, or gets all its time. Otherwise it could fail after the faults.
    func timeout(ofAttemptLateBy delay: Duration?) -> Duration {
        guard let delay, delay < options.timeout else { return options.timeout }
        return options.timeout + delay
    }

    mutating func followCancellation(_ token: UInt64, _ context: borrowing Context<Message>) {
        if let surprises = parts.durable.surprises, let work = works[token], work.fallback == nil {
            if work.isCancelledLate { return }
            if let delay = surprises(Surprise(.lateCancellation, work.claim.record.job)) {
                works[token]?.isCancelledLate = true
                context.after(delay, send: .lateCancellation(token))
                return
            }
        }
        cancel(token, .released, context)
    }

    /// Reports the value or the trap of a work that has ended.
    mutating func finish(_ work: Work, with result: JobReport.Result, _ context: borrowing Context<Message>) {
        let claim = work.claim
        guard let surprises = parts.durable.surprises, case .outcome = result, claim.record.needsSlot,
            work.fallback == nil
        else { return report(result, of: claim) }
        guard let delay = surprises(Surprise(.lateResult, claim.record.job)) else {
            return reportUnlessLost(result, of: claim)
        }
        context.after(delay, send: .lateResult(claim, result))
    }

    mutating func reportUnlessLost(_ value: JobReport.Result, of claim: RunningClaim) {
        let record = claim.record
        if let timeout = timeout(of: record) {
            var surprise = Surprise(.timedOutAttempt, record.job, aftermath: timeout.backoff)
            surprise.continuesSeries = record.failures > 0 && options.attempts ?? .max <= Self.fewAttempts
            if parts.durable.surprises?(surprise) != nil { return report(timeout.result, of: claim) }
        }
        guard parts.durable.surprises?(Surprise(.repeatedAttempt, record.job)) != nil else {
            return report(value, of: claim)
        }
        // The attempt counts. A crash would also lose its last checkpoint.
        log.note(value, of: record)
        _ = claim.checkpoints.takeNew()
        report(.released, of: claim)
    }

    /// What a timeout of this attempt leads to. Nil if the job would wait for an operator, because that never heals.
    private func timeout(of record: JobRecord) -> (result: JobReport.Result, backoff: Duration)? {
        let result = options.result(of: ClusterError(.timeout, options.timeoutText), record)
        switch result {
        case .failed(_, .retry(let delay)), .failed(_, .lastRetry(let delay)): return (result, .microseconds(delay))
        case .failed(_, .end): return (result, .zero)
        default: return nil
        }
    }
}
