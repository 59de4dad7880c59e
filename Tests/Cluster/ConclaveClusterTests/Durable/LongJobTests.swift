import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster

private struct Outage: Error, CustomStringConvertible { let description = "no answer" }

/// Checkpoints, pauses and delays that errors name.
@Suite(.admitted(.computing)) struct LongJobTests {
    /// Counts to 30, one step a second. The value lists the steps at which its attempts have begun.
    private static let counting: JobWorld.Work = { _, attempt, cluster in
        var progress = try attempt.lastCheckpoint(as: [Int].self) ?? [0]
        progress.append(progress[0])
        while progress[0] < 30 {
            try await cluster.system.clock.sleep(for: .seconds(1))
            progress[0] += 1
            try attempt.saveCheckpoint(progress)
        }
        return "\(Array(progress.dropFirst()))"
    }

    @Test("the next attempt gets the last checkpoint after a stop, a crash and a timeout", .proves("job-7"))
    func resumes() throws {
        let world = try JobWorld(jobs: JobOptions(timeout: .milliseconds(10_500), stopGrace: .zero), Self.counting)
        let key = try world.start(["a"])[0]
        try world.simulation.advance(by: .seconds(3))
        #expect(try world.json(of: key).contains(#""checkpoint":[3,0]"#))
        let first = world.attempts[0].server
        try world.simulation.run { await world.servers.stop(first) }
        try world.servers.restart(first)
        let second = try #require(world.attempts.last)
        try world.simulation.advance(by: second.beganAt + .milliseconds(5_900) - world.simulation.time)
        world.servers.kill(second.server)
        #expect(try world.outcomes(after: .seconds(40)) == ["a": [.done("[0, 3, 8, 18, 28]")]])
    }

    @Test("a checkpoint can restart the timeout", .proves("job-7"))
    func restartsTimeout() throws {
        let options = JobOptions(timeout: .seconds(2), checkpointRestartsTimeout: true, attempts: 1)
        let world = try JobWorld(servers: 1, jobs: options) { job, attempt, cluster in
            let value = try await Self.counting(job, attempt, cluster)
            if job.name == "hangs" { try await cluster.system.clock.sleep(for: .seconds(100)) }
            return value
        }
        try world.start(["works", "hangs"])
        #expect(try world.outcomes(after: .seconds(31)) == ["works": [.done("[0]")]])
        let failure = JobFailure("the attempt has timed out after 2.0 seconds without a checkpoint")
        #expect(try world.outcomes(after: .seconds(2))["hangs"] == [.failed(failure)])
    }

    @Test("a server commits at most one checkpoint of an attempt in each second")
    func rate() throws {
        let world = try JobWorld(servers: 1) { job, attempt, cluster in
            for step in 0..<1000 {
                try attempt.saveCheckpoint(step)
                try await cluster.system.clock.sleep(for: .milliseconds(10))
            }
            return job.name
        }
        try world.start(["a"])
        let before = try world.cluster().replica.raft.status.current.commitIndex
        try world.simulation.advance(by: .seconds(5))
        #expect(
            (4...5).contains(try world.cluster().replica.raft.status.current.commitIndex.rawValue - before.rawValue)
        )
    }

    @Test("work that makes progress is not blamed for crashes", .proves("job-10"))
    func progress() throws {
        let world = try JobWorld(servers: 1, Self.counting)
        try world.start(["a"])
        for _ in 0..<4 {
            try world.simulation.advance(by: .seconds(8))
            world.servers.cutPower(NodeID(1))
            try world.servers.restart(NodeID(1))
        }
        guard case .done? = try world.outcomes(after: .seconds(30))["a"]?.first else { throw Outage() }
        #expect(world.attempts.count == 5)
    }

    @Test("work that saves a new checkpoint before each crash is still found", .proves("job-10"))
    func falseProgress() throws {
        let world = try JobWorld(servers: 1, jobs: .endingBlamedJobs) { job, attempt, cluster in
            try attempt.saveCheckpoint(attempt.number)
            return try await JobWorld.taking(.seconds(100))(job, attempt, cluster)
        }
        try world.start(["a"])
        for _ in 0..<14 {
            try world.simulation.advance(by: .seconds(5))
            world.servers.kill(NodeID(1))
            try world.servers.restart(NodeID(1))
        }
        #expect(try world.outcomes() == ["a": [.crashed]] && world.attempts.count == 12)
    }

    @Test("a checkpoint that is too large, or is read only in part, is refused")
    func refusals() throws {
        struct New: Codable { var row = 1, file = "a" }
        struct Old: Codable { var row = 1 }
        let attempt = JobAttempt(key: "k", number: 1)
        #expect(try attempt.lastCheckpoint(as: Old.self) == nil)
        try attempt.saveCheckpoint(New())
        let large = [UInt8](repeating: 0, count: 64 << 10)
        #expect(#expect(throws: ClusterError.self) { try attempt.saveCheckpoint(large) }?.reason == .limit)
        #expect(
            #expect(throws: ClusterError.self) { try attempt.lastCheckpoint(as: Old.self) }?.reason == .incompatible
        )
        #expect(try attempt.lastCheckpoint(as: New.self)?.file == "a")
    }

    @Test("a job without attempts can pause, until an operator retries or cancels it", .proves("job-2"))
    func pause() throws {
        let world = try JobWorld(jobs: JobOptions(attempts: 2, pausesAfterLastAttempt: true)) { job, attempt, _ in
            guard attempt.number > 3 else { throw Outage() }
            return job.name
        }
        let keys = try world.start(["a", "b"])
        #expect(try world.outcomes(after: .seconds(20)).isEmpty && world.attempts.count == 4)
        #expect(try world.json(of: keys[0]).contains(#""lastError":"no answer","state":"paused""#))
        #expect(world.lines.count { $0.level == .error && $0.fields["starterKey"] == "s" } == 2)
        let directory = try world.cluster().durableActors
        let found = try world.simulation.run {
            try await [
                directory.retryJob(keys[0], of: "errand"), directory.cancelJob(keys[1], of: "errand"),
                directory.retryJob(keys[1], of: "errand"), directory.cancelJob("other", of: "errand"),
            ]
        }
        #expect(found == [true, true, false, false])
        #expect(try world.outcomes(after: .seconds(3)) == ["a": [.done("a")], "b": [.cancelled]])
    }

    @Test("an error can name the delay before the next attempt", .proves("job-2"))
    func namedDelay() throws {
        let world = try JobWorld(servers: 1, attempts: 2) { _, _, _ in throw JobRetry("slow down", after: .seconds(42))
        }
        try world.start(["a"])
        #expect(try world.outcomes(after: .seconds(43)) == ["a": [.failed(JobFailure("slow down"))]])
        #expect(abs((world.attempts[1].beganAt - world.attempts[0].beganAt) / .seconds(1) - 42) < 0.2)
        #expect(
            [-1, Int.max].map { JobRetry("", after: .seconds($0)).delay } == [.milliseconds(10), .seconds(2_592_000)]
        )
    }

    @Test("each line about a job names its starter", .proves("job-5"))
    func starter() throws {
        let world = try JobWorld(servers: 1, attempts: 2) { _, _, _ in throw Outage() }
        try world.start(["a"])
        try world.simulation.advance(by: .seconds(2))
        #expect(world.lines.count == 2)
        for line in world.lines {
            #expect(line.text.contains(#" of "errands" "s" "#))
            #expect([line.fields["starterKind"], line.fields["starterKey"]] == ["errands", "s"])
        }
    }
}
