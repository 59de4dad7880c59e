import ConclaveFaultSites
import ConclaveRaft
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Synchronization
import Testing

private final class Shared<Value: Sendable>: Sendable {
    private let lock: Mutex<Value>

    init(_ value: Value) { lock = Mutex(value) }

    var value: Value { lock.withLock { $0 } }

    @discardableResult
    func change<Result: Sendable>(_ body: (inout Value) -> Result) -> Result { lock.withLock { body(&$0) } }
}

/// Counts its commands behind a reference.
private protocol Counting: StateMachine where Query == Int, Response == Int {
    var total: Shared<Int> { get }
}

extension Counting {
    func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) -> Int {
        total.change { $0 += 1 }
        return total.value
    }

    func answer(_ query: Int) -> Int { total.value }
    var contentHash: UInt64? { UInt64(total.value) }
    static func encode(_ response: Int) -> [UInt8] { Array("\(response)".utf8) }
    static func decode(response: [UInt8]) -> Int { Int(String(decoding: response, as: UTF8.self)) ?? 0 }

    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        try Self.encode(total.value).withUnsafeBytes(write)
    }

    func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
        var bytes: [UInt8] = []
        try read { bytes += $0 }
        let restored = try Self.decode(response: bytes)
        total.change { $0 = restored }
    }
}

private struct Unprepared: Counting { let total = Shared(0) }

private struct Aliased: Counting {
    let total = Shared(0)

    func prepareSnapshot() -> Self { self }
}

private final class Lent: Counting { let total = Shared(0) }

private struct Prepared: Counting {
    var total = Shared(0)
    var willPrepare: @Sendable () throws -> Void = {}
    var onQuery: @Sendable (Int) -> Void = { _ in }

    func prepareSnapshot() throws -> Prepared {
        try willPrepare()
        return Prepared(total: Shared(total.value))
    }

    func answer(_ query: Int) -> Int {
        onQuery(query)
        return total.value
    }
}

/// Counts without a hash, and writes `noise` before the count.
private struct Unhashed: Counting {
    var total = Shared(0)
    var isPrepared = false
    var noise: @Sendable () -> [UInt8] = { [] }
    var contentHash: UInt64? { nil }

    func prepareSnapshot() -> Unhashed { isPrepared ? Unhashed(total: Shared(total.value), noise: noise) : self }

    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        try (noise() + Self.encode(total.value)).withUnsafeBytes(write)
    }
}

/// The share of 1 that each of a number of people gets. With none, it is not a number.
private struct Share: CodableStateMachine {
    var share: Decimal = 1

    mutating func apply(_ people: Int) -> Int {
        share = 1 / Decimal(people)
        return people
    }

    func answer(_ query: Int) -> Int { query }
}

/// Counts the runs of each query.
private struct Probed: StateMachine {
    final class Query: Sendable {
        let runs: Shared<Int>
        let isReleased: Shared<Bool>

        init(runs: Shared<Int>, isReleased: Shared<Bool>) {
            self.runs = runs
            self.isReleased = isReleased
        }

        deinit { isReleased.change { $0 = true } }
    }

    func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) {}
    func answer(_ query: Query) { query.runs.change { $0 += 1 } }
    static func encode(_ response: Void) -> [UInt8] { [] }
    static func decode(response: [UInt8]) {}
    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) {}
    func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) {}
}

private struct ExportFailed: Error {}

