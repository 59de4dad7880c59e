import ConclaveClusterState

// From a claim to the end of its worker.
extension JobRunnerCore {
    /// How a worker has ended.
    enum Exit {
        /// The work has returned this message for the starter.
        case returned([UInt8])
        /// The task was cancelled when the work returned, so the value may be partial.
        case returnedCancelled([UInt8])
        case threw(any Error)
        case unreadable(any Error)
        case trapped
        /// It was stopped or killed before it had a result.
        case stopped
        /// Spawning fails only while the server stops.
        case notSpawned
    }

    mutating func begin(_ work: Work) {
        if work.record.needsSlot {
            // The table learns of an abandoned worker only with the next batch.
            guard slots.hasCapacity else { return report(.returned, of: work) }
            // Without these limits, a job whose work always hangs would take one more slot with each attempt.
            let hungHere = slots.abandoned[work.key] ?? 0
            guard hungHere < JobLimit.hungAttempts else {
                let text = "two earlier attempts ignore their cancellation, and still run"
                return end(work, as: .hung, ClusterError(.limit, text))
            }
            let hungElsewhere = work.record.history.hungOn.count { $0 != process.process }
            let wouldTakeLastSlot = hungElsewhere > 0 && slotsOfCluster <= 1
            guard !wouldTakeLastSlot, hungHere + hungElsewhere < JobLimit.hungAttempts else {
                let delay = min(options.backoff.maximum, .nanoseconds(times.longWait))
                return report(.postponed(delay.microseconds), of: work)
            }
            slots.take()
        }
        let earlier = works.updateValue(work, forKey: work.token)
        precondition(earlier == nil, "a claim has one worker")
        emit(.begin(work.token, work.record))
    }

    /// Decides about a job that `isBlamed`.
    mutating func judge(_ work: Work, _ members: MemberStatus) {
        let ended = work.record.losses.map { members.hasEnded($0.process) }
        guard ended.last == true, Blame(losses: ended.count, crashes: ended.count { $0 }).isConfirmed else {
            return report(.postponed(times.longWait.microseconds), of: work)
        }
        guard !options.endsBlamedJobs, work.record.end == nil else { return report(.crashed, of: work) }
        report(.failed("its server failed \(ended.count) times while it ran".shortened, .pause), of: work)
    }

    /// Call this before each tick, and before each other event of the worker, if it has a new checkpoint.
    mutating func saved(_ checkpoint: [UInt8], by token: UInt64, at time: Nanoseconds) {
        guard var work = works[token] else { return }
        work.newCheckpoint = checkpoint
        work.savedCheckpointAt = time
        work.hasProgress = checkpoint != work.record.checkpoint
        works[token] = work
    }

    mutating func timedOut(_ token: UInt64, at now: Nanoseconds) {
        guard let work = works[token], work.cancellation == nil else { return }
        if options.checkpointRestartsTimeout, let savedAt = work.savedCheckpointAt {
            let left = options.timeout - .nanoseconds(now.since(savedAt))
            if left > .zero { return emit(.extend(token, left)) }
        }
        cancel(token, for: .timeout)
    }

    /// Does nothing unless the claim's work runs and is not cancelled yet.
    mutating func cancel(_ token: UInt64, for reason: Cancellation) {
        guard let work = works[token], work.cancellation == nil else { return }
        works[token]?.cancellation = reason
        emit(.cancel(token))
    }

    /// Lets the job continue without a worker that ignores its cancellation.
    mutating func overdue(_ token: UInt64) {
        guard let work = works[token], let reason = work.cancellation else { return }
        emit(.log(.hung(work.record.job)))
        if graceEndsAt != nil { emit(.kill(token)) }
        end(work, cancelledFor: reason, stillRuns: true)
        abandon(token)
        reportHungAttempts(of: work.key)
    }

    mutating func abandon(_ token: UInt64) {
        guard let work = works[token], !work.isAbandoned else { return }
        precondition(work.cancellation != nil, "only a cancelled worker is abandoned")
        works[token]?.isAbandoned = true
        if work.record.needsSlot { slots.abandon(work.key) }
    }

