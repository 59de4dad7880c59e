import Conclave
import ConclaveRaftLog
import ConclaveSimulation
import ConclaveTestSupport
import Testing

@Suite(.admitted(.computing)) struct FaultTests {
    /// Counts the seconds.
    private struct Counter: Behavior {
        enum Message { case tick, count(Reply<Int>) }
        var ticks = 0

        mutating func started(_ context: borrowing Context<Message>) { context.every(.seconds(1)) { .tick } }
        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch consume message {
            case .tick: ticks += 1
            case .count(let reply): reply(ticks)
            }
        }
    }

    private static func world(_ options: SpawnOptions = SpawnOptions()) throws -> (
        Simulation, SimulatedMachine, ActorRef<Counter.Message>
    ) {
        let simulation = Simulation(seed: 1)
        let machine = try simulation.machine("one") { _ in }
        return (simulation, machine, try machine.system.spawn("counter", options: options) { Counter() })
    }

    @Test("a clock that is 5 % fast makes timers fire 5 % earlier until it is corrected")
    func clockRate() throws {
        let (simulation, machine, counter) = try Self.world()
        machine.setClockRate(partsPerMillion: 50_000)
        try simulation.advance(by: .seconds(1_000))
        #expect(try simulation.run { try await counter.ask { .count($0) } } == 1_050)
        machine.setClockRate(partsPerMillion: 0)
        try simulation.advance(by: .seconds(1_000))
        #expect(try simulation.run { try await counter.ask { .count($0) } } == 2_050)
        machine.setClockRate(partsPerMillion: -100_000)
        try simulation.advance(by: .seconds(1_000))
        #expect((2_949...2_950).contains(try simulation.run { try await counter.ask { .count($0) } }))
    }

    @Test("after a clock jumps ahead, the timers that it skipped fire at once")
    func clockJump() throws {
        let (simulation, machine, counter) = try Self.world()
        try simulation.advance(by: .milliseconds(1_500))
        machine.jumpClock(by: .seconds(3))
        try simulation.settle()
        #expect(try simulation.run { try await counter.ask { .count($0) } } > 1)
        #expect(simulation.time == .milliseconds(1_500))
    }

    @Test("a hung disk stops only the actors on their own threads")
    func hungDisk() throws {
        let simulation = Simulation(seed: 1)
        let machine = try simulation.machine("one") { _ in }
        let writer = try machine.system.spawn("writer", options: SpawnOptions(runsOn: .ownThread)) { Counter() }
        let other = try machine.system.spawn("other") { Counter() }
        try simulation.settle()
        machine.hangDisk(for: .seconds(10))
        #expect(try simulation.run { try await other.ask { .count($0) } } == 0)
        #expect(simulation.time == .zero)
        _ = try simulation.run { try await writer.ask(timeout: .seconds(60)) { .count($0) } }
        #expect(simulation.time == .seconds(10))
        // Each batch has one message, and the request may wait behind a tick.
        machine.slowDisk(by: .milliseconds(5))
        _ = try simulation.run { try await writer.ask { .count($0) } }
        #expect((.milliseconds(10_005) ... .milliseconds(10_020)).contains(simulation.time))
        machine.slowDisk(by: .zero)
        try simulation.advance(by: .milliseconds(100))
        let time = simulation.time
        _ = try simulation.run { try await writer.ask { .count($0) } }
        #expect(simulation.time == time)
    }

    @Test("a crash does not wait for a disk that hangs")
    func crashWithHungDisk() throws {
        let (simulation, machine, counter) = try Self.world(SpawnOptions(runsOn: .ownThread))
        try simulation.settle()
        machine.hangDisk(for: .seconds(100))
        try simulation.advance(by: .seconds(2))
        machine.crash()
        #expect(throws: AskError.self) { try simulation.run { try await counter.ask { .count($0) } } }
        #expect(simulation.time == .seconds(2))
    }

    private static func run(_ plan: String, seed: UInt64 = 1, nodes: Int = 3) throws -> RaftRunReport {
        var options = RaftRunOptions()
        options.nodes = nodes
        options.plan = try FaultPlan(text: plan)
        options.faultPhase = .seconds(8)
        return try RaftSimulation.run(seed: seed, options)
    }

    /// The reports of `count` seeds. A quick run begins with the `known` seed, and stops at the first report that
    /// `shows` what the test is about.
    private static func run(
        _ plan: String,
        seeds count: UInt64,
        known: UInt64 = 0,
        until shows: (RaftRunReport) -> Bool
    ) throws -> [RaftRunReport] {
        var reports: [RaftRunReport] = []
        for seed in testSize(quick: known, full: 0)..<count {
            reports.append(try run(plan, seed: seed))
            if testSize(quick: true, full: false), shows(reports[reports.count - 1]) { break }
        }
        return reports
    }

    @Test("a wiped server is refused and replaced by one with a new number (P28)")
    func wiped() throws {
        let report = try Self.run("4000 ms wipe 1")
        #expect(report.refusals > 0)
        #expect(report.replacements == 1)
    }

    @Test("all servers are replaced one by one, and the requested server then leads")
    func replaced() throws {
        let report = try Self.run("1000 ms replace 1\n1500 ms replace 2\n2000 ms replace 3\n2500 ms transfer 2")
        #expect(report.replacements == 3)
        #expect(report.elections > 1)
    }

    @Test("two servers, one of them the leader, are replaced in one change", arguments: [3, 5])
    func swapped(nodes: Int) throws {
        let report = try Self.run("1000 ms swap 1 2\n4000 ms swap 3 1", nodes: nodes)
        #expect(report.swaps == 2 && report.replacements == 0)
        #expect(report.elections > 1)
    }

    @Test("each server loses its vote and gets it back, also the leader")
    func demoted() throws {
        let report = try Self.run("1000 ms demote 1\n1500 ms demote 2\n2000 ms demote 3")
        #expect(report.demotions == 3)
        #expect(report.elections > 1)
    }

    @Test("a run never loses data and a vote at the same time")
    func demotedOrLost() throws {
        let report = try Self.run("3000 ms demote 1\n3001 ms rot 2\n3002 ms wipe 2")
        #expect(report.demotions == 1 && report.repairs == 0 && report.replacements == 0)
        let other = try Self.run("4000 ms wipe 2\n4001 ms demote 1")
        #expect(other.demotions == 0 && other.replacements == 1)
    }

    @Test("a flipped bit in an acknowledged entry is found and repaired (P34)")
    func rotten() throws {
        // Most bits of a segment are padding, so a single fault often finds none that matters.
        let plan = (1...6).map { "\($0 * 1_000) ms rot 2" }.joined(separator: "\n")
        let reports = try Self.run(plan, seeds: 5) { $0.repairs > 0 }
        #expect(reports.contains { $0.repairs > 0 })
    }

    @Test("a server that lost synced writes or has an old copy is repaired (P34)")
    func silentLosses() throws {
        let lying = try Self.run("5000 ms lose-writes 2\n6000 ms lose-writes 2", seeds: 6) { $0.repairs > 0 }
        #expect(lying.contains { $0.repairs > 0 })
        let copied = try Self.run("2000 ms old-copy 3\n5000 ms old-copy 3", seeds: 6, known: 1) { $0.repairs > 0 }
        #expect(copied.contains { $0.repairs > 0 })
    }

    @Test("a misdirected batch is found; the log is repaired or the server replaced (P34)")
    func misdirected() throws {
        let reports = try Self.run("5000 ms misdirect-write 2", seeds: 8) { $0.misdirections > 0 && $0.repairs > 0 }
        #expect(reports.contains { $0.misdirections > 0 && $0.repairs > 0 })
        #expect(reports.allSatisfy { $0.misdirections == $0.repairs + $0.replacements })
    }

    @Test("a server with a damaged snapshot starts from its log or is replaced")
    func rottenSnapshot() throws {
        let reports = try Self.run("6000 ms rot-snapshot 2", seeds: 8, known: 6) {
            $0.rottenSnapshots > 0 && $0.replacements > 0
        }
        #expect(reports.contains { $0.rottenSnapshots > 0 && $0.replacements > 0 })
        #expect(reports.allSatisfy { $0.rottenSnapshots >= $0.replacements })
    }

    @Test("a running leader replaces a damaged snapshot when a follower needs it")
    func rottenSnapshotSent() throws {
        // For 6 s, the leader would continue an earlier transfer from a file that is intact.
        let plan = "500 ms kill 2\n7500 ms rot-snapshot 1\n7600 ms restart 2"
        let reports = try Self.run(plan, seeds: 12, known: 1) { $0.replacedSnapshots > 0 }
        #expect(reports.contains { $0.replacedSnapshots > 0 })
        #expect(reports.allSatisfy { $0.replacedSnapshots <= $0.rottenSnapshots })
    }

    @Test("a server is replaced if a batch was written over its snapshot")
    func misdirectedIntoSnapshot() throws {
        var replaced = false
        var options = RaftRunOptions()
        options.plan = try FaultPlan(text: "7000 ms misdirect-write 2")
        options.faultPhase = .seconds(8)
        // No seed reaches this case with padded batches, so the disks report no sectors.
        options.wrapDisk = {
            SyncHookDisk($0, medium: DiskMedium()) { disk, file throws(DiskError) in try disk.sync(file) }
        }
        for seed in 0..<40 as Range<UInt64> where !replaced {
            replaced = try RaftSimulation.run(seed: seed, options).replacements > 0
        }
        #expect(replaced)
    }

    @Test("a failed read during the start restarts the server without losing data")
    func unreadable() throws {
        let plan = (1...6).map { "\($0 * 1_000) ms fail-read \($0 % 3 + 1)" }.joined(separator: "\n")
        for seed in 0..<testSize(quick: 1, full: 8) as Range<UInt64> {
            let report = try Self.run(plan, seed: seed)
            #expect(report.faults == 6 && report.repairs == 0 && report.replacements == 0)
        }
    }

    @Test("a server rewrites a damaged identity file and is still accepted by the others")
    func rottenIdentity() throws {
        for seed in 0..<testSize(quick: 1, full: 8) as Range<UInt64> {
            let report = try Self.run(
                "2000 ms rot-identity 1\n4000 ms rot-identity 2\n6000 ms rot-identity 2",
                seed: seed
            )
            #expect(report.faults == 3 && report.refusals == 0 && report.repairs == 0)
        }
    }

    @Test("a cluster survives full disks and recovers when there is space again")
    func full() throws {
        let report = try Self.run("1000 ms fill-disk 1\n1000 ms fill-disk 2\n5000 ms free-disk 1\n6000 ms free-disk 2")
        #expect(report.answered > 50)
    }

    @Test("a session's command is applied once despite duplicate frames and crashes")
    func sessions() throws {
        let plan = """
            0 ms network 50-20000 us drop 50 duplicate 300 reorder 200 straggle 20
            1500 ms kill 1
            2000 ms restart 1
            2500 ms kill 2
            3000 ms restart 2
            3500 ms power-cut 3
            4000 ms restart 3
            """
        for seed in 0..<testSize(quick: 1, full: 5) as Range<UInt64> {
            #expect(try Self.run(plan, seed: seed).answered > 20)
        }
    }

    @Test("the table of faults lists every kind of fault")
    func knobsAreDocumented() throws {
        var random = SimulationRandom(seed: 1)
        var kinds: Set<String> = []
        for seed in 0..<200 as Range<UInt64> {
            var options = RaftRunOptions()
            options.nodes = Int.random(in: 3...5, using: &random)
            for step in RaftSimulation.plan(seed: seed, options).steps {
                kinds.insert(String("\(step.fault)".prefix { $0 != " " }))
            }
        }
        // Each shape has a name of its own. Busy workers are drawn apart from the other kinds.
        #expect(kinds.subtracting(["busy-workers"]).count == FaultKind.ofRaft.count - 1 + LinkShape.allCases.count)
        #expect(kinds.contains("busy-workers"))
        let article = try Documentation.article("../Reference/TableOfFaults")
        for kind in kinds { #expect(article.contains("`\(kind)"), "\(kind)") }
    }
}