@Suite(.admitted(.computing)) struct OwnMachineTests {
    private let simulation = Simulation(seed: 1)

    private static func cluster<Machine: Counting>(
        _ simulation: Simulation,
        _ machine: @escaping @Sendable (NodeID) -> Machine
    ) throws -> SimulatedCluster<Machine> {
        let options = { (options: inout RaftNodeOptions) in
            options.snapshotAfterEntries = 5
            options.logTailEntries = 0
        }
        return try SimulatedCluster(simulation, nodes: 3, options: options, machine: machine)
    }

    /// Three callers write and read during eight seconds of faults. A query must run once, while its caller waits.
    private static func run<Machine: Counting>(
        seed: UInt64,
        _ machine: @escaping @Sendable (_ onQuery: @escaping @Sendable (Int) -> Void) -> Machine
    ) throws {
        let simulation = Simulation(seed: seed)
        let open = Shared<Set<Int>>([])
        let onQuery: @Sendable (Int) -> Void = { [weak simulation] query in
            if open.change({ $0.remove(query) == nil }) { simulation?.fail("query \(query) runs again, or too late") }
        }
        let cluster = try cluster(simulation) { _ in machine(onQuery) }
        cluster.injectFaults(for: .seconds(8))
        try simulation.run {
            await withTaskGroup { group in
                for (place, node) in cluster.nodes.enumerated() {
                    group.addTask {
                        var number = place
                        while simulation.time < .seconds(8) {
                            number += 3
                            async let written = try? cluster.submit([1], to: node)
                            open.change { [number] in _ = $0.insert(number) }
                            _ = try? await cluster.query(number, at: node)
                            open.change { [number] in _ = $0.remove(number) }
                            _ = await written
                            await simulation.sleep(for: .milliseconds(300))
                        }
                    }
                }
            }
            // The faults have healed, so each node must have applied all entries.
            await simulation.sleep(for: .seconds(5))
            for node in cluster.nodes {
                open.change { _ = $0.insert(-1) }
                _ = try await cluster.query(-1, at: node)
            }
        }
    }

    private static func firstViolation(planting bug: NodeBug?, _ run: (UInt64) throws -> Void) throws -> String? {
        try FaultProbe.using(FaultProbe { bug != nil && $0 as? NodeBug == bug }) {
            for seed: UInt64 in 1...20 {
                do { try run(seed) } catch SimulationError.violation(let violation) {
                    print("seed \(seed): \(violation)")
                    return violation
                }
            }
            return nil
        }
    }

    @Test("a class, and a struct that prepares its snapshot, survive faults", .proves("machine-3", "machine-5"))
    func correct() throws {
        for seed in testSeeds(from: 1, count: testSize(quick: 2, full: 20)) {
            try Self.run(seed: seed) { Prepared(onQuery: $0) }
            try Self.run(seed: seed) { _ in Lent() }
        }
    }

    @Test("planted queries that run again are found within 20 seeds")
    func plantedRepeats() throws {
        let violation = try Self.firstViolation(planting: .repeatsQueries) { seed in
            try Self.run(seed: seed) { Prepared(onQuery: $0) }
        }
        #expect(violation?.contains("runs again") == true)
    }

    @Test("planted snapshots of the live state are found within 20 seeds")
    func plantedLiveState() throws {
        let violation = try Self.firstViolation(planting: .snapshotsLiveState) {
            try Self.run(seed: $0) { _ in Lent() }
        }
        #expect(violation?.contains("prepareSnapshot") == true)
    }

    @Test("a struct that shares its state with its snapshot is found", .proves("machine-8"))
    func aliased() throws {
        let violation = try Self.firstViolation(planting: nil) { try Self.run(seed: $0) { _ in Aliased() } }
        #expect(violation?.contains("prepareSnapshot") == true)
    }

    @Test("a struct without prepareSnapshot may keep its state behind a reference", .proves("machine-5"))
    func unprepared() throws {
        let violation = try Self.firstViolation(planting: nil) { try Self.run(seed: $0) { _ in Unprepared() } }
        #expect(violation == nil)
    }

    @Test("a struct without a hash that shares its state with its snapshot is found", .proves("machine-8"))
    func unhashed() throws {
        let violation = try Self.firstViolation(planting: nil) { try Self.run(seed: $0) { _ in Unhashed() } }
        #expect(violation?.contains("prepareSnapshot") == true)
    }

    @Test("a prepared snapshot may have other bytes at each write", .proves("machine-8"))
    func noisySnapshot() throws {
        let writes = Shared(0)
        let noise: @Sendable () -> [UInt8] = {
            writes.change { $0 += 1 }
            return Array(repeating: UInt8(ascii: "0"), count: writes.value % 3)
        }
        try Self.run(seed: 1) { _ in Unhashed(isPrepared: true, noise: noise) }
    }

    @Test("a state that cannot be decoded fails the simulation", .proves("machine-8"))
    func unreadableState() throws {
        let cluster = try SimulatedCluster(simulation, nodes: 1) { _ in Share() }
        let error = #expect(throws: SimulationError.self) {
            try simulation.run { _ = try await cluster.submit(0, to: cluster.nodes[0]) }
        }
        #expect("\(try #require(error))".contains("Share cannot decode"))
    }

    @Test("failed snapshots are reported, back off, and end without a further command", .proves("machine-2"))
    func failedSnapshots() throws {
        let attempts = Shared(0)
        let isBroken = Shared(true)
        let warnings = Shared(0)
        let cluster = try SimulatedCluster(simulation, nodes: 1) {
            $0.snapshotAfterEntries = 5
        } machine: { _ in
            Prepared(willPrepare: {
                attempts.change { $0 += 1 }
                if isBroken.value { throw ExportFailed() }
            })
        } setUp: { _, system in
            system.onLog(from: .warning) { if $0.text.contains("ExportFailed") { warnings.change { $0 += 1 } } }
        }
        let node = try #require(cluster.node(cluster.nodes[0]))
        try simulation.run { [simulation] in
            for _ in 0..<100 {
                _ = try await cluster.submit([1], to: cluster.nodes[0])
                await simulation.sleep(for: .milliseconds(100))
            }
            // Two at once, then after 1, 2 and 4 s.
            #expect(attempts.value == 5 && warnings.value == 5)
            #expect(node.status.snapshotFailure == "ExportFailed()")
            #expect(await "\(node.checkHealth())" == "snapshots fail, so the log grows: ExportFailed()")
            isBroken.change { $0 = false }
            await simulation.sleep(for: .seconds(8))
            #expect(node.status.snapshotFailure == nil && node.status.snapshotIndex == node.status.appliedIndex)
            #expect(await node.checkHealth().isHealthy)
        }
    }

    @Test("an idle leader reports a follower that is down, until it rejoins", .proves("machine-4"))
    func silentFollower() throws {
        let cluster = try Self.cluster(simulation) { _ in Prepared() }
        try simulation.advance(by: .seconds(3))
        let leader = try #require(cluster.status(of: cluster.nodes[0])?.leader)
        let follower = try #require(cluster.nodes.first { $0 != leader })
        #expect(cluster.status(of: leader)?.silentPeers == [])
        cluster.kill(follower)
        try simulation.advance(by: .seconds(1))
        #expect(cluster.status(of: leader)?.silentPeers == [follower])
        try cluster.restart(follower)
        try simulation.advance(by: .seconds(2))
        #expect(cluster.status(of: leader)?.silentPeers == [])
    }

    @Test(
        "a removed learner learns of it, also if it was cut off, and its watches end",
        .proves("machine-4", "machine-6"),
        arguments: [false, true]
    )
    func removedLearner(isCutOff: Bool) throws {
        let clients = Shared<[NodeID: RaftClient<Prepared>]>([:])
        let cluster = try SimulatedCluster(simulation, nodes: 3) { _ in
            Prepared()
        } setUp: { node, system in
            let client = try RaftClient([node], in: system)
            clients.change { $0[node.status.id] = client }
        }
        let client = try #require(clients.value[cluster.nodes[0]])
        let learner = cluster.nodes[2]
        try simulation.run { [simulation] in
            try await client.demote(learner)
            await simulation.sleep(for: .seconds(1))
            let node = try #require(cluster.node(learner))
            async let open = Self.end(of: node.watch(0))
            await simulation.sleep(for: .seconds(1))
            if isCutOff { cluster.isolate(learner) }
            try await client.remove(learner)
            await simulation.sleep(for: .seconds(3))
            #expect(cluster.status(of: learner)?.standing == (isCutOff ? .learner : .removed))
            cluster.heal()
            await simulation.sleep(for: .seconds(3))
            #expect(cluster.status(of: learner)?.standing == .removed)
            let ends = [try await open, try await Self.end(of: node.watch(0))]
            #expect(ends == [.removed, .removed])
        }
    }

    private static func end(of answers: QueryAnswers<Prepared>) async throws -> WatchError.Reason? {
        do { for try await _ in answers {} } catch let error as WatchError { return error.reason }
        return nil
    }

    @Test("a watch skips the replay, follows a leader's snapshot, and ends with its node", .proves("machine-6"))
    func watch() throws {
        let cluster = try Self.cluster(simulation) { _ in Prepared() }
        try simulation.run { [simulation] in
            let writer = cluster.nodes[0]
            let id = cluster.nodes[1]
            for _ in 0..<8 { _ = try await cluster.submit([1], to: writer) }
            cluster.kill(id)
            for _ in 0..<4 { _ = try await cluster.submit([1], to: writer) }
            try cluster.restart(id)
            let node = try #require(cluster.node(id))
            #expect(try await node.readLocally(0).response <= 8)
            var answers = node.watch(0).makeAsyncIterator()
            let first = try #require(await answers.next())
            #expect(first.response == 12)

            cluster.isolate(id)
            for _ in 0..<20 { _ = try await cluster.submit([1], to: writer) }
            await simulation.sleep(for: .seconds(1))
            #expect(try await node.readLocally(0).response == 12)
            cluster.heal()
            var last = first
            while last.response < 32 {
                let next = try #require(await answers.next())
                #expect(next.index > last.index && next.response > last.response)
                last = next
            }
            #expect(node.status.snapshotIndex > first.index)
            cluster.kill(id)
            let error = await #expect(throws: WatchError.self) { try await answers.next() }
            #expect(error?.reason == .stopped)
            await #expect(throws: NotDone.self) { try await node.readLocally(0) }
        }
    }

    @Test("a cancelled watch throws, and its query is released and does not run again", .proves("machine-6"))
    func cancelledWatch() throws {
        let runs = Shared(0)
        let isReleased = Shared(false)
        let cluster = try SimulatedCluster(simulation, nodes: 1) { _ in Probed() }
        let node = try #require(cluster.node(cluster.nodes[0]))
        try simulation.run { [simulation] in
            _ = try await cluster.submit([1], to: cluster.nodes[0])
            await withTaskGroup(of: Void.self) { group in
                group.addTask {
                    let answers = node.watch(Probed.Query(runs: runs, isReleased: isReleased))
                    await #expect(throws: CancellationError.self) { for try await _ in answers {} }
                }
                await simulation.sleep(for: .seconds(1))
                group.cancelAll()
            }
            await simulation.sleep(for: .seconds(1))
            #expect(isReleased.value)
            let before = runs.value
            _ = try await cluster.submit([1], to: cluster.nodes[0])
            await simulation.sleep(for: .seconds(1))
            #expect(before > 0 && runs.value == before)
        }
    }

    @Test("a seed repeats the steps of nodes and clients, and the agreed time is virtual")
    func repeats() throws {
        let time = try Simulation.twice(seed: 3) { simulation in
            let cluster = try Self.cluster(simulation) { _ in Lent() }
            cluster.injectFaults(for: .seconds(2))
            return try simulation.run {
                for number in 0..<12 { _ = try? await cluster.submit([1], to: cluster.nodes[number % 3]) }
                await simulation.sleep(for: .seconds(5))
                return try await #require(cluster.node(cluster.nodes[0])).agreedTime() - simulation.time
            }
        }
        #expect(abs((time - .seconds(30 * 86_400)) / .seconds(1)) < 1)
    }
}
