import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

private struct Outage: Error {}

/// What follows each way in which an attempt can end.
@Suite(.admitted(.computing)) struct JobEndingTests {
    /// The first attempt ends quietly when it is cancelled, as `for try await` does.
    private static let endsQuietly: JobWorld.Work = { _, attempt, cluster in
        guard attempt.number == 1 else { return "whole" }
        try? await cluster.system.clock.sleep(for: .seconds(3600))
        return "half"
    }

    private static let hangs: JobWorld.Work = { job, _, cluster in
        guard job.name == "hangs" else { return job.name }
        let system = cluster.system
        try await Task(executorPreference: system.taskExecutor) { try await system.clock.sleep(for: .seconds(15)) }
            .value
        return "late"
    }

    @Test("the article prints the rule of each ending", .proves("job-12"))
    func article() throws {
        let path = "Sources/Manual/Reference/JobRules.md"
        let lines = try String(contentsOf: repositoryRoot.appending(path: path), encoding: .utf8).split(separator: "\n")
        let waits: [JobEnding.Rule.Wait: String] = [
            .none: "none", .backoff: "the backoff", .shortestBackoff: "the shortest backoff", .named: "as asked",
        ]
        for ending in JobEnding.allCases {
            let row = try #require(lines.first { $0.hasPrefix("| \(ending.text) |") })
            guard let rule = ending.rule else { continue }
            let place = rule.place == .kept ? "kept" : "behind its other retries"
            #expect(
                row.hasSuffix(
                    "| \(rule.counts ? "yes" : "no") | \(waits[rule.wait] ?? "") | \(rule.server) | \(place) |"
                )
            )
        }
    }

    @Test(
        "a value does not count after the runner's own cancellation",
        .proves("job-12"),
        arguments: ["timeout", "stop", "stall", "accepted"]
    )
    func partialValue(cause: String) throws {
        var options = JobOptions(timeout: .seconds(5), stopGrace: .zero, stallGrace: .zero)
        options.acceptsInterruptedValues = cause == "accepted"
        let world = try JobWorld(jobs: options, Self.endsQuietly)
        try world.start(["a"])
        let server = world.attempts[0].server
        if cause == "stop" { try world.simulation.run { await world.servers.stop(server) } }
        if cause == "stall" { world.servers.partition([server]) }
        try world.simulation.advance(by: .seconds(4))
        world.servers.heal()
        #expect(try world.outcomes(after: .seconds(5)) == ["a": [.done(cause == "accepted" ? "half" : "whole")]])
    }

    @Test(
        "progress and named delays do not lengthen the backoff",
        .proves("job-12"),
        arguments: ["throws", "times out", "waits"]
    )
    func backoff(way: String) throws {
        let world = try JobWorld(servers: 1, timeout: .milliseconds(100)) { job, attempt, cluster in
            if attempt.number == 8 { return job.name }
            if attempt.number == 7 { throw Outage() }
            if way == "waits" { throw JobRetry("busy", after: .seconds(1)) }
            try attempt.saveCheckpoint(attempt.number)
            if way == "times out" { try await cluster.system.clock.sleep(for: .seconds(1)) }
            throw Outage()
        }
        let key = try world.start(["a"])[0]
        let ending = way == "waits" ? "asked to wait" : "failed after progress"
        #expect(try world.json(of: key).contains(#""lastEnding":"\#(ending)""#))
        #expect(try world.outcomes(after: .seconds(9)) == ["a": [.done("a")]])
    }

    @Test("a named delay does not wait for busy servers", .proves("job-12"), arguments: [4, 5])
    func namedDelay(attempts: Int) throws {
        let world = try JobWorld(limit: 1, attempts: attempts) { job, attempt, cluster in
            if job.name != "a" { try await cluster.system.clock.sleep(for: .seconds(500)) }
            guard attempt.number == 4 else { throw JobRetry("busy", after: .seconds(1)) }
            return job.name
        }
        try world.start(["long 1", "long 2"])
        try world.start(["a"])
        #expect(try world.outcomes(after: .seconds(4)) == ["a": [.done("a")]])
    }

    @Test("a starter's retries take turns with each other, and with its new jobs", .proves("job-6"))
    func retriesTakeTurns() throws {
        let backoff = RestartBackoff(.milliseconds(10), upTo: .milliseconds(10))
        let options = JobOptions(limit: 1, timeout: .seconds(1), backoff: backoff)
        let world = try JobWorld(servers: 1, jobs: options, JobWorld.taking(.seconds(100)))
        try world.start(["a", "b", "c", "d", "e"])
        try world.simulation.advance(by: .seconds(15))
        let names = world.attempts.map(\.name)
        #expect(Set(names.prefix(5)).count < 5 && Set(names.prefix(9)).count == 5, "\(names)")
        #expect(Set(names.suffix(5)).count == 5, "\(names)")
    }

    @Test("a starter with slow jobs gets only its share of the slots", .proves("job-6"), arguments: [1, 3])
    func slowStarter(servers: Int) throws {
        let world = try JobWorld(servers: servers, limit: 2, timeout: .seconds(3)) { job, _, cluster in
            try await cluster.system.clock.sleep(for: .milliseconds(job.name == "slow" ? 100_000 : 100))
            return job.name
        }
        _ = try world.ask("other") { .start(Array(repeating: Errand(name: "slow"), count: 40), $0) }
        try world.start((0..<10 * servers).map { "\($0)" })
        #expect(try world.outcomes(after: .seconds(5)).count == 10 * servers)
    }

    @Test(
        "a job that hangs leaves a slot for others",
        .proves("job-12"),
        arguments: testSize(quick: [(1, 2), (2, 1), (3, 1)], full: [(1, 2), (2, 1), (3, 1), (3, 2)])
    )
    func hungJob(servers: Int, limit: Int) throws {
        let backoff = RestartBackoff(.milliseconds(200), upTo: .milliseconds(200))
        let world = try JobWorld(
            servers: servers,
            jobs: JobOptions(limit: limit, timeout: .seconds(1), backoff: backoff),
            Self.hangs
        )
        try world.start(["hangs"])
        try world.simulation.advance(by: .seconds(13))
        #expect(world.attempts.count == (servers == 2 ? 1 : 2))
        try world.start(["other"])
        #expect(try world.outcomes() == ["other": [.done("other")]])
        #expect(try world.outcomes(after: .seconds(2))["hangs"] == nil)
        #expect(world.attempts.last?.name == "hangs", "the end of a hung attempt lets the job continue")
    }

    @Test("hangs on other servers use up no attempts", .proves("job-12"), arguments: [2, 3])
    func remoteHangs(servers: Int) throws {
        let backoff = RestartBackoff(.milliseconds(200), upTo: .milliseconds(200))
        let options = JobOptions(limit: 1, timeout: .seconds(1), attempts: 3, backoff: backoff)
        let world = try JobWorld(servers: servers, jobs: options) { job, attempt, cluster in
            if attempt.number == servers { return "whole" }
            return try await Self.hangs(job, attempt, cluster)
        }
        try world.start(["hangs"])
        #expect(try world.outcomes(after: .seconds(10)).isEmpty)
        #expect(try world.outcomes(after: .seconds(8)) == ["hangs": [.done("whole")]])
    }

    @Test(
        "the last attempt waits for another server, except after JobRetry",
        .proves("job-6"),
        arguments: [false, true]
    )
    func lastAttempt(asksToWait: Bool) throws {
        let world = try JobWorld(limit: 1, attempts: 2) { job, attempt, cluster in
            if job.name != "a" { try await cluster.system.clock.sleep(for: .seconds(8)) }
            guard job.name == "a", attempt.number == 1 else { return job.name }
            if asksToWait { throw JobRetry("busy", after: .seconds(1)) }
            try attempt.saveCheckpoint(1)
            throw Outage()
        }
        try world.start(["long 1", "long 2"])
        try world.start(["a"])
        #expect(try world.outcomes(after: .seconds(10))["a"] == [.done("a")])
        let servers = world.attempts.filter { $0.name == "a" }.map(\.server)
        #expect(servers.count == 2 && Set(servers).count == (asksToWait ? 1 : 2))
    }

    @Test("a crash loop ends no job, and long suspects do not hold up short ones", .proves("job-10"))
    func crashLoop() throws {
        let world = try JobWorld(servers: 1, timeout: .seconds(7200)) { job, _, cluster in
            try await cluster.system.clock.sleep(for: .seconds(job.name.hasPrefix("long") ? 3600 : 15))
            return job.name
        }
        let keys = try world.start(["long 1", "long 2", "long 3", "a", "b", "c"])
        for _ in 0..<6 {
            try world.simulation.advance(by: .seconds(12))
            world.servers.kill(NodeID(1))
            try world.servers.restart(NodeID(1))
        }
        #expect(try world.outcomes(after: .seconds(5)).isEmpty)
        #expect(world.lines.contains { $0.level == .error && $0.text.contains("may crash its server") })
        let directory = try world.cluster().durableActors
        for key in keys { _ = try world.simulation.run { try await directory.retryJob(key, of: "errand") } }
        #expect(try world.outcomes(after: .seconds(240)) == ["a": [.done("a")], "b": [.done("b")], "c": [.done("c")]])
    }

    @Test(
        "all servers together keep a rate, also with retries and a restart",
        .proves("job-13"),
        arguments: testSize(quick: [(1, 10), (3, 10)], full: [(1, 10), (3, 10), (3, 50)])
    )
    func rate(servers: Int, starts: Int) throws {
        let world = try JobWorld(servers: servers, jobs: JobOptions(rate: JobRate(starts, per: .seconds(1)))) {
            job,
            attempt,
            _ in
            guard attempt.number > 1 else { throw JobRetry("busy", after: .zero) }
            return job.name
        }
        try world.start((0..<2 * starts).map { "\($0)" })
        try world.simulation.advance(by: .seconds(2))
        #expect(world.attempts.count >= 2 * starts && Set(world.attempts.map(\.server)).count == servers)
        try world.simulation.run { await world.servers.stop(NodeID(1)) }
        try world.servers.restart(NodeID(1))
        #expect(try world.outcomes(after: .seconds(5)).count == 2 * starts)
        let times = world.attempts.map(\.beganAt)
        #expect(zip(times, times.dropFirst(starts)).allSatisfy { $1 - $0 >= .seconds(1) }, "\(times)")
    }

    @Test("a rate beyond its limits is refused")
    func invalidRate() {
        for (starts, milliseconds) in [(0, 1000), (1_000_001, 1000), (1, 99), (1, 86_400_001)] {
            let options = JobOptions(rate: JobRate(starts, per: .milliseconds(milliseconds)))
            #expect(throws: ClusterError.self) { try options.check() }
        }
    }
}
