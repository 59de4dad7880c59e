// A server at its memory limit: what it refuses, and what still works.

import ConclaveRaftLog
import ConclaveTestSupport
import Dispatch
import RaftCore
import RaftTestSupport
import Testing

@testable import ConclaveRaft

@Suite("A server's memory limit", .admitted(.realTime), .timeLimit(.minutes(1)))
struct MemoryLimitTests {
    private static let limit = MemoryLimit(totalBytes: MemoryLimit.minimumBytes)
    private static let large = [UInt8](repeating: 1, count: 200_000)
    private static let expectedCount = limit.stateBytes / large.count

    /// Proposes commands until the cluster refuses one. Returns the number of accepted commands.
    private func fill(_ cluster: TestCluster<CountingMachine>, on id: NodeID) async -> Int {
        for count in 0...Self.expectedCount {
            let result = await cluster.insist { await cluster.propose(Self.large, on: id) }
            guard result == .success(count + 1) else {
                #expect(result == .failure(.outOfMemory))
                return count
            }
        }
        Issue.record("no command was refused")
        return Self.expectedCount + 1
    }

    @Test("at the limit, commands that add data are refused, reads and deletions are not")
    func refused() async throws {
        let cluster = try TestCluster(1) { $0.memoryLimit = Self.limit }
        let id = cluster.ids[0]
        let count = await fill(cluster, on: id)
        #expect((Self.expectedCount - 1...Self.expectedCount).contains(count))
        #expect(await cluster.propose(Self.large, on: id) == .failure(.outOfMemory))
        #expect(cluster.server(id).isShortOfSpace)
        #expect(await cluster.read(1, on: id) == .success(count))
        let session = await cluster.registerSession()
        let label = SessionCommand(session: session, sequence: 1, firstUnanswered: 1)
        #expect(await cluster.propose(label, 255, on: id) == .success(1))
        #expect(await cluster.propose(Self.large, on: id) == .success(count + 1))
        #expect(!cluster.server(id).isShortOfSpace)
        await cluster.shutdown()
    }

    @Test("a server at its limit can restart, and still refuses commands that add data")
    func restart() async throws {
        let cluster = try TestCluster(1) {
            $0.memoryLimit = Self.limit
            $0.snapshotPolicy.entries = 1_000_000
            $0.snapshotPolicy.logBytes = 1 << 40
        }
        let id = cluster.ids[0]
        let count = await fill(cluster, on: id)
        #expect(cluster.server(id).status.current.snapshotIndex > .zero)
        await cluster.stop(id)
        try cluster.start(id)
        #expect(await cluster.insist { await cluster.read(1, on: id) } == .success(count))
        #expect(await cluster.insist { await cluster.propose(Self.large, on: id) } == .failure(.outOfMemory))
        #expect(await cluster.propose(255, on: id) == .success(1))
        await cluster.shutdown()
    }

    @Test("after a restart, a deletion in the log makes room before any command is refused")
    func deletionBeforeRestart() async throws {
        let cluster = try TestCluster(1) { $0.memoryLimit = Self.limit }
        let id = cluster.ids[0]
        let count = await fill(cluster, on: id)
        await withCheckedContinuation { continuation in
            cluster.server(id).takeSnapshot(AdminCompletion { _ in continuation.resume() })
        }
        #expect(await cluster.propose(255, on: id) == .success(1))
        await cluster.stop(id)
        try cluster.start(id)
        // The snapshot is full, and the server has yet to commit and apply the deletion.
        #expect(await cluster.insist { await cluster.propose(Self.large, on: id) } == .success(count + 1))
        await cluster.shutdown()
    }

    @Test("the leader's limit applies to commands that its followers forward")
    func forwarded() async throws {
        // Long ticks: a busy machine must not cause an election, because the other servers have no limit.
        let cluster = try TestCluster(3, memoryLimits: [NodeID(1): Self.limit]) { $0.tick = .milliseconds(10) }
        while await cluster.leader() != NodeID(1) {
            let leader = await cluster.leader()
            await withCheckedContinuation { continuation in
                let completion = AdminCompletion { _ in continuation.resume() }
                cluster.server(leader).administrate(.transferLeadership(to: NodeID(1)), completion)
            }
        }
        let count = await fill(cluster, on: NodeID(2))
        #expect((Self.expectedCount - 1...Self.expectedCount).contains(count))
        // Waits until server 3 has caught up. A snapshot would make the outcome of its command unknown.
        _ = await cluster.insist { await cluster.read(1, on: NodeID(3)) }
        #expect(await cluster.propose(255, on: NodeID(3)) == .success(1))
        let result = await cluster.insist { await cluster.propose(Self.large, on: NodeID(3)) }
        #expect(result == .success(count + 1))
        await cluster.shutdown()
    }

