import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster

@Suite(.admitted(.computing)) struct OwnRemovalTests {
    @Test(
        "a program that exits after terminated() has completed its own removal",
        .proves("cluster-3"),
        arguments: [true, false]
    )
    func exitsAfterRemoval(isLeader: Bool) throws {
        let world = try CounterCluster(servers: 2)
        let leader = try #require(world.cluster(NodeID(1)).status.leader)
        let leaving = try world.cluster(isLeader ? leader : world.others(than: leader)[0])
        try removeAndExit(leaving, world) { _ = try await leaving.terminated() }
    }

    @Test("a stop waits for the server's own removal", .proves("cluster-3"))
    func stopsDuringRemoval() throws {
        let world = try CounterCluster(servers: 2)
        let leaving = try world.cluster(NodeID(2))
        try removeAndExit(leaving, world) {
            _ = try await leaving.actors.supervisor.terminated()
            await leaving.stop()
        }
    }

    private func removeAndExit(
        _ leaving: ActorCluster,
        _ world: CounterCluster,
        after wait: @escaping @Sendable () async throws -> Void
    ) throws {
        try world.simulation.run {
            async let removal: Void? = try? leaving.remove(leaving.id)
            try await wait()
            world.servers.kill(leaving.id)
            await removal
        }
        let rest = world.others(than: leaving.id)[0]
        try world.wait(.seconds(5)) { try world.cluster(rest).status.members.map(\.id) == [rest] }
        try world.register("a", on: rest)
    }
}
