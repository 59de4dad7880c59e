import RaftCore

// Which process gets which job, and what its reports do. A process gets claims only in its own commands, which prove
// that it lives.
extension JobTable {
    mutating func apply(_ batch: JobBatch, at now: Microseconds, _ ownership: Ownership) {
        guard batch.sequence > kinds[batch.kind]?.runners[batch.runner]?.sequence ?? 0 else { return }
        kinds[batch.kind, default: JobsOfKind()].runners[batch.runner] =
            JobsOfKind.Runner(sequence: batch.sequence, slots: batch.slots, pace: batch.pace)
        changes.kinds.insert(batch.kind)
        let runners = kinds[batch.kind]?.activeRunners(ownership) ?? []
        for report in batch.reports {
            let id = ActorKey(kind: batch.kind, key: report.key)
            guard self[id]?.isFinished == false else { continue }
            change(id) { [version] in $0.take(report, from: batch.runner, among: runners, at: now, version) }
        }
        for (key, count) in batch.hungAttempts.sorted(by: { $0.key < $1.key }) {
            let id = ActorKey(kind: batch.kind, key: key)
            guard let record = self[id], !record.isFinished else { continue }
            let others = record.history.hungOn.filter { $0 != batch.runner.process }
            let all = others + repeatElement(batch.runner.process, count: count)
            change(id) { $0.history.hungOn = all.suffix(JobLimit.hungAttempts) }
        }
        claim(batch.kind, for: batch.runner, at: now, ownership)
    }

    /// Gives the process as many due jobs as it has capacity for, but only its share of them. So they spread over the
    /// servers, and a process that still has capacity asks again.
    mutating func claim(
        _ kind: ClusterName,
        for process: ServerProcess,
        at now: Microseconds,
        _ ownership: Ownership
    ) {
        ringAlarms(of: kind, at: now)
        guard let runners = kinds[kind]?.activeRunners(ownership), runners.contains(process) else { return }
        let share = ((kinds[kind]?.waitingCount ?? 0) + runners.count - 1) / runners.count
        let pace = kinds[kind]?.pace(among: runners)
        for _ in 0..<share {
            let due = offers(of: kind, to: process, among: runners).filter { $0.time <= now }
            guard let job = due.min(by: { $0.position < $1.position })?.job else { return }
            if let record = self[job.id] { kinds[kind]?.endTurnOfOtherRetries(after: record, counter: &counter) }
            let token = next()
            change(job.id, endsTurn: true) {
                $0.state = .running(JobClaim(holder: process, token: token, grantedAt: now, takesSlot: $0.needsSlot))
                if $0.needsSlot { $0.attempts += 1 }
                if !$0.history.hungOn.isEmpty { $0.history.hungOn.removeAll { !runners.map(\.process).contains($0) } }
            }
            if let pace, self[job.id]?.needsSlot == true {
                pacedAt[kind] = pace.schedule(after: pacedAt[kind], at: now)
            }
        }
    }

    /// When the process should send a batch, to claim a job or to let a delay end. 0 means at once.
    package func claimsAt(_ kind: ClusterName, for process: ServerProcess, _ ownership: Ownership) -> Microseconds? {
        guard let jobs = kinds[kind], case let runners = jobs.activeRunners(ownership), runners.contains(process)
        else { return nil }
        let times = offers(of: kind, to: process, among: runners).map(\.time)
        return (times + [jobs.alarms.first?.time].compactMap { $0 }).min()
    }

    /// The first job of each queue from which the process may claim, and from when it may.
    private func offers(of kind: ClusterName, to process: ServerProcess, among runners: [ServerProcess])
        -> [(time: Microseconds, position: FairQueue.RotationPosition, job: StartedJob)]
    {
        guard let jobs = kinds[kind], !jobs.queues.isEmpty, let slots = jobs.runners[process]?.slots else { return [] }
        let claims = jobs.claims[process] ?? JobsOfKind.Claims()
        let allowedAt = jobs.pace(among: runners).flatMap { pace in
            pacedAt[kind].map { pace.allowsClaim(after: $0, by: process, among: runners) }
        }
        // No retry waits for a server whose slots all hang.
        func canRun(_ runner: ServerProcess) -> Bool { !version.recordsJobEndings || jobs.runners[runner]?.slots != 0 }
        return jobs.queues.compactMap { conditions, queue in
            let hasCapacity =
                conditions.needsSlot
                ? claims.takenSlots < slots : claims.keys.count - claims.takenSlots < JobLimit.endings
            guard hasCapacity, conditions.admits(process, among: runners.filter(canRun)), let first = queue.first,
                let time = beginsAt(conditions.separation, on: process, waitingCount: queue.count)
            else { return nil }
            return (conditions.needsSlot ? max(time, allowedAt ?? 0) : time, first.position, first.job)
        }
    }

    /// When a job may begin beside the suspects that the process runs. Nil if it must wait for their end.
    private func beginsAt(_ separation: JobRecord.Separation, on process: ServerProcess, waitingCount: Int)
        -> Microseconds?
    {
        guard separation != .none, let running = suspects[process]?.values else { return 0 }
        guard separation == .staggered, !running.contains(where: \.isAlone) else { return nil }
        let gap = min(JobLimit.stagger.longest, JobLimit.stagger.total / UInt64(waitingCount))
        return running.map(\.claim.grantedAt).max().map { $0 + gap }
    }

