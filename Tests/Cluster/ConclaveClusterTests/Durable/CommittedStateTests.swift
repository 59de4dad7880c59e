import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// Reads the state of a `Journal`, and counts how often it is decoded. Only one test uses it.
private struct CountedJournal: DurableBehavior {
    static let kind = Journal.kind
    static let decodings = Mutex(0)
    var entries: [Int] = []

    init() {}

    init(from decoder: any Decoder) throws {
        Self.decodings.withLock { $0 += 1 }
        entries = try Journal(from: decoder).entries
    }

    func receive(_ message: consuming Int, _ turn: inout Turn<Self>) {}
}

/// Holds an object that no coder sees.
private struct BoxedJournal: DurableBehavior {
    final class Box { var entries: [Int] = [] }

    static let kind = Journal.kind
    let box = Box()

    init() {}
    init(from decoder: any Decoder) throws { box.entries = try Journal(from: decoder).entries }
    func encode(to encoder: any Encoder) throws { try Journal(entries: box.entries).encode(to: encoder) }
    func receive(_ message: consuming Int, _ turn: inout Turn<Self>) {}
}

private final class ObjectJournal: DurableBehavior, @unchecked Sendable {
    // SAFETY: only the thread of one test uses an instance.
    static let kind = Journal.kind
    var entries: [Int] = []

    func receive(_ message: consuming Int, _ turn: inout Turn<ObjectJournal>) {}
}

/// `SimulatedActorCluster.state(of:key:)` keeps what it has read.
@Suite(.admitted(.computing)) struct CommittedStateTests {
    private func entries(_ world: DurableWorld, _ key: String = "a") throws -> [Int]? {
        try world.servers.state(of: Journal.self, key: key)?.entries
    }

    @Test("a condition runs after each step, and decodes only a state that has changed")
    func decodings() throws {
        let world = try DurableWorld()
        try world.ask("a", .append(1))
        let checks = Mutex(0)
        world.simulation.always("it has an entry") { [weak servers = world.servers] in
            checks.withLock { $0 += 1 }
            return try servers?.state(of: CountedJournal.self, key: "a")?.entries.first ?? 1 == 1
        }
        try world.simulation.advance(by: .milliseconds(100))
        let perDecoding = CountedJournal.decodings.withLock { $0 }
        let before = (checks: checks.withLock { $0 }, steps: world.simulation.steps)
        try world.ask("other", .append(1))
        try world.simulation.advance(by: .seconds(1))
        #expect(checks.withLock { $0 } - before.checks == world.simulation.steps - before.steps)
        #expect(CountedJournal.decodings.withLock { $0 } == perDecoding && perDecoding <= 2)
        try world.ask("a", .append(2))
        #expect(try world.servers.state(of: CountedJournal.self, key: "a")?.entries == [1, 2])
    }

    @Test("it follows the most advanced replica through deletions, crashes and snapshots")
    func exact() throws {
        let world = try DurableWorld()
        let shown = Mutex(0 as UInt64)
        world.simulation.always("the state is the replica's") { [weak servers = world.servers] in
            guard let servers else { return true }
            let replicas = servers.servers.compactMap { servers.cluster(on: $0)?.replica.raft.simulatedReplica }
            var expected: [Int]?
            if let latest = replicas.max(by: { $0.index < $1.index }), latest.index.rawValue >= shown.withLock({ $0 }) {
                shown.withLock { $0 = latest.index.rawValue }
                let key = try ActorKey(kind: Journal.kind, key: "a")
                expected = try OpenedState<Journal>(latest.machine.durable.state(of: key), of: key).value.entries
            }
            return try servers.state(of: Journal.self, key: "a")?.entries == expected
        }
        try world.ask("a", .append(1))
        try world.ask("a", .delete)
        #expect(try entries(world) == [])
        world.servers.kill(NodeID(3))
        try world.settle()
        // Servers take a snapshot after 100 entries.
        for number in 0..<130 { try world.ask(number.isMultiple(of: 20) ? "a" : "b", .append(number)) }
        try world.servers.restart(NodeID(3))
        try world.simulation.advance(by: .seconds(1))
        for server in world.running { world.servers.cutPower(server) }
        #expect(try entries(world) == nil)
        for server in world.servers.servers.reversed() { try world.servers.restart(server) }
        try world.simulation.advance(by: .seconds(2))
        #expect(try entries(world) == Array(stride(from: 0, to: 130, by: 20)))
    }

    @Test("keys that are equal as strings, but not as bytes, have their own states")
    func equalStrings() throws {
        let world = try DurableWorld(servers: 1)
        let keys = ["K", "\u{212A}", "q\u{307}\u{323}", "q\u{323}\u{307}"]
        for (number, key) in keys.enumerated() { try world.ask(key, .append(number)) }
        for _ in 0..<2 { #expect(try keys.map { try entries(world, $0) } == [[0], [1], [2], [3]]) }
    }

    @Test("types of one kind have their own values, and no two callers share an object", arguments: ["a", "empty"])
    func objects(key: String) throws {
        let world = try DurableWorld(servers: 1)
        try world.ask("a", .append(1))
        let stored = key == "a" ? [1] : []
        for _ in 0..<3 {
            let boxed = try #require(try world.servers.state(of: BoxedJournal.self, key: key))
            let object = try #require(try world.servers.state(of: ObjectJournal.self, key: key))
            #expect(try [boxed.box.entries, object.entries, entries(world, key)] == [stored, stored, stored])
            boxed.box.entries.append(2)
            object.entries.append(2)
        }
    }
}
