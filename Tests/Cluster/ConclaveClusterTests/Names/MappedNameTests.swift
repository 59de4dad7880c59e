import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster

@Suite struct MappedNameTests {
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

    @Test("an actor registers a new mapping at each start, and keeps its name and token", .proves("unique-2"))
    func restarts() throws {
        let (world, ledger) = (try CounterCluster(), CounterLedger())
        let (home, other) = (try world.cluster(NodeID(1)), try world.cluster(NodeID(2)))
        world.simulation.allowFailures()
        let meter = try home.system.spawn(options: .permanent) { Meter(cluster: home, ledger: ledger) }
        try world.wait(.seconds(1)) { ledger.now.starts.count == 1 }
        let (early, exportCount) = (try find("readings", from: other, world), home.remote.exportCount)
        for starts in 2...3 {
            meter.send(.fail)
            try world.wait(.seconds(1)) { ledger.now.starts.count == starts }
        }
        early.send(1)
        try find("readings", from: other, world).send(2)
        try find("readings", from: home, world).send(3)
        try world.wait(.seconds(1)) { ledger.now.numbers.count == 3 }
        #expect(ledger.now.numbers.sorted() == [301, 302, 303])
        #expect(Set(ledger.now.starts.map(\.token)).count == 1)
        #expect(home.remote.exportCount == exportCount)
    }

    @Test("a new mapping replaces only that of the same name, actor and message type", .proves("unique-2"))
    func others() throws {
        let (world, ledger) = (try CounterCluster(), CounterLedger())
        let (home, other) = (try world.cluster(NodeID(1)), try world.cluster(NodeID(2)))
        func register<Message: Codable & Sendable>(_ actor: ActorRef<Message>, as name: String) -> ClusterError.Reason?
        {
            clusterFailure { try world.simulation.run { try await home.register(actor, as: name) } }
        }
        let (actor, rival) = (try home.system.spawn { LedgerCounter(ledger) }, try world.spawn(on: NodeID(1)))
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

    private func find(_ name: String, from cluster: ActorCluster, _ world: CounterCluster) throws -> ActorRef<Int> {
        try world.simulation.run { try await cluster.find(name, of: Int.self) }
    }
}
