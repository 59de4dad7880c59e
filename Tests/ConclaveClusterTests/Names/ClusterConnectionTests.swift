import ConclaveCluster
import ConclaveRemote
import ConclaveSimulation
import Testing

@Suite struct ClusterConnectionTests {
    private let n1 = NodeID(1)
    private let n2 = NodeID(2)

    @Test("references survive a silence of less than one and a half leases", arguments: [false, true])
    func silence(isCut: Bool) throws {
        let world = try CounterCluster { $0.lease = .seconds(10) }
        let (home, caller) = (try world.cluster(n1), try world.cluster(n2))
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
}
