// Full and slow disks: what clients get, and that servers resume by themselves.

import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore
import RaftTestSupport
import Synchronization
import Testing

@testable import ConclaveRaft

@Suite("A server's disk", .admitted(.realTime), .timeLimit(.minutes(1)))
struct DiskSpaceTests {
    private final class Counter: Sendable {
        let value = Atomic<Int>(0)
    }

    /// No space for a segment or a snapshot.
    private func fill(_ disk: MemoryDisk?) {
        disk?.setFaults { operation, _, _ in operation == .reserve || operation == .create ? .noSpace : nil }
    }

    @Test("a server with a full disk accepts only reads and deletions until there is space")
    func fullDisk() async throws {
        let cluster = try TestCluster(1)
        let id = cluster.ids[0]
        #expect(await cluster.insist { await cluster.propose(1, on: id) } == .success(1))
        fill(cluster.disks[id])
        // Until a segment is full and the one that was allocated in advance is in use.
        var count = 1
        let large = [UInt8](repeating: 1, count: 200_000)
        while await cluster.propose(large, on: id) == .success(count + 1) { count += 1 }
        #expect(cluster.server(id).disk.space == .low)
        #expect(await cluster.propose(2, on: id) == .failure(.diskFull))
        #expect(await cluster.read(1, on: id) == .success(count))
        #expect(await cluster.propose(255, on: id) == .success(1))
        #expect(cluster.board.facts.failures[id] == nil)
        cluster.disks[id]?.setFaults(nil)
        while await cluster.propose(2, on: id) == .failure(.diskFull) { await Task.yield() }
        while cluster.server(id).disk.space != .ample { await Task.yield() }
        #expect(await cluster.propose(3, on: id) == .success(1))
        while cluster.status(id).snapshotFailure != nil, !Task.isCancelled { await Task.yield() }
        await cluster.shutdown()
    }

    @Test("on a full disk, a snapshot frees the space of old segments")
    func snapshotMakesSpace() async throws {
        let cluster = try TestCluster(1)
        let id = cluster.ids[0]
        #expect(await cluster.insist { await cluster.propose(1, on: id) } == .success(1))
        cluster.disks[id]?.setFaults { operation, _, _ in operation == .reserve ? .noSpace : nil }
        // As much as five segments.
        let large = [UInt8](repeating: 1, count: 200_000)
        for count in 2...26 {
            var result = await cluster.propose(large, on: id)
            while result == .failure(.diskFull) {
                await Task.yield()
                result = await cluster.propose(large, on: id)
            }
            #expect(result == .success(count))
        }
        let segments = try cluster.disks[id]?.list().filter { $0.hasPrefix("segment-") || $0.hasPrefix("spare-") }
        #expect(segments?.count == 2)
        await cluster.stop(id)
        try cluster.start(id)
        #expect(await cluster.insist { await cluster.read(1, on: id) } == .success(26))
        await cluster.shutdown()
    }

    @Test("a follower with a full disk delays no other server, and catches up later")
    func fullFollower() async throws {
        let cluster = try TestCluster(3)
        let leader = await cluster.leader()
        let full = try #require(cluster.ids.first { $0 != leader })
        fill(cluster.disks[full])
        let large = [UInt8](repeating: 1, count: 200_000)
        var count = 0
        while cluster.server(full).disk.space != .none {
            count += 1
            #expect(await cluster.insist { await cluster.propose(large, on: leader) } == .success(count))
        }
        #expect(await cluster.propose(2, on: full) == .failure(.diskFull))
        cluster.disks[full]?.setFaults(nil)
        #expect(await cluster.insist { await cluster.read(1, on: full) } == .success(count))
        while cluster.server(full).disk.space != .ample { await Task.yield() }
        #expect(cluster.board.facts.failures.isEmpty)
        await cluster.shutdown()
    }

    @Test("a client of a server with a full disk gets the leader's reason for a refusal")
    func leadersReason() async throws {
        let cluster = try TestCluster(3)
        let leader = await cluster.leader()
        let full = try #require(cluster.ids.first { $0 != leader })
        fill(cluster.disks[full])
        let large = [UInt8](repeating: 1, count: 200_000)
        while cluster.server(full).disk.space != .none {
            _ = await cluster.insist { await cluster.propose(large, on: leader) }
        }
        let network = cluster.network
        for refusal in [RaftError.Refusal.overloaded, .outOfMemory, .diskFull] {
            network.setFilter { message, from, to in
                guard case .request(let id, _) = message else { return true }
                network.deliver(.answer(id, .notDone(refusal)), from: to, to: from)
                return false
            }
            #expect(await cluster.insist { await cluster.propose(255, on: full) } == .failure(.notDone(refusal)))
        }
        network.setFilter { message, from, to in
            guard case .request(let id, _) = message else { return true }
            network.deliver(.answer(id, .notDone(.answerTooLarge)), from: to, to: from)
            return false
        }
        #expect(await cluster.insist { await cluster.read(1, on: full) } == .failure(.notDone(.answerTooLarge)))
        network.setFilter { _, _, _ in true }
        cluster.disks[full]?.setFaults(nil)
        await cluster.shutdown()
    }

