import ConclaveNet
import ConclaveRemote
import ConclaveSimulation
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveCluster

@Suite(.admitted(.realTime)) struct ClusterConnectionTests {
    private let n1 = NodeID(1)
    private let n2 = NodeID(2)

    @Test(
        "references survive a silence of less than one and a half leases",
        .proves("remote-8"),
        arguments: [false, true]
    )
    func silence(isCut: Bool) throws {
        let world = try CounterCluster { $0.lease = .seconds(10) }
        let home = try world.cluster(n1)
        let caller = try world.cluster(n2)
        let address = home.remote.export(try world.spawn(on: n1))
        let actor = caller.remote.resolve(address, of: LedgerCounter.Message.self)
        if isCut { world.servers.partition([n1]) } else { world.servers.pause(n1, for: .seconds(14)) }
        try world.simulation.advance(by: .seconds(14))
        #expect(caller.status.members[0].isConnected)
        try world.simulation.advance(by: .seconds(2))
        let token = try world.simulation.run { try? await actor.ask { .token($0) } }
        #expect(token == (isCut ? nil : 1))
        #expect(caller.status.members[0].isConnected == !isCut)
    }

    @Test("the log warns once of an active server whose actors are not connected", .proves("cluster-7"))
    func warning() throws {
        let world = try CounterCluster()
        var warnings: [String] { world.ledger.now.lines.filter { $0.contains("publishedActorPort") }.sorted() }
        try world.simulation.advance(by: .seconds(6))
        #expect(warnings == [])
        try world.cluster(n1).remote.setPeers([n2: HostAddress("127.0.0.1:10002")])
        try world.simulation.advance(by: .seconds(20))
        let beginnings = warnings.map { String($0.prefix { $0 != "," }) }
        #expect(beginnings == ["n1: n3 is active", "n3: n1 is active"])
        #expect(warnings.first?.contains("127.0.0.1:10003") == true)
    }

    @Test("a server tells the others the published port of its actors", .proves("cluster-7"))
    func publishedPort() async throws {
        let system = ActorSystem("published", workers: 1)
        var options = ActorClusterOptions(directory: "", isNewCluster: true)
        options.storage = .memory()
        options.publishedActorPort = 7102
        let cluster = try await ActorCluster(options, in: system)
        var changes = cluster.replica.view.changes.events().makeAsyncIterator()
        var addresses: [String] { cluster.replica.raft.status.current.configuration.records.map(\.clientAddress) }
        while addresses.allSatisfy(\.isEmpty) { await changes.next() }
        #expect(addresses == ["127.0.0.1:7102"])
        await system.shutdown()
    }
}
