import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

@Suite(.admitted(.computing)) struct RequestLifetimeTests {
    private static let save = CommitStep.save(StoredState(version: 0, bytes: [1]))
    private static let keptFor = RequestRetention().keptFor

    private func remember(_ id: String) throws -> CommitStep { .remember(try ClusterName(id), answer: [1]) }

    private func answer(_ id: String, of key: String, _ log: JobMachine) throws -> [UInt8]? {
        try log.machine.durable.find(ClusterName(id), of: ActorKey(kind: "k", key: key))?.answer
    }

    private func table(_ world: DurableWorld) throws -> DurableTable {
        try world.directory { try await $0.read(.seconds(5)) { $0 } }
    }

    @Test("an idle cluster forgets all about a deleted actor", .proves("durable-24"))
    func idle() throws {
        let world = try DurableWorld(servers: 1) { $0.requestIDRetention = .seconds(1) }
        try world.ask("a", .append(1), .start("t", milliseconds: 100, repeats: false, [.delete]), id: "1")
        #expect(try table(world).sizeBytes > 0)
        try world.simulation.advance(by: .seconds(45))
        let rest = try table(world)
        #expect(rest.sizeBytes == 0 && rest.shards.isEmpty)
    }

    @Test("an idle actor's last ids end with requestIDLifetime", .proves("durable-24"), arguments: [false, true])
    func lifetime(isSet: Bool) throws {
        let world = try DurableWorld(servers: 1) {
            $0.requestIDRetention = .seconds(1)
            $0.requestIDLifetime = isSet ? .seconds(20) : nil
        }
        try world.ask("a", .append(1), id: "1")
        try world.simulation.advance(by: .seconds(19))
        #expect(try world.ask("a", .append(1), id: "1") == [1])
        try world.simulation.advance(by: .seconds(13))
        #expect(try world.ask("a", .append(1), id: "1") == (isSet ? [1, 1] : [1]))
    }

    @Test("a lifetime below the retention is refused")
    func shortLifetime() {
        var options = ActorClusterOptions(directory: "", isNewCluster: true)
        options.requestIDLifetime = .seconds(599)
        #expect(clusterFailure { try options.raftOptions() } == .invalid)
    }

    @Test("the lifetime begins with table version 2")
    func upgrade() throws {
        var log = try JobMachine(hasJobRecords: false, requestIDLifetime: .seconds(1000))
        try log.commit("a", [Self.save, remember("1")])
        log.now += 2_000_000_000
        try log.commit("b", [Self.save])
        #expect(try answer("1", of: "a", log) == [1])
        try log.apply(.upkeep())
        #expect(try answer("1", of: "a", log) == nil)
    }

    @Test("old ids make room when memory is short", .proves("durable-24"))
    func shortMemory() throws {
        let world = try DurableWorld(servers: 1) {
            $0.requestIDRetention = .seconds(1)
            $0.memoryLimitBytes = 64 << 20
        }
        try world.ask("a", .append(1), id: "1")
        try world.simulation.advance(by: .seconds(9))
        for key in 0..<110 { try world.ask("\(key)", .pad(bytes: 250_000)) }
        #expect(try world.ask("a", .append(1), id: "1") == [1])
        try world.ask("young", .append(1), id: "1")
        for key in 110..<120 { try world.ask("\(key)", .pad(bytes: 250_000)) }
        try world.simulation.advance(by: .seconds(1))
        #expect(try world.ask("a", .append(1), id: "1") == [1, 1])
        #expect(try world.ask("young", .append(1), id: "1") == [1])
    }

    @Test("the oldest ids of the cluster leave first, and none within its retention", .proves("durable-24"))
    func oldestFirst() throws {
        var log = try JobMachine()
        let requests = [("b", "1"), ("a", "2"), ("b", "3"), ("a", "4")]
        for (key, id) in requests {
            log.now += 1
            try log.commit(key, [Self.save, remember(id)])
        }
        log.now += Self.keptFor - 1
        for expected in [["2", "3", "4"], ["3", "4"], ["4"], ["4"]] {
            try log.apply(.upkeep(freesBytes: 1))
            #expect(try requests.filter { try answer($1, of: $0, log) != nil }.map(\.1) == expected)
        }
    }

    @Test("an id that makes room after a step ahead is recognized within its retention", .proves("durable-24"))
    func afterStep() throws {
        var log = try JobMachine()
        try log.commit("a", [Self.save, remember("1")])
        let before = log.machine.memoryBytes
        try log.upkeep(freesBytes: 1000, timeOfDay: log.now + Self.keptFor)
        try log.restore(log.snapshot)
        #expect(try [answer("1", of: "a", log), answer("2", of: "a", log)] == [[], nil])
        #expect(log.machine.memoryBytes < before / 2)
        log.now += Self.keptFor
        try log.upkeep(timeOfDay: log.now + Self.keptFor)
        #expect(try answer("1", of: "a", log) == nil)
    }

    @Test("under any commands and steps, restored replicas agree, and nothing remains")
    func anyCommands() throws {
        for seed in testSeeds(count: testSize(quick: 2, full: 6)) {
            var random = TestRandom(seed: seed)
            var log = try JobMachine(requestIDLifetime: seed.isMultiple(of: 2) ? .seconds(2000) : nil)
            var restored = log
            var shift: Microseconds = 0
            let timer = try ClusterName("t")
            for round in 0..<400 {
                log.now += Microseconds(count: UInt64(random.below(60_000_000)))
                let key = "\(random.below(6))"
                if random.below(15) == 0 { shift = Microseconds(count: UInt64(random.below(3)) * 1_000_000_000) }
                switch random.below(9) {
                case 0: try log.commit(key, [.delete])
                case 1: try log.commit(key, [Self.save] + (0..<40).map { try remember("\(round)/\($0)") })
                case 2: try log.commit(key, [.trace([1]), .startTimer(timer, delay: 9, interval: 0, [1])])
                case 3:
                    let move = CommitStep.moveTimer(timer, due: log.now + 1_500_000_000)
                    try log.commit(key, [.startTimer(timer, delay: 9, interval: 0, [1]), move])
                case 4, 5: try log.upkeep(freesBytes: random.below(1000), timeOfDay: log.now + shift)
                case 6 where round > 100: try log.apply(.upkeep(answerBytes: random.below(3000), version: .latest))
                default: try log.commit(key, [remember("\(round)")])
                }
                try restored.apply(#require(log.commands.last))
                guard round.isMultiple(of: 10) else { continue }
                try #require(restored.snapshot == log.snapshot, "seed \(seed), round \(round)")
                try restored.restore(log.snapshot)
                #expect(restored.machine.memoryBytes == log.machine.memoryBytes)
            }
            for key in 0..<6 { try log.commit("\(key)", [.delete]) }
            log.now = log.machine.durable.time.now + 3 * Self.keptFor
            try log.upkeep(timeOfDay: log.now)
            #expect(log.machine.memoryBytes == 0 && log.machine.durable.upkeepAt == nil, "seed \(seed)")
        }
    }
}
