import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster

/// What stops, stalls and crashes do to work that runs.
@Suite(.admitted(.computing)) struct JobInterruptionTests {
    private static func done(_ names: [String]) -> [String: [JobOutcome<String>]] {
        Dictionary(uniqueKeysWithValues: names.map { ($0, [.done($0)]) })
    }

    @Test("a stop lets attempts finish within its grace, and begins no others", .proves("job-3"))
    func stopGrace() throws {
        let world = try JobWorld(limit: 1, JobWorld.taking(.seconds(8)))
        let names = (0..<5).map { "\($0)" }
        try world.start(names)
        try world.simulation.run { await world.servers.stop(NodeID(2)) }
        #expect(world.simulation.time < .seconds(13), "the stop does not wait for the whole grace")
        #expect(try world.outcomes(after: .seconds(9)) == Self.done(names))
        #expect(world.attempts.count == 5 && world.attempts.count { $0.server == NodeID(2) } == 1)
    }

    @Test("all kinds share one grace, and a shutdown gives them half of its time", arguments: [60, 8])
    func shutdown(seconds: Int) throws {
        let world = try JobWorld(servers: 1, JobWorld.taking(.seconds(500)))
        let cluster = try world.cluster()
        let other = JobKind("other", input: Int.self) { Errands.Message.ended("other", $0) }
        try cluster.run(other) { _, _ in "" }
        try world.start(["a"])
        let began = world.simulation.time
        try world.simulation.run { await cluster.system.shutdown(within: .seconds(seconds)) }
        let grace = try #require(world.attempts[0].endedAt) - began
        #expect(abs(grace / .seconds(1) - Double(min(10, seconds / 2))) < 0.2)
    }

    @Test(
        "a stall of a few seconds restarts no attempt",
        .proves("job-3"),
        arguments: testSize(quick: ["cut", "all"], full: ["pause", "cut", "disks", "all"])
    )
    func stall(kind: String) throws {
        let world = try JobWorld(limit: 2, JobWorld.taking(.seconds(40)))
        let names = (0..<5).map { "\($0)" }
        try world.start(names)
        let server = world.attempts[0].server
        switch kind {
        case "pause": world.servers.pause(server, for: .seconds(5))
        case "cut": world.servers.partition([server])
        case "disks": for server in world.running { world.servers.machine(of: server).hangDisk(for: .seconds(8)) }
        default: for server in world.running { world.servers.pause(server, for: .seconds(20)) }
        }
        try world.simulation.advance(by: .seconds(5))
        world.servers.heal()
        #expect(try world.outcomes(after: .seconds(37)) == Self.done(names))
        #expect(world.attempts.count == 5)
    }

    @Test(
        "a server that stays cut off cancels its work after its grace, or once it is back",
        arguments: testSize(quick: [15], full: [15, 60])
    )
    func longPartition(seconds: Int) throws {
        let world = try JobWorld(JobWorld.taking(.seconds(100)))
        try world.start(["a"])
        let began = world.simulation.time
        world.servers.partition([world.attempts[0].server])
        try world.simulation.advance(by: .seconds(seconds))
        world.servers.heal()
        #expect(try world.outcomes(after: .seconds(100)) == Self.done(["a"]))
        let ended = try #require(world.attempts[0].endedAt) - began
        let expected = Duration.seconds(min(seconds, 31))
        #expect(world.attempts.count == 2 && ended >= expected && ended < expected + .seconds(2))
    }

    @Test(
        "after unrelated crashes, healthy jobs still run together",
        .proves("job-10"),
        arguments: testSize(quick: [3], full: [2, 3])
    )
    func unrelatedCrashes(count: Int) throws {
        let world = try JobWorld(servers: 1, limit: 17, JobWorld.taking(.seconds(120)))
        let names = (0..<16).map { "\($0)" }
        try world.start(names)
        for seconds in [50, 100, 90].prefix(count) {
            try world.simulation.advance(by: .seconds(seconds))
            world.servers.cutPower(NodeID(1))
            try world.servers.restart(NodeID(1))
        }
        try world.simulation.advance(by: .seconds(6))
        try world.start(["new"])
        #expect(world.attempts.last?.name == "new", "suspects hold back no other job")
        #expect(try world.outcomes(after: .seconds(count == 2 ? 200 : 320)) == Self.done(names + ["new"]))
    }

    // Work cannot end its process here. So the test kills the server when the work has run for that long.
    @Test(
        "work that ends its process is found among long healthy jobs",
        .proves("job-10"),
        arguments: testSize(quick: [20], full: [0, 20])
    )
    func poison(after seconds: Int) throws {
        let world = try JobWorld(servers: 1, jobs: .endingBlamedJobs, JobWorld.taking(.seconds(30)))
        let healthy = (0..<4).map { "\($0)" }
        try world.start(healthy.prefix(2) + ["poison"] + healthy.suffix(2))
        var crashes = 0
        for _ in 0..<300 {
            let attempts = world.attempts.filter { $0.name == "poison" }
            if attempts.count > crashes, world.simulation.time >= attempts[crashes].beganAt + .seconds(seconds) {
                crashes += 1
                world.servers.kill(NodeID(1))
                try world.servers.restart(NodeID(1))
            }
            try world.simulation.advance(by: .seconds(1))
        }
        #expect((3...5).contains(crashes))
        #expect(try world.outcomes() == Self.done(healthy).merging(["poison": [.crashed]]) { $1 })
    }

    @Test("a cancellation ends a job whose only runner has crashed", .proves("job-8"))
    func runnerGone() throws {
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: 3) { cluster in
            if cluster.id == NodeID(3) {
                try cluster.run(Errand.self) { [clock = cluster.system.clock] job, _ in
                    try await clock.sleep(for: .seconds(20))
                    return job.name
                }
            }
            return try cluster.host(Errands.self)
        }
        try simulation.advance(by: .seconds(3))
        let cluster = try #require(servers.cluster(on: NodeID(1)))
        _ = try simulation.run { try await cluster.host(Errands.self).ask("s") { .start([Errand(name: "a")], $0) } }
        try simulation.advance(by: .seconds(1))
        servers.kill(NodeID(3))
        let state = try simulation.run {
            _ = try await cluster.host(Errands.self).ask("s", requestID: "1") { .cancel("a", $0) }
            return try await cluster.wait(for: Errands.self, key: "s", timeout: .seconds(15)) { !$0.outcomes.isEmpty }
        }
        #expect(state.outcomes == ["a": [.cancelled]])
    }
}
