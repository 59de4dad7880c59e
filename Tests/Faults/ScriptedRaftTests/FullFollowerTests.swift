import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore
import RaftTestSupport
import Synchronization
import Testing

@testable import ConclaveRaft
@testable import ConclaveSimulation

@Suite("A follower that has fallen behind with a full disk", .admitted(.computing)) struct FullFollowerTests {
    private static let fullDisk: MemoryDisk.FaultRule = { operation, _, _ in
        [.reserve, .create].contains(operation) ? .noSpace : nil
    }

    private let cluster: CountingCluster
    private let full: NodeID
    private let other: NodeID

    init() throws {
        cluster = try CountingCluster.scripted { $0.waitsForLeader = true }
        let leader = try cluster.elect()
        let followers = cluster.nodes.filter { $0 != leader }
        full = followers[0]
        other = followers[1]
        cluster.disk(full).setFaults(Self.fullDisk)
        // More than a leader sends without an acknowledgement.
        let large = String(repeating: "\u{1}", count: 200_000)
        for _ in 0..<60 { _ = try cluster.submit(large, to: leader) }
        try #require(cluster.server(full).disk.space == .none)
    }

    @Test("a read that arrives during an election is forwarded to the new leader")
    func readDuringElection() throws {
        cluster.setFilter { [full] message, _, to in
            guard to == full, case .raft(let raft) = message, case .appendEntries = raft.kind else { return true }
            return false
        }
        try cluster.lead(other)
        try #require(cluster.status(full).leader == nil)
        let read = cluster.read(1, on: full)
        try cluster.settle()
        cluster.setFilter { _, _, _ in true }
        try cluster.pass(.milliseconds(500))
        #expect(read.value == .success(60))
    }

    @Test("a read that is forwarded late keeps its deadline")
    func lateForwarding() {
        var requests = RemoteRequests<String>(process: 1)
        _ = requests.add("new", isQuery: true, deadline: 20)
        _ = requests.add("held", isQuery: true, deadline: 10)
        #expect(requests.expire(at: 10).map(\.completion) == ["held"])
    }

    @Test("the disk counts as full until the waiting writes fit")
    func staysFull() throws {
        let gauge = cluster.server(full).disk
        let wasFull = Mutex<Set<Bool>>([])
        cluster.disk(full).setFaults { operation, name, number in
            wasFull.withLock { _ = $0.insert(gauge.space == .none) }
            return Self.fullDisk(operation, name, number)
        }
        try cluster.pass(.milliseconds(600))
        let seen = wasFull.withLock { $0 }
        #expect(seen == [true])
        cluster.disk(full).setFaults(nil)
        try cluster.pass(.seconds(3))
        #expect(gauge.space == .ample)
    }
}
