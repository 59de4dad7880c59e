import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// What `offer` accepts arrives, and the rest is refused at the call.
@Suite(.admitted(.computing)) struct DurableOfferTests {
    private static let first = NodeID(1)

    /// A fault that crashes no server and breaks no connection.
    enum Fault: CaseIterable {
        case none, pausedLeader, pausedFollowers, hungLeaderDisk, hungDisks, join, stop
    }

    /// Offers rising numbers to the keys for 1.5 s, faster than the disks take them. Returns the accepted ones.
    private static func flood(_ keys: [String], _ journals: DurableWorld.Journals, _ simulation: Simulation) async
        -> [[Int]]
    {
        var accepted = keys.map { _ in [Int]() }
        for round in 0..<15 {
            for index in keys.indices {
                accepted[index] += (round * 50..<round * 50 + 50).filter {
                    journals.offer(.to(keys[index], .init(steps: [.append($0)]))) == nil
                }
            }
            await simulation.sleep(for: .milliseconds(100))
        }
        return accepted
    }

    private static func inject(_ fault: Fault, into world: DurableWorld, leader: NodeID, caller: NodeID) async throws {
        let servers = world.servers
        switch fault {
        case .none: break
        case .pausedLeader: servers.pause(leader, for: .seconds(2))
        case .pausedFollowers: for other in world.others(than: leader) { servers.pause(other, for: .seconds(2)) }
        case .hungLeaderDisk: servers.machine(of: leader).hangDisk(for: .seconds(6))
        case .hungDisks: for server in world.running { servers.machine(of: server).hangDisk(for: .seconds(5)) }
        case .join: _ = try servers.startJoiningServer()
        case .stop: await servers.stop(leader)
        }
    }

    /// The quick size has each fault with one of the seeds.
    private static let overloads: [(Fault, UInt64)] = Fault.allCases.enumerated().flatMap { number, fault in
        let seeds: [UInt64] = testSize(quick: [UInt64(2 - number % 2)], full: [1, 2])
        return seeds.map { (fault, $0) }
    }

    @Test(
        "under overload, accepted messages arrive once and in order",
        .proves("durable-12"),
        arguments: overloads
    )
    func overload(fault: Fault, seed: UInt64) throws {
        let world = try DurableWorld(seed: seed) { $0.durable.routerLimit = 20 }
        let leader = try #require(world.cluster(Self.first).replica.raft.status.current.leader)
        let caller = seed == 1 || fault == .stop ? world.others(than: leader)[0] : leader
        let keys = try world.running.map { try world.key(on: $0) }
        let journals = try world.journals(caller)
        let deadLetters = DeadLetters(in: try world.cluster(caller).system)
        for server in world.running { world.servers.machine(of: server).slowDisk(by: .milliseconds(10)) }
        let accepted = try world.simulation.run {
            async let accepted = Self.flood(keys, journals, world.simulation)
            await world.simulation.sleep(for: .milliseconds(450))
            try await Self.inject(fault, into: world, leader: leader, caller: caller)
            return await accepted
        }
        try world.simulation.advance(by: .seconds(12))
        for (key, numbers) in zip(keys, accepted) {
            #expect((40..<750).contains(numbers.count))
            #expect(try world.ask(key, through: caller) == numbers)
        }
        #expect(deadLetters.reasons.withLock { $0 } == [])
    }

    @Test("only the key of an accepted message waits for an owner that has lost it", .proves("durable-12"))
    func formerOwner() throws {
        let world = try DurableWorld()
        let leader = try #require(world.cluster(Self.first).replica.raft.status.current.leader)
        let owner = world.others(than: leader)[0]
        let key = try world.key(on: owner)
        let shard = try ActorKey(kind: Journal.kind, key: key).shard
        let neighbour = try #require(
            (0...).lazy.map { "n\($0)" }.first { try ActorKey(kind: Journal.kind, key: $0).shard == shard }
        )
        let journals = try world.journals(leader)
        world.servers.pause(owner, for: .milliseconds(2400))
        #expect(try world.simulation.run { journals.offer(.to(key, .init(steps: [.append(1)]))) == nil })
        try world.simulation.advance(by: .milliseconds(1600))
        try world.send(key, .append(2), through: leader)
        #expect(try world.ask(neighbour, .append(3), through: leader, timeout: .milliseconds(300)) == [3])
        #expect(try world.ask(key, through: leader) == [1, 2])
    }

    @Test("hung keys that fill the memory for offers leave a reserve for the others", .proves("durable-12"))
    func reserve() throws {
        let world = try DurableWorld(servers: 1) {
            $0.durable.keyLimitBytes = 200_000
            $0.durable.delayTurns { _, key in key.hasPrefix("hung") ? .seconds(100) : nil }
        }
        let journals = try world.journals()
        let text = String(repeating: "x", count: 70_000)
        let counts = try world.simulation.run {
            ["hung1", "hung2", "hung3", "hung4", "other"].map { key in
                (0..<5).count { _ in journals.offer(.to(key, .init(steps: [.append(1), .hook(text)]))) == nil }
            }
        }
        #expect(counts == [3, 1, 1, 1, 1])
        #expect(try world.ask("other") == [1])
    }

    @Test("offer returns a message that can never arrive, and the log says why", .proves("durable-12"))
    func neverArrives() throws {
        let world = try DurableWorld(servers: 1)
        let journals = try world.journals()
        let isRefused = try world.simulation.run {
            let large = Journal.Step.hook(String(repeating: "x", count: 2 << 20))
            var isRefused = [journals.offer(.to("", .init(steps: []))) != nil]
            isRefused.append(journals.offer(.to("a", .init(steps: [large]))) != nil)
            journals.stop()
            isRefused.append(journals.offer(.to("a", .init(steps: []))) != nil)
            await world.servers.stop(Self.first)
            return isRefused + [journals.offer(.to("a", .init(steps: []))) != nil]
        }
        #expect(isRefused == [true, true, true, true])
        #expect(world.ledger.now.lines.count { $0.contains("offer refuses a message") } == 1)
    }

    @Test("sendWhenRoom throws for a message that can never arrive", .proves("durable-12"), arguments: [1, 3])
    func sendNeverArrives(servers: Int) throws {
        let world = try DurableWorld(servers: servers)
        let journals = try world.journals()
        func send(_ step: Journal.Step, to key: String) throws {
            try world.simulation.run { try await journals.sendWhenRoom(.to(key, .init(steps: [step]))) }
        }
        let large = Journal.Step.hook(String(repeating: "x", count: 2 << 20))
        let sizeError = #expect(throws: ClusterError.self) { try send(large, to: "a") }
        #expect(sizeError?.reason == .limit)
        let keyError = #expect(throws: ClusterError.self) { try send(.append(1), to: "") }
        #expect(keyError?.reason == .invalid)
        try send(.append(2), to: "a")
        #expect(try world.ask("a") == [2])
    }
}

/// The dead letters that were messages for a `Journal`.
private final class DeadLetters: Sendable {
    let reasons = Mutex<Set<String>>([])

    init(in system: ActorSystem) {
        system.onEvent { [self] event in
            guard case .deadLetter(let letter) = event, letter.messageType == Journal.Message.self else { return }
            reasons.withLock { _ = $0.insert("\(letter.reason)") }
        }
    }
}