    @Test("a watch on a node that its full disk keeps behind throws", .proves("machine-6"))
    func watchWithFullDisk() async throws {
        let cluster = try TestCluster(3, requestTimeout: .seconds(1))
        let leader = await cluster.leader()
        let full = try #require(cluster.ids.first { $0 != leader })
        fill(cluster.disks[full])
        let large = [UInt8](repeating: 1, count: 200_000)
        var count = 0
        // More than a leader sends without an acknowledgement.
        while cluster.server(full).disk.space != .none || count < 60 {
            if case .success = await cluster.propose(large, on: leader) { count += 1 }
        }
        await #expect(throws: WatchError(reason: .diskFull)) {
            for try await _ in cluster.node(full).watch(1) { break }
        }
        cluster.disks[full]?.setFaults(nil)
        await cluster.shutdown()
    }

    @Test("a query is forwarded once, and again after the link to the leader breaks", .proves("machine-3"))
    func lostQuery() async throws {
        // No forwarded request times out during the test.
        let cluster = try TestCluster(3, requestTimeout: .seconds(3_600))
        let leader = await cluster.leader()
        let full = try #require(cluster.ids.first { $0 != leader })
        fill(cluster.disks[full])
        let large = [UInt8](repeating: 1, count: 200_000)
        while cluster.server(full).disk.space != .none {
            _ = await cluster.insist { await cluster.propose(large, on: leader) }
        }
        let forwarded = Counter()
        cluster.network.setFilter { message, _, _ in
            guard case .request(_, .query([7])) = message else { return true }
            return forwarded.value.add(1, ordering: .relaxed).newValue > 1
        }
        let claim = QueryClaim()
        let (stream, end) = AsyncStream.makeStream(of: Result<Int, RaftError>.self)
        var results = stream.makeAsyncIterator()
        func attempt() {
            cluster.server(full).read(QueryCompletion<CountingMachine>(7, claim: claim) { end.yield($0) })
        }
        attempt()
        attempt()
        _ = await cluster.awaitRead(1, on: full)
        #expect(forwarded.value.load(ordering: .relaxed) == 1)

        cluster.network.breakLink(from: full, to: leader)
        var result = await results.next()
        #expect(result == .failure(.noLeader))
        while result == .failure(.noLeader) {
            attempt()
            result = await results.next()
        }
        #expect(result == .success(0))
        cluster.disks[full]?.setFaults(nil)
        await cluster.shutdown()
    }

    @Test("a server with a full disk answers reads and deletions under a new leader")
    func fullFollowerAndNewLeader() async throws {
        let cluster = try TestCluster(3)
        let session = await cluster.registerSession()
        let leader = await cluster.leader()
        let full = try #require(cluster.ids.first { $0 != leader })
        fill(cluster.disks[full])
        let large = [UInt8](repeating: 1, count: 200_000)
        var count = 0
        // More than a leader sends without an acknowledgement.
        while cluster.server(full).disk.space != .none || count < 60 {
            count += 1
            #expect(await cluster.insist { await cluster.propose(large, on: leader) } == .success(count))
        }
        #expect(await cluster.insist { await cluster.read(1, on: full) } == .success(count))
        await withCheckedContinuation { continuation in
            let completion = AdminCompletion { _ in continuation.resume() }
            cluster.server(leader).administrate(.transferLeadership(to: nil), completion)
        }
        #expect(await cluster.insist { await cluster.read(1, on: full) } == .success(count))
        #expect(await cluster.propose(2, on: full) == .failure(.diskFull))
        #expect(await cluster.insist { await cluster.propose(255, on: full) } == .success(1))
        let label = SessionCommand(session: session, sequence: 1, firstUnanswered: 1)
        #expect(await cluster.insist { await cluster.propose(label, 255, on: full) } == .success(2))
        #expect(await cluster.insist { await cluster.propose(label, 255, on: full) } == .success(2))
        #expect(await cluster.insist { await cluster.read(255, on: full) } == .success(2))
        cluster.disks[full]?.setFaults(nil)
        while cluster.server(full).disk.space != .ample { await Task.yield() }
        #expect(await cluster.insist { await cluster.read(255, on: full) } == .success(2))
        await cluster.shutdown()
    }

    @Test("a leader with a full disk transfers leadership to a server with space")
    func fullLeader() async throws {
        let cluster = try TestCluster(3)
        let full = await cluster.leader()
        fill(cluster.disks[full])
        let other = try #require(cluster.ids.first { $0 != full })
        let large = [UInt8](repeating: 1, count: 200_000)
        var count = 0
        while cluster.board.facts.roles[full] == .leader {
            let result = await cluster.propose(large, on: other)
            if case .success(let new) = result { count = new }
        }
        #expect(cluster.server(full).disk.space != .ample)
        #expect(await cluster.insist { await cluster.propose(1, on: other) } == .success(count + 1))
        #expect(await cluster.insist { await cluster.read(1, on: full) } == .success(count + 1))
        await cluster.shutdown()
    }

    @Test("with all disks full, a leader is elected, and reads and deletions work")
    func allFull() async throws {
        let cluster = try TestCluster(3)
        _ = await cluster.leader()
        for id in cluster.ids { fill(cluster.disks[id]) }
        let large = [UInt8](repeating: 1, count: 200_000)
        var refused: Set<NodeID> = []
        while refused.count < 3 {
            for id in cluster.ids where await cluster.propose(large, on: id) == .failure(.diskFull) {
                refused.insert(id)
            }
        }
        let leader = await cluster.leader()
        await cluster.stop(leader)
        try cluster.start(leader)
        for (place, id) in cluster.ids.enumerated() {
            #expect(await cluster.insist { await cluster.propose(255, on: id) } == .success(place + 1))
            #expect(await cluster.insist { await cluster.read(255, on: id) } == .success(place + 1))
        }
        for id in cluster.ids { cluster.disks[id]?.setFaults(nil) }
        while await cluster.propose(2, on: leader) != .success(1) { await Task.yield() }
        await cluster.shutdown()
    }

    @Test("a leader's snapshot gets the space that was reserved for the log")
    func snapshotBeforeSpare() async throws {
        let cluster = try TestCluster(3) {
            $0.snapshotPolicy.entries = 40
            $0.logTail = .none
        }
        let leader = await cluster.leader()
        let late = try #require(cluster.ids.first { $0 != leader })
        await cluster.stop(late)
        // Together they give a snapshot of 1 MB.
        let kept = [CountingMachine.kept]
        for count in 1...50 {
            #expect(await cluster.insist { await cluster.propose(kept, on: leader) } == .success(count))
        }
        while cluster.server(leader).status.current.snapshotIndex < LogIndex(UInt64(40)) { await Task.yield() }
        // There is space for one more segment or the snapshot, but not for both. The segment is allocated first.
        let disk = try #require(cluster.disks[late])
        disk.setCapacity(5 << 19)
        try cluster.start(late)
        #expect(await cluster.insist { await cluster.read(CountingMachine.kept, on: late) } == .success(50))
        await cluster.shutdown()
    }

    @Test("entries that do not fit on the disk are acknowledged only when there is space")
    func waitsForSpace() async throws {
        let cluster = try TestCluster(1, requestTimeout: .seconds(50))
        let id = cluster.ids[0]
        #expect(await cluster.insist { await cluster.propose(1, on: id) } == .success(1))
        fill(cluster.disks[id])
        // Deletions are always accepted, so they can fill the disk completely.
        let deletion = [UInt8](repeating: 255, count: 200_000)
        let acknowledged = Counter()
        await withTaskGroup(of: Void.self) { group in
            for _ in 0..<30 {
                group.addTask {
                    if case .success = await cluster.propose(deletion, on: id) {
                        acknowledged.value.add(1, ordering: .relaxed)
                    }
                }
            }
            while cluster.server(id).disk.space != .none { await Task.yield() }
            #expect(acknowledged.value.load(ordering: .relaxed) < 30)
            cluster.disks[id]?.setFaults(nil)
        }
        #expect(acknowledged.value.load(ordering: .relaxed) == 30)
        #expect(await cluster.read(255, on: id) == .success(30))
        while cluster.server(id).disk.space != .ample { await Task.yield() }
        await cluster.shutdown()
    }
}
