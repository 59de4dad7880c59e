import ConclaveCluster
import ConclaveSimulation

/// A scripted test of a promise about jobs that holds only in a healthy cluster. It runs once, and must pass.
///
/// A *starter* is the durable actor that has started a job.
enum JobProbe: String, CaseIterable {
    /// One starter's backlog fills all slots within 0.4 s, and keeps them filled. Another starter's job waits for at
    /// most two rounds of it.
    case fairness
    /// No job returns to the server on which it has failed, although only that server has a free slot.
    case brokenServer = "broken server"
    /// After a `JobRetry`, the next attempt is not early, and at most 1.5 s late. It gets the failed attempt's last
    /// checkpoint.
    case namedDelay = "named delay"
    /// Two jobs pause after exactly three attempts. `retryJob` lets one finish, and `cancelJob` ends the other.
    case pause
    /// A deletion cancels the job of an earlier turn, and not that of its own turn. Both outcomes arrive.
    case deletion = "deleted starter"
    /// A pause of up to 4.5 s, or a partition of up to 4 s, restarts no job with the default `stallGrace`. The job
    /// outlasts its timeout, which each checkpoint restarts.
    case stall
    /// The same as `stall`, with the partition.
    case partition = "short partition"
    /// Each server in turn stops and restarts while all slots are taken. No job that needs less than `stopGrace` runs
    /// twice.
    case deployment
    /// After a kill, the next attempt has each checkpoint that was saved 1.5 s before it.
    case crash = "saved progress"
    /// The value that an attempt returns after its timeout does not count.
    case partialValue = "partial value"
    /// A starter whose jobs never end does not stop another starter's backlog.
    case slowStarter = "slow starter"
    /// A job that always hangs runs twice, and another job then begins at once.
    case hungJob = "hung job"
    /// After progress or a `JobRetry`, a retry takes the free slot of its last server.
    case busyServers = "retry beside busy servers"
    /// Three kills do not end a job. It succeeds after `retryJob`.
    case crashLoop = "crash loop"
    /// A starter's last new job waits for at most one retry for each of its jobs.
    case retries
    /// With a rate of five a second, 16 jobs begin over 3 to 5 s.
    case rate
    /// Seven failures after new checkpoints do not lengthen the backoff.
    case backoffAfterProgress = "backoff after progress"
    /// A backlog fills the memory during an outage, and then drains. Values that are smaller than their jobs commit
    /// even beyond the reserve, and larger ones use it. Ballast takes all but 128 KiB of the memory.
    case fullMemory = "full memory"
    /// The schedule of the article *Jobs* reports once a day, although daylight saving skips or repeats its hour. Its
    /// timers are 1 to 5 ms late.
    case dailySchedule = "daily schedule"

    /// The time that links and leaders get after the last fault has ended.
    private static let settlingTime = Duration.seconds(2)

    /// Does nothing if the probe needs a kind of fault that the run has not had. So a run keeps to its profile or plan.
    func run(_ deployment: Deployment<DurableProgram>, _ runState: RunState, _ jobWork: JobWork) async {
        guard deployment.servers.isWhole, self != .brokenServer || deployment.members.count > 1,
            isAllowed(after: deployment.history)
        else { return }
        let simulation = runState.simulation
        await simulation.sleep(for: max(.zero, Self.end(of: deployment.history) - simulation.time) + Self.settlingTime)
        let cluster = CalmCluster(deployment, runState, jobWork)
        runState.record("the probe '\(rawValue)' begins")
        var random = simulation.makeRandom()
        do {
            try await play(cluster, &random)
            for starter in CalmCluster.starters { try await cluster.delete(starter) }
        } catch {
            runState.fail(rawValue, "\(error)")
        }
    }

    private func isAllowed(after history: [FaultPlan.Step]) -> Bool {
        guard [.stall, .partition, .deployment, .crash, .crashLoop].contains(self) else { return true }
        return history.contains { step in
            switch (self, step.fault) {
            case (.stall, .pause), (.partition, .isolate), (.deployment, .stop), (.crash, .kill), (.crash, .powerCut),
                (.crashLoop, .kill):
                true
            default: false
            }
        }
    }