    private mutating func ringAlarms(of kind: ClusterName, at now: Microseconds) {
        for _ in 0..<JobLimit.perCommand {
            guard let alarm = kinds[kind]?.alarms.first, alarm.time <= now else { return }
            change(alarm.job.id) { if $0.state == .waiting { $0.preference = nil } else { $0.state = .waiting } }
        }
    }
}

extension JobsOfKind.Conditions {
    fileprivate func admits(_ process: ServerProcess, among runners: @autoclosure () -> [ServerProcess]) -> Bool {
        guard !unreadableFor.contains(process.process) else { return false }
        if let reservedFor, reservedFor != process.server { return false }
        return !avoids.contains(process.server)
            || !runners().contains { !avoids.contains($0.server) && !unreadableFor.contains($0.process) }
    }
}

extension JobRecord {
    /// A value or a trap counts even if its claim has ended. Any other late report only shows that its process lives.
    fileprivate mutating func take(
        _ report: JobReport,
        from process: ServerProcess,
        among runners: [ServerProcess],
        at now: Microseconds,
        _ version: StoredVersion
    ) {
        if case .outcome(let message) = report.result {
            if version.recordsJobEndings, message.count > JobLimit.smallReportBytes { forgetInput() }
            return state = .finished(message)
        }
        if report.isAbandoned { needsIsolation = true }
        if report.result == .crashed, end == nil { return endWithoutValue(.crashed) }
        // With `claim` in place of this pattern, the optimizer of Swift 6.3.1 crashes.
        guard case .running(let held) = state, held.token == report.token else {
            return losses.removeAll { $0.process == process }
        }
        if !report.checkpoint.isEmpty, report.checkpoint != checkpoint {
            checkpoint = report.checkpoint
            // Work that makes progress will end, even if it crashes now and then.
            if attempts <= failures + JobLimit.interruptions { losses = [] }
        }
        if version.recordsJobEndings, separation != .none, now.since(held.grantedAt) >= history.probation {
            losses = []
        }
        if report.result == .running { return }
        if let ending = report.ending { history.record(ending, of: held, failures: failures) }
        lastServer = process.server
        state = .waiting
        if preference?.server != nil { preference = nil }
        switch report.result {
        case .outcome, .running, .released: break
        case .returned: if held.takesSlot { attempts -= min(attempts, 1) }
        case .unreadable(let reason):
            if held.takesSlot { attempts -= min(attempts, 1) }
            if end != .failed { lastError = reason }
            let present = unreadableFor.filter { other in runners.contains { $0.process == other } }
            unreadableFor = Set(present + [process.process]).sorted()
            preference = nil
        case .postponed(let delay):
            if version.recordsJobEndings, held.takesSlot { attempts -= min(attempts, 1) }
            state = .delayed(until: min(now + delay, DurableLimit.time))
        case .crashed:
            // `message(for:)` is at fault, so only a new build helps.
            state = .paused
            losses = []
        case .failed(let reason, let next):
            let isLast = if case .lastRetry = next { true } else { false }
            let changesServer = isLast || (report.ending ?? .failed).rule?.server == .another
            if !isCancelled {
                fail(reason, next, on: process.server, preferring: changesServer ? runners : [], at: now)
            }
        }
        if isCancelled, state != .paused { makeWaiting() }
    }

    /// A large value takes the memory of the job, even while it waits for capacity in the starter's inbox.
    private mutating func forgetInput() {
        let stored = StoredJob(job.id, bytes: [], trace: job.stored.trace)
        job = StartedJob(stored, starter: job.starter, number: job.number, startedAt: job.startedAt)
        checkpoint = []
    }

    private mutating func fail(
        _ reason: [UInt8],
        _ next: JobReport.Next,
        on server: NodeID,
        preferring runners: [ServerProcess],
        at now: Microseconds
    ) {
        failures += 1
        lastError = reason
        losses = []
        preference = nil
        switch next {
        case .end: endWithoutValue(.failed)
        case .pause: state = .paused
        case .retry(let delay), .lastRetry(let delay):
            let due = min(now + delay, DurableLimit.time)
            state = .delayed(until: due)
            let others = runners.map(\.server).filter { $0 != server }
            guard !others.isEmpty else { return }
            repeatedFailures = failedOn.contains(server) ? repeatedFailures + 1 : 0
            // Once it has failed everywhere, the fault is not a server's.
            let kept = others.allSatisfy(failedOn.contains) ? [] : others.filter(failedOn.contains)
            failedOn = (kept + [server]).sorted()
            let time = JobLimit.avoidance[Int(min(repeatedFailures, UInt64(JobLimit.avoidance.count - 1)))]
            // A broken server is always idle, and must not use up a job's attempts.
            let until = next == .lastRetry(after: delay) ? DurableLimit.time : min(due + time, DurableLimit.time)
            preference = Preference(server: nil, until: until)
        }
    }
}
