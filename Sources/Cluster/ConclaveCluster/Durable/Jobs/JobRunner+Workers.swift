import Conclave

// From a claim to the end of its worker.
extension JobRunner {
    /// Without it, a job whose work always hangs would take one more slot with each attempt.
    private static let abandonedLimitOfJob = 2

    mutating func begin(_ claim: RunningClaim, _ context: borrowing Context<Message>) {
        let record = claim.record
        // A rejoining server may have lifted the blame since the claim.
        guard record.claim?.takesSlot == record.needsSlot else { return report(.returned, of: claim) }
        if record.isBlamed { return report(verdict(on: record), of: claim) }
        if record.needsSlot {
            // The table learns of an abandoned worker only with the next batch.
            guard slots.taken < options.limit else { return report(.returned, of: claim) }
            guard slots.abandoned.count(where: { $0 == claim.key }) < Self.abandonedLimitOfJob else {
                let error = ClusterError(.limit, "two earlier attempts ignore their cancellation, and still run")
                return report(options.result(of: error, record), of: claim)
            }
        }
        let delay = lateness(of: record)
        // Spawning fails only while this server stops.
        guard let worker = try? spawn(claim, delay: delay, context) else { return report(.returned, of: claim) }
        let token = claim.token
        context.monitor(worker) { .workerEnded(token, $0) }
        let timer = context.after(timeout(ofAttemptLateBy: delay), send: .timedOut(token))
        works[token] = Work(claim: claim, worker: worker, timer: timer)
        if record.needsSlot { slots.taken += 1 }
        worker.send(.init())
    }

    /// A process that is only cut off or paused has not crashed.
    private func verdict(on record: JobRecord) -> JobReport.Result {
        let members = parts.memberStatus(parts.replicaView.content.ownership)
        let ended = record.losses.map { members.hasEnded($0.process) }
        return ended.last == true && ended.count { $0 } >= 3 ? .crashed : .postponed(parts.times.longWait.microseconds)
    }

    /// While a server is missing, a second one must not fail: that could end the majority.
    private mutating func spawn(_ claim: RunningClaim, delay: Duration?, _ context: borrowing Context<Message>) throws
        -> Worker
    {
        let behavior = JobWorker(claim: claim, code: code, instrument: parts.durable.instrument, delay: delay)
        guard context.system.forgoesTrapIsolation,
            claim.record.needsIsolation || parts.memberStatus(parts.replicaView.content.ownership).isAnyAbsent
        else { return try context.spawn { behavior } }
        return try isolation.system(parts, context).spawn { behavior }
    }

    mutating func timeOut(_ token: UInt64, _ context: borrowing Context<Message>) {
        guard let work = works[token], work.fallback == nil else { return }
        let record = work.claim.record
        guard record.needsSlot else { return cancel(token, .crashed, context) }
        var text = options.timeoutText
        if options.checkpointRestartsTimeout {
            let elapsed = work.claim.checkpoints.savedAt.map { Duration.nanoseconds(parts.now - $0) }
            if let elapsed, elapsed < options.timeout {
                works[token]?.timer = context.after(options.timeout - elapsed, send: .timedOut(token))
                return
            }
            text += " without a checkpoint"
        }
        cancel(token, options.result(of: ClusterError(.timeout, text), record), context)
    }

    /// Does nothing unless the claim's work runs and is not cancelled yet.
    mutating func cancel(_ token: UInt64, _ fallback: JobReport.Result, _ context: borrowing Context<Message>) {
        guard var work = works[token], work.fallback == nil else { return }
        context.cancel(work.timer)
        work.fallback = fallback
        work.timer = context.after(.nanoseconds(parts.times.patience), send: .overdue(token))
        works[token] = work
        work.worker.stop()
    }

    /// Lets the job continue without a worker that ignores its cancellation.
    mutating func abandon(_ token: UInt64, kills: Bool) {
        guard let work = works[token], let fallback = work.fallback else { return }
        let text = "ignores the cancellation of its task, and takes a slot until it returns. Let the work end early"
        log.write(.warning, work.claim.record.job, text)
        if kills { work.worker.kill() }
        report(fallback, of: work.claim, isAbandoned: true)
        markAbandoned(token)
    }

    mutating func markAbandoned(_ token: UInt64) {
        guard let work = works[token], !work.isAbandoned else { return }
        works[token]?.isAbandoned = true
        if work.claim.record.needsSlot { slots.abandoned.append(work.claim.key) }
    }

    mutating func ended(_ token: UInt64, _ reason: ExitReason, _ context: borrowing Context<Message>) {
        guard let work = works.removeValue(forKey: token) else { return }
        let claim = work.claim
        context.cancel(work.timer)
        if claim.record.needsSlot {
            slots.taken -= 1
            if work.isAbandoned, let index = slots.abandoned.firstIndex(of: claim.key) {
                slots.abandoned.remove(at: index)
            }
        }
        if let result = claim.finalResult(after: reason) { return finish(work, with: result, context) }
        guard !work.isAbandoned else { return }
        switch (work.fallback, claim.result) {
        case (_, .unreadable(let error)?):
            report(.unreadable("the build on \(parts.id) cannot read the job: \(error)".shortened), of: claim)
        // Making a message is synchronous, so this worker was stopped before it began.
        case (_, nil) where !claim.record.needsSlot: report(.returned, of: claim)
        case (let fallback?, _): report(fallback, of: claim)
        case (nil, .thrown(let error)?) where claim.record.needsSlot:
            report(options.result(of: error, claim.record), of: claim)
        case (nil, .thrown(let error)?):
            log.write(.error, claim.record.job, "cannot end: " + String(forLog: "\(error)".shortened))
            report(.crashed, of: claim)
        case (nil, .message?), (nil, nil): report(.released, of: claim)
        }
    }
}
