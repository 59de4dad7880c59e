import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveRaft

@Suite("Snapshots of a large state", .admitted(.realTime), .timeLimit(.minutes(3))) struct SnapshotIntervalTests {
    private static let valueBytes = 32 << 10
    private static let stateBytes = 200 * valueBytes

    private func filled(
        network: RaftNetwork = RaftNetwork(),
        _ change: (inout RaftNodeOptions) -> Void = { _ in }
    ) async throws -> BlobNode {
        let server = try BlobNode(network: network, change)
        try await server.set(0..<200, toBytes: Self.valueBytes)
        try await server.compact()
        return server
    }

    /// Returns the bytes that `observed` has written for each changed byte.
    @discardableResult
    private func change(_ count: Int, on server: BlobNode, observed: BlobNode? = nil) async throws -> Double {
        let observed = observed ?? server
        let before = observed.disk.traffic.writtenBytes
        for _ in 0..<count {
            try await server.set([0], toBytes: Self.valueBytes)
            // The hash waits for a snapshot that has begun, so that a slow one saves no writes.
            _ = await observed.node.contentHash()
        }
        return Double(observed.disk.traffic.writtenBytes - before) / Double(count * Self.valueBytes)
    }

    @Test("writes follow the changes, and the log is still compacted", .proves("machine-9"))
    func proportional() async throws {
        let server = try await filled()
        let index = server.node.status.snapshotIndex
        #expect(try await change(330, on: server) <= 3.1)
        try await server.awaitSnapshot(after: index)
        await server.stop()
    }

    @Test("a limit that is set stays fixed, even if it equals the default", .proves("machine-9"), arguments: 0..<2)
    func explicit(option: Int) async throws {
        let server = try await filled { options in
            options.snapshotPolicy.leastEntries = 8
            let defaults = options
            if option == 0 { options.snapshotAfterBytes = defaults.snapshotAfterBytes }
            if option == 1 { options.snapshotAfterEntries = defaults.snapshotAfterEntries }
        }
        let index = server.node.status.snapshotIndex
        try await change(10, on: server)
        try await server.awaitSnapshot(after: index)
        await server.stop()
    }

    @Test("a restart keeps the interval, and what the log has used of it", .proves("machine-9"))
    func restart() async throws {
        let first = try await filled()
        let index = first.node.status.snapshotIndex
        try await change(60, on: first)
        await first.stop()
        let second = try BlobNode(on: first.disk)
        #expect(try await change(30, on: second) < 1.5)
        #expect(second.node.status.snapshotIndex == index)
        try await change(15, on: second)
        try await second.awaitSnapshot(after: index)
        await second.stop()
    }

    @Test("a received snapshot sets the interval")
    func received() async throws {
        let network = RaftNetwork()
        let leader = try await filled(network: network) { $0.electionTimeout = .seconds(10) }
        let follower = try BlobNode(2, network: network) { $0.electionTimeout = .seconds(10) }
        try await leader.client.add(NodeID(2), timeout: BlobNode.patience)
        #expect(try await follower.client.query(199, timeout: BlobNode.patience) == Self.valueBytes)
        #expect(try await change(60, on: leader, observed: follower) < 1.5)
        let index = follower.node.status.snapshotIndex
        try await leader.set([10], toBytes: 1)
        try await change(2, on: leader)
        try await follower.awaitSnapshot(after: index)
        await follower.stop()
        await leader.stop()
    }

    @Test("after a mass deletion, a busy log is compacted as that of a small state")
    func deletion() async throws {
        // With less than 4 MiB, `Reclamation` takes no snapshot.
        let server = try BlobNode()
        try await server.set(0..<100, toBytes: Self.valueBytes)
        try await server.compact()
        let index = server.node.status.snapshotIndex
        try await server.set([1], toBytes: 1)
        try await change(10, on: server)
        try await server.awaitSnapshot(after: index)
        await server.stop()
    }

    @Test("a long log never takes the space of the next snapshot", .proves("machine-9"))
    func smallDisk() async throws {
        let first = try await filled()
        await first.stop()
        // Room for a second snapshot and two segments, but not for half a snapshot of log.
        first.disk.setCapacity(1 << 30)
        let usedBytes = try (1 << 30) - #require(first.disk.freeBytes)
        first.disk.setCapacity(usedBytes + Self.stateBytes + (2 << 20))
        let server = try BlobNode(on: first.disk)
        for _ in 0..<3 {
            let index = server.node.status.snapshotIndex
            try await change(12, on: server)
            try await server.awaitSnapshot(after: index)
        }
        #expect(server.node.status.snapshotFailure == nil)
        await server.stop()
    }

    @Test("without a memory limit, no long log takes the machine's last memory", .proves("machine-9"))
    func smallMachine() {
        let policy = RaftNodeOptions(joining: "blobs", id: NodeID(1)).consensus.snapshotPolicy
        func isDue(logBytes: Int, stateBytes: Int, isReported: Bool = true) -> Bool {
            var log = LogGrowth()
            log.bytes = logBytes
            log.contentBytes = logBytes
            let reported = isReported ? stateBytes : 0
            let state = StateSize(snapshotBytes: stateBytes, memoryBytesAtSnapshot: reported, memoryBytes: reported)
            return policy.isDue(after: log, of: state) { true }
        }
        let half = ProcessMemory.firstLimitBytes / 2
        #expect(!isDue(logBytes: 128 << 20, stateBytes: half - (129 << 20)))
        #expect(isDue(logBytes: 129 << 20, stateBytes: half - (129 << 20)))
        #expect(isDue(logBytes: 128 << 20, stateBytes: half, isReported: false))
        #expect(!isDue(logBytes: 127 << 20, stateBytes: half))
    }

    @Test("a quiet log gives space back only if it is long for its state")
    func quietLog() throws {
        var options = WriteAheadLog.Options()
        options.segmentSizeBytes = 1 << 20
        options.smallestSegmentBytes = 1 << 20
        let identity = LogIdentity(cluster: ClusterID(name: "blobs"), node: NodeID(1), incarnation: 1)
        let (log, _) = try WriteAheadLog.open(
            disk: MemoryDisk(),
            identity: identity,
            ifMissing: .create,
            options: options
        )
        for _ in 0..<9 { try log.startFittedSegment() }
        let answers = [(5, 5), (6, 6), (6, 1)].map { before, now in
            let size = StateSize(
                snapshotBytes: before << 20,
                memoryBytesAtSnapshot: before << 20,
                memoryBytes: now << 20
            )
            return Reclamation(peakStateBytes: 0).isDue(in: log, size)
        }
        #expect(answers == [true, false, true])
    }

    @Test("a follower that catches up is spared a long interval, within the memory limit")
    func keptLog() {
        var options = ConsensusOptions()
        var growth = LogGrowth()
        growth.contentBytes = 100 << 20
        #expect(options.keptLogBytes(after: growth) == options.limits.keptLogBytes)
        growth.contentBytes = 3 << 30
        #expect(options.keptLogBytes(after: growth).lowerBound > growth.contentBytes)
        options.memoryLimit = MemoryLimit(totalBytes: 8 << 30)
        #expect(options.withinMemory.keptLogBytes(after: growth).upperBound == 1 << 30)
    }
}
