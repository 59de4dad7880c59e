// A server whose log was damaged while it was stopped, in a cluster that needs it.

import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore
import RaftTestSupport
import Synchronization
import Testing

@testable import ConclaveRaft

@Suite("Quarantine", .admitted(.realTime), .timeLimit(.minutes(1)))
struct QuarantineTests {
    /// The payloads before, at and after the damage.
    private static let marked: [UInt8] = [9, 0xd0, 0x0d, 0xfe, 0xed, 0xfa, 0xce, 0x5e]

    /// Each running server writes each command in a separate batch. Damage in the last batch would look like a write
    /// that a crash interrupted. A server may apply a command before it has written it.
    private func propose(_ commands: [[UInt8]], on id: NodeID, _ cluster: TestCluster<CountingMachine>) async throws {
        for command in commands {
            let before = try cluster.durableCommands(of: id)
            guard case .success = await cluster.insist({ await cluster.propose(command, on: id) }) else {
                Issue.record("\(command) failed")
                return
            }
            for other in cluster.running {
                while try cluster.durableCommands(of: other) <= before { await Task.yield() }
            }
        }
    }

    private func stopAll(_ cluster: TestCluster<CountingMachine>) async {
        for id in cluster.ids { await cluster.stop(id) }
    }

    @Test("P34: a flipped bit in one of five logs is repaired, and no entry is lost")
    func oneBit() async throws {
        let cluster = try TestCluster(5)
        let leader = await cluster.leader()
        try await propose([[9], Self.marked, [9], [9], [9]], on: leader, cluster)
        // All servers have all entries on disk.
        for id in cluster.ids { #expect(await cluster.insist { await cluster.read(9, on: id) } == .success(5)) }
        await stopAll(cluster)
        for disk in cluster.disks.values { disk.crash { _ in false } }
        let damaged = try #require(cluster.ids.first { $0 != leader })
        cluster.damage(damaged, at: Self.marked)
        // With two of the others, the damaged server is a majority.
        let three = [damaged] + cluster.ids.filter { $0 != damaged }.prefix(2)
        try cluster.start(damaged)
        #expect(cluster.server(damaged).status.current.isQuarantined)
        for id in three.dropFirst() { try cluster.start(id) }
        #expect(await cluster.leader(among: three) != damaged)
        #expect(await cluster.insist { await cluster.read(9, on: damaged) } == .success(5))
        await cluster.board.wait { $0.repaired == [damaged] }
        while cluster.server(damaged).status.current.isQuarantined { await Task.yield() }
        // Now without the servers that repaired it, and without any tolerance for damage.
        let identity = cluster.server(damaged).identity
        await stopAll(cluster)
        let disk = try #require(cluster.disks[damaged])
        try WriteAheadLog.open(disk: disk, identity: identity, ifMissing: .refuse).log.close()
        let rest = [damaged] + cluster.ids.filter { !three.contains($0) }
        for id in rest { try cluster.start(id) }
        #expect(await cluster.insist { await cluster.read(9, on: damaged) } == .success(5))
        await cluster.shutdown()
    }

    @Test("P34: a damaged server does not vote for candidates that may lack its entries")
    func noShorterLeader() async throws {
        let cluster = try TestCluster(5, electsOften: true)
        let leader = await cluster.leader()
        try await propose([[9]], on: leader, cluster)
        for id in cluster.ids { #expect(await cluster.insist { await cluster.read(9, on: id) } == .success(1)) }
        // Two servers miss the next entries. The three others acknowledge them.
        let others = cluster.ids.filter { $0 != leader }
        let behind = Array(others[..<2])
        let damaged = others[2]
        for id in behind { await cluster.stop(id) }
        try await propose([Self.marked, [9], [9]], on: leader, cluster)
        #expect(await cluster.insist { await cluster.read(9, on: damaged) } == .success(4))
        await stopAll(cluster)
        cluster.damage(damaged, at: Self.marked)
        let campaigns = Mutex<[NodeID: Int]>([:])
        let (asked, ask) = AsyncStream.makeStream(of: Void.self)
        cluster.network.setFilter { message, _, _ in
            guard case .raft(let raft) = message, case .preVoteRequest(let last) = raft.kind else { return true }
            // With an empty log, the request only asks whether the server was removed.
            guard last != .start else { return true }
            campaigns.withLock { $0[raft.from, default: 0] += 1 }
            ask.yield()
            return true
        }
        for id in behind + [damaged] { try cluster.start(id) }
        // If the damaged log were treated as a short one, one of the first campaigns would succeed.
        for await _ in asked {
            if campaigns.withLock({ counts in behind.allSatisfy { counts[$0, default: 0] >= 12 } }) { break }
        }
        #expect(campaigns.withLock { $0[damaged] } == nil)
        #expect(cluster.board.facts.roles.values.allSatisfy { $0 != .leader })
        try cluster.start(leader)
        #expect(await cluster.leader(among: behind + [damaged, leader]) == leader)
        for id in behind + [damaged] { #expect(await cluster.insist { await cluster.read(9, on: id) } == .success(4)) }
        await cluster.board.wait { $0.repaired == [damaged] }
        await cluster.shutdown()
    }

    @Test("P34: a damaged server that has lost its configuration is repaired by the leader")
    func nobodyKnown() async throws {
        let cluster = try TestCluster(3)
        let leader = await cluster.leader()
        try await propose([[9], Self.marked, [9]], on: leader, cluster)
        let damaged = cluster.ids.first { $0 != leader } ?? leader
        #expect(await cluster.insist { await cluster.read(9, on: damaged) } == .success(3))
        await stopAll(cluster)
        cluster.damage(damaged, at: Self.marked)
        // As for a server that was added later, only its log and its snapshot had the other members.
        try cluster.start(damaged, joins: true)
        for id in cluster.ids where id != damaged { try cluster.start(id) }
        await cluster.board.wait { $0.repaired == [damaged] }
        #expect(await cluster.insist { await cluster.read(9, on: damaged) } == .success(3))
        await cluster.shutdown()
    }

    @Test("P34: a follower that silently lost its last writes is repaired")
    func lastWritesGone() async throws {
        let cluster = try TestCluster(3)
        let leader = await cluster.leader()
        try await propose([[9], Self.marked, [9]], on: leader, cluster)
        for id in cluster.ids { #expect(await cluster.insist { await cluster.read(9, on: id) } == .success(3)) }
        let others = cluster.ids.filter { $0 != leader }
        await cluster.stop(others[0])
        cluster.forget(others[0], from: Self.marked)
        try cluster.start(others[0])
        await cluster.stop(others[1])
        try await propose([[9]], on: leader, cluster)
        await cluster.board.wait { $0.losses == [others[0]] && $0.repaired == [others[0]] }
        #expect(await cluster.insist { await cluster.read(9, on: others[0]) } == .success(4))
        await cluster.shutdown()
    }

    @Test("P34: a server whose log ends before its mark refuses to start", arguments: [1, 3])
    func lostAfterStop(count: Int) async throws {
        let cluster = try TestCluster(count)
        let id = await cluster.leader()
        try await propose([[9], Self.marked], on: id, cluster)
        await stopAll(cluster)
        cluster.forget(id, from: Self.marked, keepsMark: true)
        let error = #expect(throws: LogError.self) { try cluster.start(id) }
        #expect(error?.description.contains("lacks its last writes") == true)
    }

    @Test("P34: a follower that starts from an older copy of its directory is repaired")
    func olderCopy() async throws {
        let cluster = try TestCluster(3)
        let leader = await cluster.leader()
        try await propose([[9]], on: leader, cluster)
        let others = cluster.ids.filter { $0 != leader }
        #expect(await cluster.insist { await cluster.read(9, on: others[0]) } == .success(1))
        let copy = try #require(cluster.disks[others[0]]).copy()
        try await propose([[9], [9]], on: leader, cluster)
        #expect(await cluster.insist { await cluster.read(9, on: others[0]) } == .success(3))
        await cluster.stop(others[0])
        cluster.restore(others[0], copy)
        try cluster.start(others[0])
        await cluster.stop(others[1])
        try await propose([[9]], on: leader, cluster)
        await cluster.board.wait { $0.repaired == [others[0]] }
        await cluster.shutdown()
    }

    @Test("P34: two of three servers that lose their last writes get them from the leader")
    func onlyTheLeaderHasIt() async throws {
        let cluster = try TestCluster(3)
        let leader = await cluster.leader()
        try await propose([[9], Self.marked, [9]], on: leader, cluster)
        for id in cluster.ids { #expect(await cluster.insist { await cluster.read(9, on: id) } == .success(3)) }
        for id in cluster.ids where id != leader {
            await cluster.stop(id)
            cluster.forget(id, from: Self.marked)
            try cluster.start(id)
            await cluster.board.wait { $0.repaired.contains(id) }
        }
        // Now without the server that had it.
        await cluster.stop(leader)
        let others = cluster.ids.filter { $0 != leader }
        #expect(await cluster.insist { await cluster.read(9, on: others[0]) } == .success(3))
        await cluster.shutdown()
    }

    @Test("P34: damage in the only server is refused, and the error says what to do")
    func nobodyElse() async throws {
        let cluster = try TestCluster(1)
        let id = cluster.ids[0]
        try await propose([[9], Self.marked, [9]], on: id, cluster)
        await stopAll(cluster)
        cluster.damage(id, at: Self.marked)
        let before = try cluster.disks[id]?.list()
        let error = #expect(throws: LogError.self) { try cluster.start(id) }
        guard case .noServerToRepairFrom = error else {
            Issue.record("\(String(describing: error))")
            return
        }
        #expect(error?.description.contains("only server of its cluster") == true)
        #expect(error?.description.contains("loses the writes from the damage on") == true)
        #expect(try cluster.disks[id]?.list() == before)
    }
}