    @Test("near the limit, commands that replace values wait instead of failing")
    func overwrites() async throws {
        let cluster = try TestCluster(3) { $0.memoryLimit = Self.limit }
        let leader = await cluster.leader()
        for _ in 0..<Self.expectedCount - 15 {
            _ = await cluster.insist { await cluster.propose(Self.large, on: leader) }
        }
        // They take 7 MB together, and there is room for 3 MB.
        let command = [UInt8](repeating: CountingMachine.overwriting, count: 1_000_000)
        let results = await withTaskGroup(of: Result<Int, RaftError>.self) { group in
            for place in 0..<7 { group.addTask { await cluster.propose(command, on: cluster.ids[place % 3]) } }
            var results: [Result<Int, RaftError>] = []
            for await result in group { results.append(result) }
            return results
        }
        // The leader keeps few entries. A follower that gets a snapshot instead cannot know the results, and its
        // commands may still wait at the leader.
        let known = results.filter { $0 != .failure(.unknown(.snapshotReceived)) }
        for result in known { #expect((try? result.get()) != nil, "\(result)") }
        let applied = await cluster.insist { await cluster.read(CountingMachine.overwriting, on: leader) }
        #expect((known.count...7).contains { applied == .success($0) }, "\(applied) after \(results)")
        await cluster.shutdown()
    }

    @Test("commands wait for a snapshot when the log has used its share of the memory")
    func waitsForSnapshot() async throws {
        let cluster = try TestCluster(1, requestTimeout: .seconds(50)) { $0.memoryLimit = Self.limit }
        let id = cluster.ids[0]
        #expect(await cluster.insist { await cluster.propose(1, on: id) } == .success(1))
        // Snapshots cannot be written for now.
        cluster.disks[id]?.setFaults { operation, name, _ in
            operation == .sync && name.hasPrefix("snapshot-") ? .system(code: 5, message: "") : nil
        }
        async let last = {
            var result = Result<Int, RaftError>.failure(.noLeader)
            for _ in 0..<60 { result = await cluster.propose(Self.large, on: id) }
            return result
        }()
        // These commands fill the log's share, so the next one waits.
        let filling = LogIndex(UInt64(Self.limit.logBytes / Self.large.count + 2))
        while cluster.server(id).status.current.appliedIndex < filling { await Task.yield() }
        cluster.disks[id]?.setFaults(nil)
        #expect(await last == .success(61))
        #expect(cluster.server(id).status.current.snapshotIndex > .zero)
        await cluster.shutdown()
    }

    @Test("all commands that wait for a snapshot continue, even if they exceed one retry")
    func manyWaitForSnapshot() async throws {
        let limit = MemoryLimit(totalBytes: 128 << 20)
        let cluster = try TestCluster(1, requestTimeout: .seconds(50)) { $0.memoryLimit = limit }
        let id = cluster.ids[0]
        #expect(await cluster.insist { await cluster.propose(1, on: id) } == .success(1))
        cluster.disks[id]?.setFaults { operation, name, _ in
            operation == .sync && name.hasPrefix("snapshot-") ? .system(code: 5, message: "") : nil
        }
        let command = [UInt8](repeating: CountingMachine.overwriting, count: 1_000_000)
        for _ in 0...limit.logBytes / command.count { _ = try await cluster.propose(command, on: id).get() }
        // The log is full, and one retry takes only eight of these.
        let (results, continuation) = AsyncStream.makeStream(of: Result<Int, RaftError>.self)
        for _ in 0..<12 {
            cluster.server(id).propose(command, CommandCompletion<CountingMachine> { continuation.yield($0) })
        }
        cluster.disks[id]?.setFaults(nil)
        for await result in results.prefix(12) { #expect((try? result.get()) != nil, "\(result)") }
        await cluster.shutdown()
    }

    @Test("a log that filled up during a slow snapshot gets another one")
    func slowSnapshot() async throws {
        let cluster = try TestCluster(1) { $0.memoryLimit = Self.limit }
        let id = cluster.ids[0]
        #expect(await cluster.insist { await cluster.propose(1, on: id) } == .success(1))
        // The actor that writes snapshots is busy. The first snapshot has the state from when it was requested.
        let gate = DispatchSemaphore(value: 0)
        cluster.server(id).hashState(StateHashCompletion { _ in gate.wait() })
        async let last = {
            var result = Result<Int, RaftError>.failure(.noLeader)
            for _ in 0..<100 { result = await cluster.propose(Self.large, on: id) }
            return result
        }()
        let filling = LogIndex(UInt64(Self.limit.logBytes / Self.large.count + 2))
        while cluster.server(id).status.current.appliedIndex < filling { await Task.yield() }
        gate.signal()
        #expect(await last == .success(101))
        await cluster.shutdown()
    }

    @Test("from 16 GiB on, the limits are those of a server without a memory limit")
    func bounds() {
        var options = ConsensusOptions()
        options.memoryLimit = MemoryLimit(totalBytes: 16 << 30)
        let bounded = options.withinMemory
        #expect(bounded.limits == options.limits)
        #expect(bounded.snapshotPolicy.baseLimits(forStateBytes: 0) == (128 << 20, 500_000))
        #expect(bounded.snapshotPolicy.mostLogBytes == 1 << 30)
        #expect(bounded.logTail == options.logTail)
        #expect(bounded.pendingBytes == options.pendingBytes)
    }
}
