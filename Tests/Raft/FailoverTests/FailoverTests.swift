import Conclave
import ConclaveRaft
import ConclaveTestSupport
import RaftCore
import RaftTestSupport
import SocketTestSupport
import Testing

// The time limit only stops a hang.
@Suite("Three servers on TCP lose their leader", .admitted(.realTime), .timeLimit(.minutes(5)))
struct FailoverTests {
    private let unlimited = Duration.seconds(3600)

    @Test("an acknowledged write outlives its leader, which rejoins and catches up", .proves("raft-1", "raft-4"))
    func leaderIsLost() async throws {
        let cluster = try TestCluster<CountingMachine>(
            founders: 3,
            links: .tcp,
            program: { TestCluster.Program(CountingMachine()) },
            // Slow enough that no leader is deposed on a busy machine.
            configure: { $0.options.tick = .milliseconds(40) }
        )
        let system = ActorSystem.pauseless("clients")
        func client(of id: NodeID) throws -> RaftClient<CountingMachine> {
            try RaftClient([cluster.node(id)], in: system)
        }
        let old = await cluster.settledLeader()
        #expect(try await client(of: old).submit([7], timeout: unlimited) == 1)

        await cluster.stop(old)
        let new = await cluster.leader(among: cluster.running)
        for id in cluster.running { #expect(try await client(of: id).query(7, timeout: unlimited) == 1) }
        #expect(try await client(of: new).submit([7], timeout: unlimited) == 2)

        try cluster.start(old)
        #expect(try await client(of: old).query(7, timeout: unlimited) == 2)
        await system.shutdown()
        await cluster.shutdown()
    }
}
