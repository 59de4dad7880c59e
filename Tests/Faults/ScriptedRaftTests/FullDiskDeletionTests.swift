import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore
import RaftTestSupport
import Testing

@testable import ConclaveRaft
@testable import ConclaveSimulation

@Suite("Deletions on full disks", .admitted(.computing)) struct FullDiskDeletionTests {
    private let cluster: CountingCluster
    private let leader: NodeID
    private let segmentBytes = RaftStorage.memory().logOptions.segmentSizeBytes

    init() throws {
        cluster = try CountingCluster.scripted()
        leader = try cluster.elect()
    }

    /// Proposes a command that begins with `number`, and takes 1/128 of a segment.
    private func propose(_ number: UInt8, on id: NodeID) throws -> RaftError? {
        let command = [UInt8](repeating: number, count: segmentBytes / 128)
        let result: Result<Int, RaftError> = try cluster.awaitResult {
            cluster.server(id).propose(command, CommandCompletion<CountingReplica>($0))
        }
        return if case .failure(let error) = result { error } else { nil }
    }

    private func writeUntilRefused() throws {
        for _ in 0..<200 where cluster.server(leader).disk.space == .ample {
            _ = try propose(CountingMachine.overwriting, on: leader)
        }
        try #require(cluster.server(leader).disk.space == .low)
    }

    @Test("a snapshot gets space from the last segment, so deletions continue")
    func smallState() throws {
        for disk in cluster.nodes.map(cluster.disk) {
            disk.setCapacity(try disk.list().reduce(0) { sum, name in sum + (try size(of: name, on: disk)) })
        }
        try writeUntilRefused()
        for count in 1...300 {
            try #require(try propose(255, on: leader) == nil, "deletion \(count)")
            try cluster.pass(.milliseconds(20))
        }
    }

    private func size(of name: String, on disk: MemoryDisk) throws -> Int {
        let file = try disk.open(name)
        defer { disk.close(file) }
        return try disk.size(of: file)
    }

    @Test("if only the followers are full, writes and then deletions are refused in time")
    func followersFirst() throws {
        let followers = cluster.nodes.filter { $0 != leader }
        for id in followers { cluster.disk(id).setCapacity(0) }
        var refusal: RaftError?
        for _ in 0..<200 where refusal == nil { refusal = try propose(CountingMachine.overwriting, on: leader) }
        #expect(refusal == .diskFull)
        refusal = try propose(255, on: leader)
        #expect(refusal == nil, "the writes have used up the space for deletions")
        for _ in 0..<200 where refusal == nil { refusal = try propose(255, on: leader) }
        #expect(refusal == .diskFull)

        cluster.isolate(leader)
        try cluster.pass(.seconds(3))
        for id in followers { _ = try cluster.awaitResult { cluster.server(id).read(ReadBarrier($0)) }.get() }
    }

    @Test("without a snapshot, deletions are refused in time, and reads and elections work")
    func noSnapshot() throws {
        for disk in cluster.nodes.map(cluster.disk) { disk.setCapacity(0) }
        try writeUntilRefused()
        var refusal: RaftError?
        for _ in 0..<200 where refusal == nil { refusal = try propose(255, on: leader) }
        #expect(refusal == .diskFull)
        try cluster.pass(.seconds(3))
        for id in cluster.nodes { _ = try cluster.awaitResult { cluster.server(id).read(ReadBarrier($0)) }.get() }

        cluster.isolate(leader)
        try cluster.pass(.seconds(3))
        for id in cluster.nodes where id != leader {
            _ = try cluster.awaitResult { cluster.server(id).read(ReadBarrier($0)) }.get()
        }
        for disk in cluster.nodes.map(cluster.disk) { disk.setCapacity(nil) }
        try cluster.pass(.seconds(3))
        for id in cluster.nodes where id != leader { #expect(try propose(1, on: id) == nil) }
    }
}
