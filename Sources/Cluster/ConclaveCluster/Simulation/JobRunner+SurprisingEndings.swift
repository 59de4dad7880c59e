import Conclave
import ConclaveClusterState

// An exploration may end an attempt while its work is suspended: at its begin, after each checkpoint, and at gaps that
// double. The seed chooses the first gap, so the seeds together reach each moment of the work.
extension JobRunner {
    private struct InjectedFailure: Error, CustomStringConvertible {
        let description = "the simulation has failed this attempt"
    }

    /// Nil outside of an exploration.
    func observer(of claim: RunningClaim, _ context: borrowing Context<Message>) -> AttemptObserver? {
        guard let seed = registry.options.hooks?.surpriseSeed else { return nil }
        let job = claim.record.job
        let random = (seed.mixed &+ UInt64(job.starter.key.tag) &+ claim.record.attempts).mixed
        let gap = Duration.microseconds(2000 + random % 2000)
        return AttemptObserver(job, registry.options.hooks?.observer) {
            [myself = context.myself, token = claim.token] isFirst in
            myself.send(.surprise(token, .moment(next: isFirst ? gap : nil)))
        }
    }

    mutating func offerEndings(of token: UInt64, next: Duration?, _ context: borrowing Context<Message>) {
        guard let worker = workers[token], worker.endedBy == nil, !worker.claim.hasResult,
            core.works[token]?.cancellation == nil
        else { return }
        let record = worker.claim.record
        for kind in Surprise.Kind.endings {
            guard let aftermath = aftermath(of: kind, record),
                let delay = registry.options.hooks?.surprises?(Surprise(kind, record.job, aftermath: aftermath))
            else { continue }
            return cause(kind, of: worker, delay: delay, context)
        }
        if let next { context.after(next, send: .surprise(token, .moment(next: next * 2))) }
    }

    /// Returns false if the caller must pass the exit to the core.
    mutating func replaces(_ exit: JobRunnerCore.Exit, of claim: RunningClaim, after kind: Surprise.Kind) -> Bool {
        switch (kind, exit) {
        case (.lostAttempt, _): core.ended(claim.token, .stopped)
        case (.failedAttempt, _): end(claim, .threw(InjectedFailure()))
        case (.deferredAttempt, _): end(claim, .threw(JobRetry("\(InjectedFailure())", after: .zero)))
        case (.hungAttempt, .returned(let value)): end(claim, .returnedCancelled(value))
        default: return false
        }
        return true
    }

    /// Nil if the contract rules this ending out, or if the job would not recover from it.
    private func aftermath(of kind: Surprise.Kind, _ record: JobRecord) -> Duration? {
        if kind == .hungAttempt || kind == .overlappingAttempts {
            // Work that reacts to its cancellation overlaps only across servers.
            // A second overlap would fail the next attempt.
            guard replica.view.content.ownership.memberships.count > 1, core.options.stallGrace > .zero,
                !record.needsIsolation, core.slotsOfCluster > 2, core.graceEndsAt == nil
            else { return nil }
        }
        return [.interruptedAttempt, .lostAttempt, .overlappingAttempts].contains(kind) ? .zero : backoff(of: record)
    }

    private mutating func cause(
        _ kind: Surprise.Kind,
        of worker: Worker,
        delay: Duration,
        _ context: borrowing Context<Message>
    ) {
        let token = worker.claim.token
        workers[token]?.endedBy = kind
        switch kind {
        case .interruptedAttempt, .lostAttempt: core.cancel(token, for: .interruption)
        case .earlyTimeout: core.cancel(token, for: .timeout)
        case .failedAttempt, .deferredAttempt: worker.actor.stop()
        case .hungAttempt, .overlappingAttempts:
            readCheckpoint(of: worker.claim)
            core.cancel(token, for: kind == .hungAttempt ? .timeout : .interruption)
            core.overdue(token)
            context.after(delay, send: .surprise(token, .stopWorker))
            var effects: [JobRunnerCore.Effect] = []
            core.takeEffects(into: &effects)
            // The work gets no cancellation yet, so the log must not say that it ignores one.
            for case .log(.reported(let result, let record)) in effects { log.record(.reported(result, record)) }
        default: preconditionFailure("\(kind) ends no attempt")
        }
    }
}