    /// When the faults end that a repair does not undo.
    private static func end(of history: [FaultPlan.Step]) -> Duration {
        history.reduce(.zero) { end, step in
            switch step.fault {
            case .pause(_, let time), .busyWorkers(_, let time), .hangDisk(_, let time): max(end, step.time + time)
            default: end
            }
        }
    }

    private func play(_ cluster: CalmCluster, _ random: inout SimulationRandom) async throws {
        switch self {
        case .fairness: try await cluster.probeFairness()
        case .brokenServer: try await cluster.probeBrokenServer(random.number(0...cluster.deployment.members.count - 1))
        case .namedDelay: try await cluster.probeNamedDelay(random.milliseconds(1_000...3_000))
        case .pause: try await cluster.probePause()
        case .deletion: try await cluster.probeDeletion()
        case .stall: try await cluster.probeStall(for: random.milliseconds(1_000...4_500), Fault.pause)
        case .partition:
            try await cluster.probeStall(for: random.milliseconds(1_000...4_000)) { place, _ in .isolate(place) }
        case .deployment: for server in cluster.deployment.members { try await cluster.probeStop(of: server) }
        case .crash: try await cluster.probeCrash()
        case .partialValue: try await cluster.probePartialValue()
        case .slowStarter: try await cluster.probeSlowStarter()
        case .hungJob: try await cluster.probeHungJob()
        case .busyServers:
            try await cluster.probeBusyServers(
                random.oneIn(2) ? .failsAfterProgress : .retry(after: .milliseconds(100))
            )
        case .crashLoop: try await cluster.probeCrashLoop()
        case .retries: try await cluster.probeRetries()
        case .rate: try await cluster.probeRate()
        case .backoffAfterProgress: try await cluster.probeBackoffAfterProgress()
        case .fullMemory: try await cluster.probeFullMemory()
        case .dailySchedule: try await cluster.probeDailySchedule()
        }
    }
}

extension CalmCluster {
    func imports(_ count: Int, steps: Int) -> [Import] { (0..<count).map { Import(number: $0, steps: steps) } }

    /// A backlog fills all slots, and does not hold up another starter.
    fileprivate func probeFairness() async throws {
        let backlog = 4 * slots
        try await start(imports(backlog, steps: 1))
        try await wait("a job waits beside an idle server", for: Import.stepTime * 0.8) { attempts.count >= slots }
        try await start([Import(number: backlog, steps: 1)], by: Self.starters[1])
        let earlier = attempts.count
        try await wait("the slots are not refilled", for: Import.stepTime * 6) { attempts.count > backlog }
        // The attempts of one round begin in any order, and a round may have been claimed already.
        let ahead = attempts.dropFirst(earlier).prefix { $0.job != backlog }.count
        try Unsettled.unless(ahead <= 2 * slots, "one starter's only job has waited for \(ahead) jobs of another")
        try await finish(backlog)
        try await finish(1, by: Self.starters[1])
    }

    /// The broken server is the only one with a free slot when the retries are due.
    fileprivate func probeBrokenServer(_ index: Int) async throws {
        let server = deployment.members[index]
        jobWork.setService(isRepaired: true, brokenServers: [server])
        try await start(imports(slots, steps: 2))
        try await wait("a retry does not reach another server", for: .seconds(4)) {
            let failed = attempts.filter { $0.process.server == server }.map(\.job)
            try Unsettled.unless(Set(failed).count == failed.count, "a retry has returned to \(server)")
            return attempts.count(where: \.hasValue) == slots
        }
        try await finish(slots)
    }