    mutating func ended(_ token: UInt64, _ exit: Exit) {
        guard let work = works.removeValue(forKey: token) else { preconditionFailure("a worker ends once") }
        let isAttempt = work.record.needsSlot
        if isAttempt { slots.free(work.key, isAbandoned: work.isAbandoned) }
        if work.isAbandoned { reportHungAttempts(of: work.key) }
        if work.isRemoved, isAttempt {
            switch exit {
            case .returned, .returnedCancelled: emit(.log(.outlivedRecord(work.record.job)))
            default: break
            }
        }
        let acceptsAnyValue = work.cancellation == .request || options.acceptsInterruptedValues || !isAttempt
        switch (exit, work.cancellation) {
        case (.returned(let message), _): report(.outcome(message), of: work)
        case (.returnedCancelled(let message), _) where acceptsAnyValue: report(.outcome(message), of: work)
        case (.trapped, _): report(.crashed, of: work)
        case _ where work.isAbandoned: break
        case (.unreadable(let error), _):
            report(.unreadable("the build on \(process.server) cannot read the job: \(error)".shortened), of: work)
        case (.notSpawned, _): report(.returned, of: work)
        // Making a message is synchronous, so this worker was stopped before it began.
        case (.stopped, _) where !isAttempt: report(.returned, of: work)
        case (_, let reason?): end(work, cancelledFor: reason, stillRuns: false)
        case (.returnedCancelled, nil): end(work, as: .failed, CancellationError())
        case (.threw(let error as JobRetry), nil) where isAttempt: end(work, as: .askedToWait, error)
        case (.threw(let error), nil) where isAttempt: fail(work, as: .failed, error)
        case (.threw(let error), nil):
            emit(.log(.cannotEnd(work.record.job, error)))
            report(.crashed, of: work)
        case (.stopped, nil): end(work, as: .interrupted, CancellationError())
        }
    }

    private mutating func end(_ work: Work, cancelledFor reason: Cancellation, stillRuns: Bool) {
        guard reason == .timeout else { return end(work, as: .interrupted, CancellationError(), stillRuns: stillRuns) }
        guard work.record.needsSlot else { return report(.crashed, of: work, isAbandoned: stillRuns) }
        guard stillRuns else { return fail(work, as: .timedOut, options.timeoutError) }
        end(work, as: .hung, options.timeoutError, stillRuns: true)
    }

    /// - Parameter ending: applies unless the work has made progress that the cluster can store.
    private mutating func fail(_ work: Work, as ending: JobEnding, _ error: any Error) {
        guard work.hasProgress else { return end(work, as: ending, error) }
        let fallback = JobReport.Fallback(result: options.result(of: ending, error, work.record), ending: ending)
        let result = options.result(of: .failedAfterProgress, error, work.record)
        report(result, of: work, ending: .failedAfterProgress, fallback: fallback)
    }

    private mutating func end(_ work: Work, as ending: JobEnding, _ error: any Error, stillRuns: Bool = false) {
        report(options.result(of: ending, error, work.record), of: work, ending: ending, isAbandoned: stillRuns)
    }

    private mutating func reportHungAttempts(of job: ClusterName) {
        let count = slots.abandoned[job] ?? 0
        precondition(count <= JobLimit.hungAttempts, "no attempt begins beside two that hang")
        outbox.hungAttempts[job] = count
    }

    mutating func report(
        _ result: JobReport.Result,
        of work: Work,
        ending: JobEnding? = nil,
        fallback: JobReport.Fallback? = nil,
        isAbandoned: Bool = false
    ) {
        emit(.log(.reported(result, work.record)))
        var report = JobReport(key: work.key, token: work.token, result: result, checkpoint: work.newCheckpoint)
        report.isAbandoned = isAbandoned
        report.ending = ending
        report.fallback = fallback
        report.replacedBytes = work.storedCheckpointBytes
        if case .outcome = result {
            report.replacedBytes += work.record.job.stored.bytes.count + work.record.job.stored.cancellation.count
        }
        outbox.add(report)
    }
}
