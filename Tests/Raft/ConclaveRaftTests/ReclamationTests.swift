import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore
import RaftTestSupport
import Synchronization
import Testing

@testable import ConclaveRaft

@Suite("Giving space back", .admitted(.realTime), .timeLimit(.minutes(1))) struct ReclamationTests {
    enum Obstacle: CaseIterable { case lowDisk, failedSegment, failedSnapshot }

    @Test(
        "an idle server frees a large segment despite an obstacle",
        arguments: testSize(quick: [Obstacle.lowDisk, Obstacle.failedSnapshot], full: Obstacle.allCases)
    )
    func reclaims(obstacle: Obstacle) async throws {
        let mayShrink = Mutex(false)
        let cluster = try TestCluster(founders: 1, links: .memory, program: { .init(CountingMachine()) }) { settings in
            settings.logOptions.segmentSizeBytes = 16 << 20
            if mayShrink.withLock({ $0 }) { settings.logOptions.smallestSegmentBytes = 1 << 20 }
        }
        let id = cluster.ids[0]
        #expect(await cluster.insist { await cluster.propose(1, on: id) } == .success(1))
        await cluster.stop(id)
        let disk = try #require(cluster.disks[id])
        for name in try disk.list() where name.hasPrefix("fresh-") { try disk.remove(name) }
        let failing = Mutex([Obstacle.failedSegment: "segment-", .failedSnapshot: "snapshot-"][obstacle])
        if obstacle == .lowDisk { disk.setCapacity(24 << 20) }
        disk.setFaults { operation, name, _ in
            failing.withLock { prefix in
                guard operation == .create, prefix.map(name.hasPrefix) == true else { return nil }
                prefix = nil
                return .noSpace
            }
        }
        mayShrink.withLock { $0 = true }
        try cluster.start(id)
        // Polls, because no event reports the removal.
        while try disk.list().contains("segment-0000000000000001.wal") { try await Task.sleep(for: .milliseconds(20)) }
        #expect(failing.withLock { $0 } == nil)
        #expect(await cluster.insist { await cluster.read(1, on: id) } == .success(1))
        await cluster.shutdown()
    }

    @Test("retries become rarer, and end")
    func retries() {
        var reclamation = Reclamation(peakStateBytes: 0)
        let delays = (0..<8).map { _ in reclamation.nextRetry()?.components.seconds }
        #expect(delays == [1, 2, 4, 8, 16, 32, 64, nil])
    }
}
