import ConclaveRaft
import ConclaveRaftLog
import ConclaveSimulation
import ConclaveTestSupport
import RaftCore
import Testing

@Suite("Clusters on thin links", .admitted(.computing))
struct ThinLinkTests {
    /// Counts the bytes of its commands, except those that start with 0. Its snapshot has that size.
    private struct Heap: StateMachine {
        var size = 0
        mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> Int {
            if command.first != 0 { size += command.count }
            return size
        }
        func answer(_ query: Void) -> Int { size }
        static func encode(_ response: Int) -> [UInt8] { Array("\(response)".utf8) }
        static func decode(response: [UInt8]) throws -> Int { Int(String(decoding: response, as: UTF8.self)) ?? 0 }
        func prepareSnapshot() -> Self { self }

        func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
            try [UInt8](repeating: 0, count: size).withUnsafeBytes(write)
        }
        mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
            size = 0
            try read { size += $0.count }
        }
    }

    private struct Site: Sendable {
        let simulation = Simulation(seed: 1)
        let cluster: SimulatedCluster<Heap>
        let (leader, follower): (NodeID, NodeID)
        let term: Term?

        init(memoryLimit: MemoryLimit? = nil) throws {
            let cluster = try SimulatedCluster(simulation, nodes: 3, machine: { _ in Heap() }) {
                $0.snapshotPolicy.entries = 10
                $0.logTail.entries = 1
                $0.requestTimeout = .seconds(5)
                $0.memoryLimit = memoryLimit
            }
            _ = try simulation.run { try await cluster.submit([1], to: cluster.nodes[0]) }
            // Until the leader has logged the members' records, and all followers have them.
            try simulation.advance(by: .seconds(1))
            let leader = try #require(cluster.status(of: cluster.nodes[0])?.leader)
            self.cluster = cluster
            self.leader = leader
            term = cluster.status(of: leader)?.term
            follower = try #require(cluster.nodes.first { $0 != leader })
        }

        /// 50,000 bytes per second on each link.
        func limit() {
            for from in cluster.nodes {
                for to in cluster.nodes where to != from {
                    cluster.limitBandwidth(from: from, to: to, bitsPerSecond: 400_000)
                }
            }
        }

        /// Stops the follower, and writes a state that it can only get by snapshot.
        func leaveFollowerBehind(byBytes sizeBytes: Int) throws {
            cluster.kill(follower)
            try simulation.run {
                _ = try await cluster.submit([UInt8](repeating: 1, count: sizeBytes), to: leader)
                for _ in 0..<20 { _ = try await cluster.submit([0], to: leader) }
                await simulation.sleep(for: .seconds(1))
                // The node's own snapshot may be older than the large command, because it was written late.
                try await cluster.node(leader)?.takeSnapshot()
            }
        }

        var hasKeptLeader: Bool { cluster.nodes.allSatisfy { cluster.status(of: $0)?.term == term } }
    }

    @Test("a command that fills the links for seconds commits under the same leader", arguments: [true, false])
    func largeCommand(isForwarded: Bool) throws {
        let site = try Site()
        site.limit()
        let node = isForwarded ? site.follower : site.leader
        let size = try site.simulation.run {
            try await site.cluster.submit([UInt8](repeating: 1, count: 100_000), to: node)
        }
        #expect(size == 100_001)
        #expect(site.hasKeptLeader)
    }

    @Test("a read does not wait for a large command")
    func read() throws {
        let site = try Site()
        site.limit()
        let size = try site.simulation.run {
            async let written = site.cluster.submit([UInt8](repeating: 1, count: 100_000), to: site.leader)
            await site.simulation.sleep(for: .milliseconds(500))
            let size = try await site.cluster.query((), at: site.follower)
            _ = try await written
            return size
        }
        #expect(size == 1)
    }

    @Test("a follower catches up at the speed of its link, by entries or by snapshot", arguments: [4, 20])
    func catchUp(commands: Int) throws {
        let site = try Site()
        site.cluster.kill(site.follower)
        let applied = try site.simulation.run {
            for _ in 0..<commands {
                _ = try await site.cluster.submit([UInt8](repeating: 1, count: 400_000 / commands), to: site.leader)
            }
            await site.simulation.sleep(for: .seconds(1))
            site.limit()
            try site.cluster.restart(site.follower)
            // The bytes alone take 8 s, so there is no time to send a chunk twice.
            await site.simulation.sleep(for: .seconds(9))
            return site.cluster.status(of: site.follower)?.appliedIndex
        }
        #expect(applied == site.cluster.status(of: site.leader)?.commitIndex)
        #expect(site.hasKeptLeader)
    }

    @Test("P42: a snapshot of 32 chunks takes far fewer round trips")
    func distantFollower() throws {
        let site = try Site()
        try site.leaveFollowerBehind(byBytes: 8 << 20)
        var network = NetworkFaults()
        network.delay = .milliseconds(50) ... .milliseconds(50)
        site.cluster.setNetworkFaults(network)
        try site.cluster.restart(site.follower)
        try site.simulation.advance(by: .seconds(2))
        #expect(site.cluster.status(of: site.follower)?.appliedIndex == site.cluster.status(of: site.leader)?.lastIndex)
    }

    @Test("P42: under steady writes, a follower needs one snapshot and reports its progress")
    func steadyWrites() throws {
        let site = try Site(memoryLimit: MemoryLimit(totalBytes: MemoryLimit.minimumBytes))
        try site.leaveFollowerBehind(byBytes: 4 << 20)
        // The clients write 0.6 MB a second, and the link carries 1 MB.
        site.cluster.limitBandwidth(from: site.leader, to: site.follower, bitsPerSecond: 8_000_000)
        try site.cluster.restart(site.follower)
        let reports = try site.simulation.run {
            var reports: [CatchUpProgress?] = []
            for _ in 0..<30 {
                _ = try await site.cluster.submit([UInt8](repeating: 0, count: 300_000), to: site.leader)
                await site.simulation.sleep(for: .milliseconds(500))
                reports.append(site.cluster.status(of: site.follower)?.catchUp)
            }
            return reports
        }
        let received = reports.compactMap { $0?.receivedBytes }.filter { $0 > 0 }
        #expect(received.count >= 5 && received == received.sorted(), "\(reports)")
        #expect(reports.contains { $0?.snapshotBytes == 0 }, "\(reports)")
        #expect(reports.suffix(2) == [nil, nil], "\(reports)")
        #expect(site.hasKeptLeader)
    }

    @Test("a leader that is cut off during a transfer is replaced")
    func cutOff() throws {
        let site = try Site()
        site.limit()
        try site.simulation.run {
            async let written = try? site.cluster.submit([UInt8](repeating: 1, count: 400_000), to: site.leader)
            await site.simulation.sleep(for: .milliseconds(500))
            site.cluster.isolate(site.leader)
            await site.simulation.sleep(for: .seconds(2))
            #expect(site.cluster.status(of: site.follower)?.term != site.term)
            #expect(site.cluster.status(of: site.leader)?.leader == nil)
            _ = await written
        }
    }
}
