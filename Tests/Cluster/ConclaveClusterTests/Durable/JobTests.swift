import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

private struct Outage: Error, CustomStringConvertible { let description = "no answer\n" }

/// Waits on the first attempt until it is cancelled.
private let hangsOnce: JobWorld.Work = { job, attempt, cluster in
    if attempt.number == 1 { try await cluster.system.clock.sleep(for: .seconds(3600)) }
    return job.name
}

@Suite(.admitted(.computing)) struct JobTests {
    @Test("each job runs once with its own key, has one outcome, and leaves nothing")
    func plain() throws {
        let world = try JobWorld()
        let names = (0..<30).map { "job \($0)" }
        let keys = try world.start(names)
        #expect(try world.outcomes() == Dictionary(uniqueKeysWithValues: names.map { ($0, [.done($0)]) }))
        #expect(world.attempts.map(\.key).sorted() == keys.sorted() && Set(keys).count == 30)
        #expect(Set(world.attempts.map(\.server)).count == 3)
        #expect(try world.storedJobs().isEmpty && world.warnings.isEmpty)
    }

    @Test("no work begins before its turn is committed, or for a turn that throws", .proves("job-1"))
    func afterCommit() throws {
        let world = try JobWorld()
        _ = try? world.ask { .start([Errand(name: "thrown")], throwsAfterwards: true, $0) }
        for server in world.running { world.servers.machine(of: server).hangDisk(for: .milliseconds(400)) }
        _ = try? world.ask(timeout: .milliseconds(300)) { .start([Errand(name: "slow")], $0) }
        #expect(world.attempts.isEmpty)
        #expect(try world.outcomes() == ["slow": [.done("slow")]])
        #expect(world.attempts.map(\.name) == ["slow"])
    }

    @Test("attempts keep their key, back off up to 100 s, and warn once in 15 leases", .proves("job-2"))
    func backoff() throws {
        let world = try JobWorld(servers: 1) { job, attempt, _ in
            guard attempt.number > 9 else { throw Outage() }
            return job.name
        }
        let keys = try world.start(["a"])
        #expect(try world.outcomes(after: .seconds(330)) == ["a": [.done("a")]])
        let attempts = world.attempts
        #expect(attempts.map(\.number) == Array(1...10) && attempts.allSatisfy { $0.key == keys[0] })
        for (index, (first, next)) in zip(attempts, attempts.dropFirst()).enumerated() {
            let pause = next.beganAt - first.beganAt
            let longest = Duration.seconds(min(1 << index, 100))
            #expect(pause >= longest * 0.8 && pause < longest + .milliseconds(200))
        }
        #expect((3...5).contains(world.warnings.count { $0.hasSuffix(#"will be tried again: no answer\n"#) }))
    }

    @Test("a JobFailure or the last allowed attempt ends a job")
    func failures() throws {
        let world = try JobWorld(attempts: 3) { job, _, _ in
            throw job.name == "refused" ? JobFailure("no such card") : Outage()
        }
        try world.start(["refused", "down"])
        let outcomes = try world.outcomes(after: .seconds(20))
        #expect(outcomes["refused"] == [.failed(JobFailure("no such card"))])
        #expect(outcomes["down"] == [.failed(JobFailure("no answer\n"))])
        #expect(world.attempts.map(\.name).sorted() == ["down", "down", "down", "refused"])
        #expect(try world.storedJobs().isEmpty)
    }

    @Test("an attempt that times out is cancelled, and another follows", .proves("job-2"))
    func timeout() throws {
        let world = try JobWorld(timeout: .seconds(5), hangsOnce)
        try world.start(["a"])
        #expect(try world.outcomes(after: .seconds(7)) == ["a": [.done("a")]])
        let first = world.attempts[0]
        #expect(abs(((first.endedAt ?? .zero) - first.beganAt) / .seconds(1) - 5) < 0.01)
        #expect(world.warnings.contains { $0.contains("the attempt has timed out") })
    }

    @Test("work that ignores its timeout keeps a slot, and its job continues")
    func ignoredTimeout() throws {
        let world = try JobWorld(servers: 1, limit: 2, timeout: .seconds(1)) { job, attempt, cluster in
            guard attempt.number == 1 else { return job.name }
            let sleep = Task(executorPreference: cluster.system.taskExecutor) {
                try await cluster.system.clock.sleep(for: .seconds(20))
            }
            try await sleep.value
            return "late"
        }
        try world.start(["a"])
        #expect(try world.outcomes(after: .seconds(4)) == ["a": [.done("a")]])
        try world.start(["b"])
        #expect(try world.outcomes(after: .seconds(10))["b"] == nil, "both slots are taken")
        #expect(try world.outcomes(after: .seconds(20)) == ["a": [.done("a")], "b": [.done("b")]])
        #expect(world.warnings.count { $0.contains("ignores the cancellation") } == 2)
    }

    @Test("a job whose work always hangs runs twice, and a late value may end it")
    func alwaysHangs() throws {
        var options = JobOptions(limit: 3, timeout: .seconds(1))
        options.acceptsInterruptedValues = true
        let world = try JobWorld(servers: 1, jobs: options) { job, _, cluster in
            guard job.name == "hangs" else { return job.name }
            let sleep = Task(executorPreference: cluster.system.taskExecutor) {
                try await cluster.system.clock.sleep(for: .seconds(30))
            }
            try await sleep.value
            return "late"
        }
        try world.start(["hangs"])
        try world.simulation.advance(by: .seconds(20))
        try world.start(["other"])
        #expect(try world.outcomes() == ["other": [.done("other")]])
        #expect(try world.outcomes(after: .seconds(10))["hangs"] == [.done("late")])
        #expect(world.attempts.count { $0.name == "hangs" } <= 3)
    }

    @Test("a job whose work never returns uses up its attempts")
    func neverReturns() throws {
        let world = try JobWorld(servers: 1, timeout: .seconds(1), attempts: 4) { _, _, cluster in
            let sleep = Task(executorPreference: cluster.system.taskExecutor) {
                try await cluster.system.clock.sleep(for: .seconds(3600))
            }
            try await sleep.value
            return "late"
        }
        try world.start(["a"])
        guard case .failed(let failure)? = try world.outcomes(after: .seconds(20))["a"]?.first else { throw Outage() }
        #expect(failure.description.contains("two earlier attempts") && world.attempts.count == 2)
    }

    @Test("a server runs at most its limit of jobs at once, the oldest first", .proves("job-2"))
    func limit() throws {
        let world = try JobWorld(servers: 1, limit: 2) { job, _, cluster in
            try await cluster.system.clock.sleep(for: .seconds(5))
            return job.name
        }
        for name in 0..<6 { try world.start(["\(name)"]) }
        let commits = try world.cluster().replica.raft.status.current.commitIndex
        try world.simulation.advance(by: .seconds(3))
        #expect(try world.cluster().replica.raft.status.current.commitIndex == commits, "waiting jobs write nothing")
        #expect(world.attempts.count == 2)
        #expect(try world.outcomes(after: .seconds(13)).count == 6)
        #expect(world.attempts.map(\.name) == (0..<6).map { "\($0)" })
    }

    @Test("a cancelled job ends whether it waits or runs, unless its work returns a value", .proves("job-2"))
    func cancellation() throws {
        let world = try JobWorld(servers: 1, limit: 2) { job, _, cluster in
            do { try await cluster.system.clock.sleep(for: .seconds(100)) } catch  where job.name == "finishes" {}
            return job.name
        }
        try world.start(["runs", "finishes"])
        try world.start(["waits"])
        for name in ["waits", "runs", "finishes", "runs"] { _ = try world.ask { .cancel(name, $0) } }
        #expect(try world.outcomes() == ["runs": [.cancelled], "waits": [.cancelled], "finishes": [.done("finishes")]])
        _ = try world.ask { .cancel("finishes", $0) }
        #expect(try world.outcomes()["finishes"] == [.done("finishes")])
        #expect(try world.attempts.count == 2 && world.storedJobs().isEmpty)
    }

    @Test(
        "a deletion cancels the jobs of earlier turns, unless it keeps them",
        .proves("job-9"),
        arguments: [false, true]
    )
    func deletedStarter(keepsJobs: Bool) throws {
        let world = try JobWorld(servers: 1, limit: 1, JobWorld.taking(.seconds(3)))
        try world.start(["runs", "waits"])
        _ = try world.ask { .delete(starting: [Errand(name: "last")], keepsJobs: keepsJobs, $0) }
        let expected = Dictionary(uniqueKeysWithValues: ["runs", "waits", "last"].map { ($0, [JobOutcome.done($0)]) })
        #expect(try world.outcomes(after: .seconds(10)) == (keepsJobs ? expected : [:]))
        #expect(world.attempts.map(\.name) == (keepsJobs ? ["runs", "waits", "last"] : ["runs", "last"]))
    }

    @Test("a job that a deletion has kept outlives the next one too", .proves("job-9"))
    func deletedTwice() throws {
        let world = try JobWorld(servers: 1, JobWorld.taking(.seconds(3)))
        _ = try world.ask { .delete(starting: [Errand(name: "a")], keepsJobs: true, $0) }
        _ = try world.ask { .delete($0) }
        #expect(try world.outcomes(after: .seconds(4)) == ["a": [.done("a")]])
    }

    @Test("a job whose server is killed runs on another, with the same key", .proves("job-1"))
    func killed() throws {
        let world = try JobWorld(hangsOnce)
        let keys = try world.start(["a"])
        world.servers.kill(world.attempts[0].server)
        #expect(try world.outcomes(after: .seconds(12)) == ["a": [.done("a")]])
        #expect(world.attempts.map(\.key) == keys + keys)
    }

    @Test("after a crash at each step of a job, it has one outcome", .proves("job-1"))
    func crashAtEachStep() throws {
        for step in stride(from: 0, to: 6, by: testSize(quick: 2, full: 1)) {
            let world = try JobWorld(seed: UInt64(step))
            let names = (0..<6).map { "\($0)" }
            _ = try world.ask { .start(names.map { Errand(name: $0) }, $0) }
            try world.simulation.advance(by: .microseconds(step * 3000))
            let victim = NodeID(UInt64(step % 3 + 1))
            world.servers.cutPower(victim)
            try world.servers.restart(victim)
            let outcomes = try world.outcomes(after: .seconds(12))
            #expect(outcomes == Dictionary(uniqueKeysWithValues: names.map { ($0, [.done($0)]) }), "step \(step)")
            #expect(Set(world.attempts.map { $0.name + $0.key }).count == 6)
        }
    }

    @Test("without stallGrace, a server that is cut off cancels its work first", .proves("job-3"))
    func partitions() throws {
        let world = try JobWorld(jobs: JobOptions(timeout: .seconds(600), stallGrace: .zero)) { job, attempt, cluster in
            if attempt.number <= 4 { try await cluster.system.clock.sleep(for: .seconds(3600)) }
            return job.name
        }
        try world.start(["a"])
        for number in 1...4 {
            let attempt = try #require(world.attempts.first { $0.number == number })
            world.servers.partition([attempt.server])
            try world.simulation.advance(by: .seconds(number.isMultiple(of: 2) ? 6 : 12))
            world.servers.heal()
            try world.simulation.advance(by: .seconds(6))
        }
        #expect(try world.outcomes() == ["a": [.done("a")]])
        for (first, next) in zip(world.attempts, world.attempts.dropFirst()) {
            #expect(try #require(first.endedAt) < next.beganAt)
        }
    }

    @Test("without stopGrace, a stop cancels the work, and another server continues", .proves("job-3"))
    func gracefulStop() throws {
        let world = try JobWorld(jobs: JobOptions(stopGrace: .zero), hangsOnce)
        try world.start(["a"])
        let server = world.attempts[0].server
        try world.simulation.run { await world.servers.stop(server) }
        #expect(try #require(world.attempts[0].endedAt) - world.attempts[0].beganAt < .milliseconds(300))
        #expect(try world.outcomes(after: .seconds(1)) == ["a": [.done("a")]])
    }

    @Test("running jobs continue when a server joins", .proves("job-3"))
    func joining() throws {
        let world = try JobWorld(servers: 1) { job, _, cluster in
            try await cluster.system.clock.sleep(for: .seconds(10))
            return job.name
        }
        try world.start((0..<16).map { "\($0)" })
        let first = try world.cluster()
        let new = try world.servers.startJoiningServer()
        try world.simulation.run { try await first.add(new.id, at: new.address) }
        #expect(try world.outcomes(after: .seconds(11)).values.allSatisfy { $0.count == 1 })
        #expect(try world.attempts.count == 16 && world.storedJobs().isEmpty)
        try world.start((16..<32).map { "\($0)" })
        #expect(world.attempts.contains { $0.server == new.id })
    }

    // Work cannot end its process here. So the test kills each server on which it runs.
    @Test("a job that ends its process hits one server three times, and no other job", .proves("durable-17"))
    func poison() throws {
        let world = try JobWorld(jobs: .endingBlamedJobs) { job, _, cluster in
            try await cluster.system.clock.sleep(for: .seconds(job.name == "poison" ? 3600 : 1))
            return job.name
        }
        let names = ["poison"] + (0..<24).map { "\($0)" }
        try world.start(names)
        var crashed: [NodeID] = []
        for _ in 0..<600 {
            let attempts = world.attempts.filter { $0.name == "poison" }
            if attempts.count > crashed.count, let server = attempts.last?.server {
                crashed.append(server)
                world.servers.kill(server)
                try world.simulation.advance(by: .seconds(2))
                try world.servers.restart(server)
            }
            try world.simulation.advance(by: .milliseconds(100))
        }
        #expect(crashed.count == 3 && Set(crashed).count == 1)
        #expect(world.attempts.contains { $0.name != "poison" && $0.number == 3 }, "others were lost twice")
        let expected = names.map { ($0, [$0 == "poison" ? JobOutcome.crashed : .done($0)]) }
        #expect(try world.outcomes() == Dictionary(uniqueKeysWithValues: expected))
    }

    @Test("outcomes wait for room in their starter's inbox, and hold back no other job", .proves("job-1"))
    func fullInbox() throws {
        let hangsUntil = Duration.seconds(15)
        let now = SharedValue<@Sendable () -> Duration>({ .zero })
        let world = try JobWorld(servers: 1, limit: 4) {
            $0.durable.inboxLimit = 4
            $0.durable.delayTurns { _, key in
                let time = now.value()
                return key == "s" && time > .zero && time < hangsUntil ? hangsUntil - time : nil
            }
        } _: { job, _, cluster in
            try await cluster.system.clock.sleep(for: .seconds(1))
            return job.name
        }
        try world.start((0..<12).map { "\($0)" })
        now.value = { [weak simulation = world.simulation] in simulation?.time ?? .zero }
        _ = try world.ask("other") { .start([Errand(name: "other")], $0) }
        try world.simulation.advance(by: .seconds(10))
        #expect(try world.storedJobs().count == 8 && world.attempts.count == 13)
        #expect(try world.outcomes(after: .seconds(5)).values.map(\.count) == Array(repeating: 1, count: 12))
        #expect(world.attempts.count == 13)
    }

    @Test("the memory limit allows a job of table version 1 another 4 KiB")
    func memoryLimit() throws {
        var table = DurableTable()
        func grows(_ kind: String, _ steps: [CommitStep] = [.save(StoredState(version: 0, bytes: [1]))]) throws -> Bool
        {
            try table.grows(Commit(actor: ActorKey(kind: kind, key: "a"), epoch: 1, steps: steps))
        }
        #expect(try grows("conclave.job/errand"), "in table version 0")
        table.map.version = .v1
        #expect(try !grows("conclave.job/errand") && grows(Errands.kind))
        let starter = try ActorKey(kind: Errands.kind, key: "s")
        for (count, isRefused) in [(3000, false), (5000, true)] {
            let outcome = CommitStep.send(starter, Array(repeating: 0, count: count))
            #expect(try grows("conclave.job/errand", [outcome, .delete]) == isRefused)
        }
    }

    @Test("a job, a value or a policy beyond its limit is refused")
    func limits() throws {
        let world = try JobWorld(servers: 1) { _, _, _ in String(repeating: "x", count: 241 << 10) }
        let large = Errand(name: "a", padding: Array(repeating: 0, count: 240 << 10))
        #expect(#expect(throws: ClusterError.self) { try world.ask { .start([large], $0) } }?.reason == .limit)
        try world.start(["b"])
        guard case .failed(let failure)? = try world.outcomes()["b"]?.first else { throw Outage() }
        #expect(failure.description.hasPrefix("the work is done, but") && world.attempts.count == 1)
        let cluster = try world.cluster()
        func reason(limit: Int = 1, timeout: Duration = .seconds(1), attempts: Int? = nil) -> ClusterError.Reason? {
            #expect(throws: ClusterError.self) {
                try cluster.run(Errand.self, limit: limit, timeout: timeout, attempts: attempts) { _, _ in "" }
            }?.reason
        }
        #expect([reason(limit: 0), reason(limit: 10_001), reason(timeout: .zero)] == [.invalid, .invalid, .invalid])
        let refused = [
            JobOptions(pausesAfterLastAttempt: true), JobOptions(stopGrace: .seconds(-1)),
            JobOptions(stallGrace: .seconds(86_401)),
        ]
        for options in refused {
            let error = #expect(throws: ClusterError.self) {
                try cluster.run(Errand.self, options: options) { _, _ in "" }
            }
            #expect(error?.reason == .invalid)
        }
        #expect(reason(attempts: 0) == .invalid && reason() == .nameTaken)
    }

    @Test("only the kinds of jobs count as such")
    func kinds() throws {
        let kinds = ["conclave.job/a", "conclave.job/a long kind", "conclave.job", "conclave.jobs/a", "job/a", "c"]
        #expect(try kinds.map { try ClusterName($0).isKindOfJob } == [true, true, false, false, false, false])
        #expect(throws: ClusterError.self) { try ClusterName(ofJob: String(repeating: "k", count: 243)) }
        _ = try ClusterName(ofJob: String(repeating: "k", count: 242))
    }
}
