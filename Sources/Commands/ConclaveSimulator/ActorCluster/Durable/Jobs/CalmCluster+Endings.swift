import ConclaveCluster
import ConclaveSimulation

// The probes of what follows the endings of attempts, and of rates.
extension CalmCluster {
    /// The value of an attempt that has timed out does not count.
    func probePartialValue() async throws {
        try await start([Import(number: 0, steps: 1, failure: .endsQuietly)])
        try await finish(1)
    }

    /// Beside a backlog of short jobs, a starter whose jobs never end gets half of the slots.
    func probeSlowStarter() async throws {
        try await start(imports(3 * slots, steps: 1))
        try await start((1...slots).map { Import(number: -$0, steps: nil) }, by: Self.starters[1])
        try await finish(3 * slots)
        try await delete(Self.starters[1])
        try await finishDeleted(Self.starters[1])
    }

    /// Each job needs three attempts. Retries that came first would delay the last job by two for each other job.
    func probeRetries() async throws {
        let count = 5 * slots
        try await start((0..<count).map { Import(number: $0, steps: 3, failure: .failsAfterProgress) })
        try await finish(count)
        let retries = attempts.prefix { $0.job != count - 1 }.count { $0.number > 1 }
        try Unsettled.unless(retries <= count, "the last of \(count) jobs has waited for \(retries) retries")
    }

    /// The third attempt of a job that hangs takes no slot.
    func probeHungJob() async throws {
        let round = JobWork.importTimeout + .seconds(2)
        try await start([Import(number: 0, steps: 1, failure: .hangs(for: round * 2.25))])
        await pass(round * 2)
        try Unsettled.unless(attempts.count == 2, "a job that hangs has had \(attempts.count) attempts")
        try await start([Import(number: 1, steps: 1)], by: Self.starters[1])
        _ = try await firstAttempt(of: 1)
        try await finish(1, by: Self.starters[1])
        try await delete()
        try await finishDeleted()
        try await wait("an attempt hangs too long", for: round * 2) { attempts.allSatisfy { $0.endedAt != nil } }
    }

    /// After progress or a named delay, a retry takes the only free slot, which is on its last server.
    func probeBusyServers(_ failure: Import.FailureMode) async throws {
        try await start((1..<slots).map { Import(number: $0, steps: 8) })
        try await wait("a job waits beside an idle server", for: .seconds(1)) { attempts.count == slots - 1 }
        try await start([Import(number: 0, steps: 2, failure: failure)])
        try await wait("a retry waits for another server", for: .milliseconds(2_500)) { attempts(of: 0).count == 2 }
        try await finish(slots)
    }

    /// Three kills pause a healthy job, and it succeeds after an operator's retry.
    func probeCrashLoop() async throws {
        try await start(imports(1, steps: 1))
        for index in 0..<3 {
            try await wait("a lost job does not run again", for: .seconds(20)) { attempts.count > index }
            inject(on: attempts[index].process.server) { .kill($0) }
            deployment.inject(.repair)
        }
        try await repair()
        // A retry before the verdict does nothing.
        for _ in 0..<20 where attempts.count == 3 {
            try await program.cluster.durableActors.retryJob(attempts[0].key, of: Import.kind)
            await pass(.seconds(1))
        }
        try await finish(1)
    }

    func probeRate() async throws {
        let count = 3 * Ping.rate.starts + 1
        _ = try await program.customers.ask(Self.starters[0]) {
            .start((0..<count).map { .ping($0) }, throwsAfterwards: false, $0)
        }
        try await finish(count)
        let time = attempts[count - 1].begunAt - attempts[0].begunAt
        let allowed = (Ping.rate.period * 3 - runState.clockTolerance)...(Ping.rate.period * 5)
        try Unsettled.unless(allowed.contains(time), "\(count) jobs with a rate have begun within \(time)")
    }
}
