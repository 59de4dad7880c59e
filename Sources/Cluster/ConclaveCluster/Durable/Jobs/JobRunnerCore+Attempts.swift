// From a claim to the end of its worker.
extension JobRunnerCore {
    /// How a worker has ended.
    enum Exit {
        /// With the message for the starter.
        case returned([UInt8])
        case threw(any Error)
        case unreadable(any Error)
        case trapped
        /// It was stopped or killed before it had a result.
        case stopped
        /// Spawning fails only while the server stops.
        case notSpawned
    }

    /// Without it, a job whose work always hangs would take one more slot with each attempt.
    private static let abandonedLimitOfJob = 2

    mutating func begin(_ work: Work) {
        if work.record.needsSlot {
            // The table learns of an abandoned worker only with the next batch.
            guard slots.hasRoom else { return report(.returned, of: work) }
            guard slots.abandoned[work.key] ?? 0 < Self.abandonedLimitOfJob else {
                let error = ClusterError(.limit, "two earlier attempts ignore their cancellation, and still run")
                return report(options.result(of: error, work.record), of: work)
            }
            slots.take()
        }
        let earlier = works.updateValue(work, forKey: work.token)
        precondition(earlier == nil, "a claim has one worker")
        effects.append(.begin(work.token, work.record))
    }

    /// A process that is only cut off or paused has not crashed.
    mutating func judge(_ work: Work, _ members: MemberStatus) {
        let ended = work.record.losses.map { members.hasEnded($0.process) }
        let isCertain = ended.last == true && ended.count { $0 } >= 3
        report(isCertain ? .crashed : .postponed(times.longWait.microseconds), of: work)
    }

    /// Call this before each tick, and before each other event of the worker, if it has a new checkpoint.
    mutating func saved(_ checkpoint: [UInt8], by token: UInt64, at time: Nanoseconds) {
        guard var work = works[token] else { return }
        work.newCheckpoint = checkpoint
        work.savedCheckpointAt = time
        works[token] = work
    }

    mutating func timedOut(_ token: UInt64, at now: Nanoseconds) {
        guard let work = works[token], work.cancellation == nil else { return }
        if options.checkpointRestartsTimeout, let savedAt = work.savedCheckpointAt {
            let left = options.timeout - .nanoseconds(now.since(savedAt))
            if left > .zero { return effects.append(.extend(token, left)) }
        }
        cancel(token, for: .timeout)
    }

    /// Does nothing unless the claim's work runs and is not cancelled yet.
    mutating func cancel(_ token: UInt64, for reason: Cancellation) {
        guard let work = works[token], work.cancellation == nil else { return }
        works[token]?.cancellation = reason
        effects.append(.cancel(token))
    }

    /// Lets the job continue without a worker that ignores its cancellation.
    mutating func overdue(_ token: UInt64) {
        guard let work = works[token], let reason = work.cancellation else { return }
        effects.append(.log(.hung(work.record.job)))
        if graceEndsAt != nil { effects.append(.kill(token)) }
        report(result(of: work, cancelledFor: reason), of: work, isAbandoned: true)
        abandon(token)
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
        switch (exit, work.cancellation) {
        case (.returned(let message), _): report(.outcome(message), of: work)
        case (.trapped, _): report(.crashed, of: work)
        case _ where work.isAbandoned: break
        case (.unreadable(let error), _):
            report(.unreadable("the build on \(process.server) cannot read the job: \(error)".shortened), of: work)
        case (.notSpawned, _): report(.returned, of: work)
        // Making a message is synchronous, so this worker was stopped before it began.
        case (.stopped, _) where !isAttempt: report(.returned, of: work)
        case (_, let reason?): report(result(of: work, cancelledFor: reason), of: work)
        case (.threw(let error), nil) where isAttempt: report(options.result(of: error, work.record), of: work)
        case (.threw(let error), nil):
            effects.append(.log(.cannotEnd(work.record.job, error)))
            report(.crashed, of: work)
        case (.stopped, nil): report(.released, of: work)
        }
    }

    private func result(of work: Work, cancelledFor reason: Cancellation) -> JobReport.Result {
        guard reason == .timeout else { return .released }
        return work.record.needsSlot ? options.result(of: options.timeoutError, work.record) : .crashed
    }

    mutating func report(_ result: JobReport.Result, of work: Work, isAbandoned: Bool = false) {
        effects.append(.log(.reported(result, work.record)))
        var report = JobReport(key: work.key, token: work.token, result: result, checkpoint: work.newCheckpoint)
        report.isAbandoned = isAbandoned
        outbox.add(report)
    }
}
