import ConclaveKeyValue
import ConclaveNet
import ConclaveRaft
import ConclaveSystem
import ConclaveTestSupport
import RaftCore
import RaftTestSupport
import Testing

@testable import ConclaveAdmin

@Suite("Planned restarts", .admitted(.realTime), .timeLimit(.minutes(1))) struct PlannedRestartTests {
    @Test("a leader that stops transfers its role first")
    func handOver() async throws {
        let cluster = try TestCluster.ofStore(3)
        let leader = await cluster.settledLeader()
        await cluster.service(leader)?.handOverLeadership(within: .seconds(60))
        #expect(cluster.status(leader).role == .follower)
        await cluster.shutdown()
    }

    @Test("health fails for a missing link to a server that runs, and only for that")
    func missingLink() {
        let replies = [(1, [3, 4]), (2, [4]), (3, [1])].map { (id: UInt64, unlinked: [UInt64]) in
            var status = RaftStatus(id: NodeID(id), configuration: .unknown)
            status.unlinked = unlinked.map { NodeID($0) }
            return ClusterInfo(conclaveVersion: "", clusterID: "", incarnation: 0, status: status, problems: []).info
        }
        let errors = replies.map { healthErrors(in: $0, among: replies).prefix { $0 != "," } }
        #expect(errors == ["no link to server 3", "", "no link to server 1"])
    }

    @Test("a command connects to a name's second address if the first never answers")
    func silentAddress() throws {
        // A listener with a full backlog ignores further connections.
        let silent = try Socket.listen(on: .loopback(port: 0), backlog: 0)
        let working = try Socket.listen(on: .loopback(port: 0))
        let both = try [silent, working].map { try $0.descriptor.localAddress() }
        let connected = [[both[0]], both].compactMap { addresses in
            var attempts = ConnectionAttempts()
            return attempts.connect(toAnyOf: addresses, within: .seconds(3600))
        }
        for descriptor in connected { descriptor.close() }
        #expect(connected.count == 2)
        withExtendedLifetime((silent, working)) {}
    }
}
