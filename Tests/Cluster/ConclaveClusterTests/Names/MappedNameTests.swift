import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

@Suite(.admitted(.computing)) struct MappedNameTests {
    /// Registers a new mapping in each incarnation. The mapping adds 100 for each start so far.
    private struct Meter: AsyncBehavior {
        enum Message { case reading(Int), fail }

        let cluster: ActorCluster
        let ledger: CounterLedger

        func started(_ context: borrowing Context<Message>) async throws {
            let offset = 100 * (ledger.now.starts.count + 1)
            let readings = context.myself.mapping(Int.self) { .reading(offset + $0) }
            let token = try await cluster.register(readings, as: "readings")
            ledger.content.withLock { $0.starts.append((cluster.id, token)) }
        }

        func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async throws {
            guard case .reading(let number) = message else { throw LedgerCounter.Failure() }
            ledger.content.withLock { $0.numbers.append(number) }
        }
    }

    private struct Mirror: Behavior {
        enum Message: Codable, Sendable {
            case keep(ActorRef<Int>, Reply<Done>)
            case kept(Reply<ActorRef<Int>?>)
        }

        var kept: ActorRef<Int>?

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch consume message {
            case .keep(let reference, let reply):
                kept = reference
                reply()
            case .kept(let reply): reply(kept)
            }
        }
    }

    @Test("an actor registers a new mapping at each start, and keeps its name and token", .proves("unique-2"))
    func restarts() throws {
        let world = try CounterCluster()
        let ledger = CounterLedger()
        let home = try world.cluster(NodeID(1))
        let other = try world.cluster(NodeID(2))
        world.simulation.allowFailures { _, error in error is LedgerCounter.Failure }
        let meter = try home.system.spawn(options: .permanent) { Meter(cluster: home, ledger: ledger) }
        try world.wait(.seconds(1)) { ledger.now.starts.count == 1 }
        let early = try find("readings", from: other, world)
        let exportCount = home.remote.exportCount
        for starts in 2...3 {
            meter.send(.fail)
            try world.wait(.seconds(1)) { ledger.now.starts.count == starts }
        }
        early.send(1)
        try find("readings", from: other, world).send(2)
        try find("readings", from: home, world).send(3)
        try world.wait(.seconds(1)) { ledger.now.numbers.count == 3 }
        #expect(ledger.now.numbers.sorted() == [101, 302, 303])
        #expect(Set(ledger.now.starts.map(\.token)).count == 1)
        try world.wait(.seconds(1)) { home.remote.exportCount == exportCount }
    }

    @Test("a new mapping replaces only that of the same name, actor and message type", .proves("unique-2"))
    func others() throws {
        let world = try CounterCluster()
        let ledger = CounterLedger()
        let home = try world.cluster(NodeID(1))
        let other = try world.cluster(NodeID(2))
        func register<Message: Codable & Sendable>(_ actor: ActorRef<Message>, as name: String) -> ClusterError.Reason?
        {
            clusterFailure { try world.simulation.run { try await home.register(actor, as: name) } }
        }
        let actor = try home.system.spawn { LedgerCounter(ledger) }
        let rival = try world.spawn(on: NodeID(1))
        let first = actor.mapping(Int.self) { .add($0) }
        #expect(register(first, as: "a") == nil)
        #expect(register(first, as: "b") == nil)
        #expect(register(actor.mapping(Int.self) { .add(-$0) }, as: "a") == nil)
        #expect(register(rival.mapping(Int.self) { .add($0) }, as: "a") == .nameTaken)
        #expect(register(actor.mapping(String.self) { .add($0.count) }, as: "a") == .nameTaken)
        try find("a", from: other, world).send(1)
        try find("b", from: other, world).send(2)
        try world.wait(.seconds(1)) { ledger.now.numbers == [-1, 2] }

        actor.stop()
        try world.wait(.seconds(1)) { other.status.nameCount == 0 }
    }

    @Test("find returns a reference that equals the same mapping in a message", .proves("unique-2"), arguments: [1, 2])
    func equality(finder: UInt64) throws {
        let world = try CounterCluster()
        let home = try world.cluster(NodeID(1))
        let other = try world.cluster(NodeID(finder))
        let mirror = try other.system.spawn { Mirror() }
        _ = try world.simulation.run { try await other.register(mirror, as: "mirror") }
        let actor = try world.spawn(on: NodeID(1))
        var earlier: [ActorRef<Int>] = []
        for _ in 0..<3 {
            let mapping = actor.mapping(Int.self) { .add($0) }
            try world.simulation.run {
                _ = try await home.find("mirror", of: Mirror.Message.self).ask { .keep(mapping, $0) }
                for name in ["a", "b"] { try await home.register(mapping, as: name) }
            }
            let received = try #require(try world.simulation.run { try await mirror.ask { .kept($0) } })
            #expect(try find("a", from: other, world) == received)
            #expect(try find("b", from: other, world) == received)
            #expect(!earlier.contains(received))
            earlier.append(received)
        }
    }

    @Test("a found mapping works for as long as it is held", .proves("remote-17"))
    func held() throws {
        let world = try CounterCluster()
        let ledger = CounterLedger()
        let home = try world.cluster(NodeID(1))
        let actor = try home.system.spawn { LedgerCounter(ledger) }
        var found: [ActorRef<Int>] = []
        for offset in [100, 200, 300] {
            _ = try world.simulation.run {
                try await home.register(actor.mapping(Int.self) { .add(offset + $0) }, as: "a")
            }
            found.append(try find("a", from: world.cluster(NodeID(2)), world))
        }
        try world.simulation.advance(by: .seconds(2))
        for reference in found { reference.send(1) }
        try world.wait(.seconds(1)) { ledger.now.numbers == [101, 201, 301] }
    }

    @Test("a mapping whose registration throws does not replace the earlier one", .proves("unique-3"))
    func failedRegistration() throws {
        let world = try CounterCluster()
        let home = try world.cluster(NodeID(1))
        let actor = try world.spawn(on: NodeID(1))
        let first = actor.mapping(Int.self) { .add($0) }
        let second = actor.mapping(Int.self) { .add(-$0) }
        _ = try world.simulation.run { try await home.register(first, as: "a") }
        let failure = clusterFailure {
            try world.simulation.run { try await home.register(second, as: "a", timeout: .microseconds(1)) }
        }
        #expect(failure == .timeout)
        try world.simulation.advance(by: .seconds(1))
        #expect(try find("a", from: home, world) == first)
    }

    @Test("two mappings of one actor can ask for a name at the same time", .proves("unique-2"))
    func atOnce() throws {
        let world = try CounterCluster()
        let home = try world.cluster(NodeID(1))
        let actor = try world.spawn(on: NodeID(1))
        let tokens = try world.simulation.run {
            async let first = home.register(actor.mapping(Int.self) { .add($0) }, as: "a")
            async let second = home.register(actor.mapping(Int.self) { .add(-$0) }, as: "a")
            return try await [first, second]
        }
        #expect(tokens[0] == tokens[1])
    }

    @Test("a name that is freed forgets its mappings", .proves("unique-2"))
    func freed() throws {
        let world = try CounterCluster()
        let home = try world.cluster(NodeID(1))
        let actor = try world.spawn(on: NodeID(1))
        let name = try ClusterName("a")
        let token = try world.simulation.run { try await home.register(actor.mapping(Int.self) { .add($0) }, as: "a") }
        #expect(home.mappedNames.latest(of: name, token: token) != nil)
        try world.simulation.run { try await home.unregister("a") }
        #expect(home.mappedNames.latest(of: name, token: token) == nil)
        #expect(clusterFailure { try find("a", from: world.cluster(NodeID(2)), world) } == .notFound)
    }

    private func find(_ name: String, from cluster: ActorCluster, _ world: CounterCluster) throws -> ActorRef<Int> {
        try world.simulation.run { try await cluster.find(name, of: Int.self) }
    }
}
