import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Testing

@Suite(.admitted(.computing)) struct DurableCallerTests {
    @Test("a server calls a kind that it does not host, across moves, and can host it later")
    func callsWithoutHosting() throws {
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: 3) { try $0.reference(to: Journal.self) }
        try simulation.advance(by: .seconds(2))
        let clusters = servers.servers.compactMap(servers.cluster)
        let caller = clusters[0]
        let journals = try #require(servers.program(on: clusters[0].id))
        let keys = (0..<12).map { "k\($0)" }
        @Sendable func append(_ number: Int) {
            for key in keys { journals.send(.init(steps: [.append(number)]), to: key) }
        }
        @Sendable func expect(_ entries: [Int], on hosts: Set<NodeID>) async throws {
            for key in keys {
                let found = try await journals.ask(key, requestID: "\(entries)") { .init(steps: [], reply: $0) }
                #expect(found == entries)
            }
            #expect(try await caller.durableActors.kinds().map { Set($0.shards.keys) } == [hosts])
        }

        // No server hosts the kind yet.
        append(1)
        try simulation.advance(by: .seconds(1))
        for host in clusters[1...] { _ = try host.host(Journal.self) }
        try simulation.advance(by: .seconds(1))
        try simulation.run {
            try await expect([1], on: [NodeID(2), NodeID(3)])
            append(2)
            await servers.stop(NodeID(3))
            try await expect([1, 2], on: [NodeID(2)])
        }
        #expect(try caller.host(Journal.self) == journals)
        try simulation.advance(by: .seconds(1))
        try simulation.run { try await expect([1, 2], on: [NodeID(1), NodeID(2)]) }
    }
}