    /// The retry also gets the checkpoint that the failed attempt has just saved.
    fileprivate func probeNamedDelay(_ delay: Duration) async throws {
        try await start([Import(number: 0, steps: 2, failure: .retry(after: delay))])
        try await finish(1)
        let attempts = attempts
        try Unsettled.unless(attempts.map(\.firstStep) == [0, 1], "attempts began at \(attempts.map(\.firstStep))")
        let waited = attempts[1].begunAt - (attempts[0].endedAt ?? now)
        let allowed = (delay - runState.clockTolerance - .milliseconds(50))...(delay + .milliseconds(1_500))
        try Unsettled.unless(allowed.contains(waited), "a retry after \(delay) has begun after \(waited)")
    }

    /// Two jobs use up their attempts. An operator retries one, and cancels the other.
    fileprivate func probePause() async throws {
        let directory = try program.cluster.durableActors
        jobWork.setService(isRepaired: true, brokenServers: Set(deployment.members))
        try await start(imports(2, steps: 1))
        let count = 2 * JobWork.attemptLimit
        try await wait("a job does not get all its attempts", for: .seconds(4)) { attempts.count >= count }
        jobWork.setService(isRepaired: true)
        // Longer than the next backoff.
        await pass(.seconds(1))
        let keys = [try await firstAttempt(of: 0).key, try await firstAttempt(of: 1).key]
        for key in keys {
            let isPaused = try await directory.isPaused(key, of: Import.kind)
            try Unsettled.unless(isPaused && attempts.count == count, "\(key) does not wait for an operator")
        }
        try await directory.retryJob(keys[0], of: Import.kind)
        try await directory.cancelJob(keys[1], of: Import.kind)
        try await finish(2, cancelled: [1])
    }

    /// A deletion cancels the job of an earlier turn, and not that of its own. Neither outcome arrives.
    fileprivate func probeDeletion() async throws {
        try await start([Import(number: 0, steps: nil)])
        _ = try await firstAttempt(of: 0)
        try await delete(starting: Import(number: 1, steps: 1))
        try await finishDeleted()
        try Unsettled.unless(attempts(of: 1).contains(where: \.hasValue), "the job of a deleting turn has not run")
    }

    /// The import takes longer than its timeout, which each checkpoint restarts.
    fileprivate func probeStall(for time: Duration, _ fault: (NodeID, Duration) -> Fault) async throws {
        try await start(imports(1, steps: 14))
        let server = try await firstAttempt(of: 0).process.server
        inject(on: server) { fault($0, time) }
        await pass(time)
        try await repair()
        try await finish(1)
        let isAllowed = attempts.count == 1 || jobWork.stallsCancelImports
        try Unsettled.unless(isAllowed, "a stall of \(server) for \(time) has restarted a job")
    }

    /// One step of a rolling deployment. The imports take less than their `stopGrace`.
    fileprivate func probeStop(of server: NodeID) async throws {
        let step = CalmCluster(deployment, runState, jobWork)
        let process = runState.process(on: server)
        try await start(imports(slots, steps: 5))
        try await wait("a job waits beside an idle server", for: .seconds(2)) { step.attempts.count >= slots }
        let jobs = step.attempts.filter { $0.process == process }.map(\.job)
        inject(on: server) { .stop($0) }
        try await wait("\(server) does not stop", for: .seconds(15)) { !runState.isRunning(process) }
        try await repair()
        try await step.finish(slots)
        for job in jobs {
            try Unsettled.unless(step.attempts(of: job).count == 1, "the stop of \(server) has restarted job \(job)")
        }
        try await delete()
    }

    /// A server commits a checkpoint each second, so a crash loses only the last ones.
    fileprivate func probeCrash() async throws {
        try await start(imports(1, steps: 7))
        let server = try await firstAttempt(of: 0).process.server
        await pass(Import.stepTime * 6)
        let safeUntil = now - .milliseconds(1_500)
        inject(on: server) { .kill($0) }
        try await repair()
        try await finish(1)
        let saved = attempts[0].saves.last { $0.time <= safeUntil }?.step ?? 0
        let resumed = attempts.dropFirst().first?.firstStep ?? 0
        try Unsettled.unless(resumed >= saved, "after a crash, a job has lost steps \(resumed + 1) to \(saved)")
    }
}
