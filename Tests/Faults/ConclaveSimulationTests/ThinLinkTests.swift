import ConclaveRaft
import ConclaveRaftLog
import ConclaveSimulation
import RaftCore
import Testing

@Suite("Clusters on thin links")
struct ThinLinkTests {
    /// Counts the bytes of its commands. Its snapshot has that size.
    private struct Heap: StateMachine {
        var size = 0
        mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> Int {
            size += command.count
            return size
        }
        func answer(_ query: Void) -> Int { size }
        static func encode(_ response: Int) -> [UInt8] { Array("\(response)".utf8) }
        static func decode(response: [UInt8]) throws -> Int { Int(String(decoding: response, as: UTF8.self)) ?? 0 }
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

        init() throws {
            let cluster = try SimulatedCluster(simulation, nodes: 3, machine: { _ in Heap() }) {
                $0.snapshotPolicy.entries = 10
                $0.logTail.entries = 1
                $0.requestTimeout = .seconds(5)
            }
            _ = try simulation.run { try await cluster.submit([1], to: cluster.nodes[0]) }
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
