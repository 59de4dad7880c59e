import ConclavePlantedBugs
import ConclaveRaft
import ConclaveSimulation
import ConclaveTestSupport
import RaftCore
import Testing

/// State machines that are not deterministic, each for another reason.
@Suite(.admitted(.computing)) struct ReplicaComparisonTests {
    private enum Flaw { case none, chance, dictionaryOrder, batchSize, snapshot }

    /// Counts words.
    private struct Words: StateMachine {
        let flaw: Flaw
        var counts: [UInt8: Int] = [:]
        var extra = 0
        /// Whether the machine has a `contentHash`.
        var isHashed = true

        mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> Int {
            for word in command { counts[word, default: 0] += 1 }
            switch flaw {
            case .none, .snapshot: extra += 1
            case .chance: extra += Int.random(in: 0..<1_000_000)
            case .dictionaryOrder: extra = counts.reduce(0) { $0 &* 31 &+ Int($1.key) }
            case .batchSize: break
            }
            return counts.count
        }

        mutating func batchEnded() throws { if flaw == .batchSize { extra += 1 } }

        func answer(_ query: Void) -> Int { counts.count }
        static func encode(_ response: Int) -> [UInt8] { [UInt8(response)] }
        static func decode(response: [UInt8]) throws -> Int { Int(response[0]) }

        var contentHash: UInt64? {
            isHashed
                ? counts.reduce(UInt64(bitPattern: Int64(extra))) { $0 &+ UInt64($1.key) << 32 &* UInt64($1.value) }
                : nil
        }

        func prepareSnapshot() -> Self { self }

        func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
            for (word, count) in counts { try withUnsafeBytes(of: (Int(word), count), write) }
            try withUnsafeBytes(of: (-1, flaw == .snapshot ? 0 : extra), write)
        }

        mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
            var bytes: [UInt8] = []
            try read { bytes += $0 }
            bytes.withUnsafeBytes { bytes in
                for place in stride(from: 0, to: bytes.count, by: 16) {
                    let key = bytes.loadUnaligned(fromByteOffset: place, as: Int.self)
                    let value = bytes.loadUnaligned(fromByteOffset: place + 8, as: Int.self)
                    if key < 0 { extra = value } else { counts[UInt8(key)] = value }
                }
            }
        }
    }

    /// Writes 150 commands in batches, with a restart. Each node takes a snapshot within 100 entries.
    private func run(_ flaw: Flaw, isHashed: Bool = true, seed: UInt64 = 1) throws {
        let simulation = Simulation(seed: seed)
        let cluster = try SimulatedCluster(simulation, nodes: 3) { _ in Words(flaw: flaw, isHashed: isHashed) }
        try simulation.run {
            for number in 0..<50 {
                try await withThrowingTaskGroup { group in
                    for part in 0..<3 {
                        group.addTask {
                            _ = try await cluster.submit([UInt8(number), UInt8(part)], to: cluster.nodes[part])
                        }
                    }
                    try await group.waitForAll()
                }
                if number == 45 {
                    // A snapshot is written up to 0.3 s late.
                    await simulation.sleep(for: .milliseconds(400))
                    cluster.kill(cluster.nodes[1])
                    try cluster.restart(cluster.nodes[1])
                }
            }
            await simulation.sleep(for: .seconds(2))
        }
    }

    @Test(
        "replicas that diverge for any reason fail the simulation",
        arguments: [Flaw.chance, .dictionaryOrder, .batchSize, .snapshot]
    )
    private func diverges(flaw: Flaw) {
        #expect {
            try run(flaw)
        } throws: {
            guard case SimulationError.violation(let violation) = $0 else { return false }
            return violation.hasPrefix("replicated state: after ")
        }
    }

    @Test("equal replicas pass, and replicas without a hash are not compared")
    func agrees() throws {
        for seed in 0..<testSize(quick: 2, full: 5) as Range<UInt64> { try run(.none, seed: seed) }
        try run(.chance, isHashed: false)
    }

    @Test("states are compared after every command at first, then less and less often")
    func sampling() {
        let compared = (0...1 << 20).filter { ReplicaStateChecker.compares(after: $0) }
        #expect(compared.prefix(1_024) == (0..<1_024)[...].map { $0 }[...])
        #expect(compared.count < 7_000)
        var checker = ReplicaStateChecker()
        #expect(checker.look(at: 5, after: 1, of: NodeID(1)) == nil)
        #expect(checker.look(at: 5, after: 1, of: NodeID(2)) == nil)
        #expect(checker.look(at: 6, after: 2, of: NodeID(2)) == nil)
        #expect(checker.look(at: 6, after: 1, of: NodeID(3))?.contains("than server n1 had") == true)
        #expect(checker.look(at: 7, after: 2, of: NodeID(2))?.contains("before its restart") == true)
    }

    @Test("a server on which a command has no effect is found")
    func plantedBug() {
        var options = RaftRunOptions()
        options.profile = .calm
        options.faultPhase = .seconds(10)
        options.faultInjection.forgetsEffect = { id, place in id == NodeID(2) && place == 50 }
        #expect {
            _ = try RaftSimulation.run(seed: 1, options)
        } throws: {
            ($0 as? RaftRunFailure)?.checker == "replicated state"
        }
    }
}
