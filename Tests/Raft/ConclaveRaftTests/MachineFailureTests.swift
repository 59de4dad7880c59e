import Conclave
import ConclaveRaftLog
import ConclaveTestSupport
import Dispatch
import Foundation
import RaftCore
import SocketTestSupport
import Synchronization
import Testing

@testable import ConclaveRaft

/// Blocks a state machine's method until the test opens it.
private final class Gate: Sendable {
    private let semaphore = DispatchSemaphore(value: 0)
    private let arrivals = AsyncStream.makeStream(of: Void.self)

    func pass() {
        arrivals.continuation.yield()
        semaphore.wait()
        semaphore.signal()
    }

    func awaitArrival() async { for await _ in arrivals.stream { return } }
    func open() { semaphore.signal() }
}

/// The share of 1 that each of a number of people gets. With none, it is not a number.
private struct Share: IndexedCodableStateMachine {
    var share: Decimal = 1
    var indexes: [UInt64] = []

    mutating func apply(_ people: Int, at index: LogIndex) -> Decimal {
        share = 1 / Decimal(people)
        indexes.append(index.rawValue)
        return share
    }

    func answer(_ place: Int) -> Decimal { place < 0 ? Decimal(indexes.count) : Decimal(indexes[place]) }
}

/// Has its own way to apply bytes.
private struct Doubling: CodableStateMachine {
    func apply(_ command: Int) -> Int { command }
    func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) -> Int { 2 * command.count }
    func answer(_ query: Int) -> Int { 0 }
}

/// Forwards only the form of `apply` without an index.
private struct Wrapper: CodableStateMachine {
    var share = Share()

    mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> Decimal {
        try share.apply(command, wantsResponse: wantsResponse)
    }

    func apply(_ command: Int) -> Decimal { 0 }
    func answer(_ place: Int) -> Decimal { share.answer(place) }
}

/// Can be decoded only with `userInfo`.
private struct Scaled: Codable {
    static let key = CodingUserInfoKey(rawValue: "scale")
    var share: Decimal = 1

    init() {}

    init(from decoder: any Decoder) throws {
        guard let key = Self.key, decoder.userInfo[key] != nil else {
            throw DecodingError.dataCorrupted(.init(codingPath: [], debugDescription: "no scale"))
        }
        share = try decoder.container(keyedBy: CodingKeys.self).decode(Decimal.self, forKey: .share)
    }

    static func read(_ read: (Tally.Write) throws -> Void) throws -> Scaled {
        var data = Data()
        try read { data.append(contentsOf: $0) }
        let decoder = JSONDecoder()
        decoder.userInfo[try #require(key)] = 1
        return try #require(decoder.decode([String: Scaled].self, from: data)["scaled"])
    }
}

private struct ScaledValue: CodableStateMachine {
    var scaled = Scaled()

    mutating func apply(_ people: Int) -> Int {
        scaled.share = 1 / Decimal(people)
        return 0
    }

    func answer(_ query: Int) -> Int { scaled.share == 0.5 ? 2 : 0 }
    mutating func restoreSnapshot(_ read: (Tally.Write) throws -> Void) throws { scaled = try Scaled.read(read) }
}

private final class ScaledObject: CodableStateMachine, @unchecked Sendable {
    // SAFETY: a node applies no command while another thread reads the object.
    var scaled = Scaled()

    func apply(_ people: Int) -> Int {
        scaled.share = 1 / Decimal(people)
        return 0
    }

    func answer(_ query: Int) -> Int { scaled.share == 0.5 ? 2 : 0 }
    func restoreSnapshot(_ read: (Tally.Write) throws -> Void) throws { scaled = try Scaled.read(read) }
}

/// Encodes valid JSON that its own decoder refuses.
private final class ValidatingObject: CodableStateMachine {
    struct Invalid: Error {}

    init() {}
    init(from decoder: any Decoder) throws { throw Invalid() }

    func apply(_ command: Int) -> Int { 0 }
    func answer(_ query: Int) -> Int { 0 }
}

private final class Tally: StateMachine {
    typealias Write = (UnsafeRawBufferPointer) throws -> Void

    let total = Mutex(0)
    let queries = Mutex<[Int]>([])
    let isBroken = Mutex(false)
    private let willAnswer: @Sendable (Int) -> Void
    private let willWrite: @Sendable (Write) throws -> Void

    init(
        willAnswer: @escaping @Sendable (Int) -> Void = { _ in },
        willWrite: @escaping @Sendable (Write) throws -> Void = { _ in }
    ) {
        self.willAnswer = willAnswer
        self.willWrite = willWrite
    }

    func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> Int {
        if isBroken.withLock({ $0 }) { throw CancellationError() }
        return total.withLock {
            $0 += 1
            return $0
        }
    }

    func answer(_ query: Int) -> Int {
        queries.withLock { $0.append(query) }
        willAnswer(query)
        return total.withLock { $0 }
    }

    static func encode(_ response: Int) -> [UInt8] { [UInt8(response)] }
    static func decode(response: [UInt8]) -> Int { Int(response[0]) }

    func writeSnapshot(_ write: Write) throws {
        try willWrite(write)
        try Self.encode(total.withLock { $0 }).withUnsafeBytes(write)
    }

    func restoreSnapshot(_ read: (Write) throws -> Void) throws {
        try read { chunk in total.withLock { $0 = Int(chunk[0]) } }
    }
}

@Suite("State machines that fail or are slow", .admitted(.realTime), .timeLimit(.minutes(2)))
struct MachineFailureTests {
    private let disk = MemoryDisk()
    private let patience = Duration.seconds(60)

    private func start<Machine: StateMachine>(
        _ machine: Machine,
        in system: ActorSystem = .pauseless("machine", workers: 3)
    ) throws
        -> (system: ActorSystem, node: RaftNode<Machine>, client: RaftClient<Machine>)
    {
        var options = RaftNodeOptions(cluster: "machine", id: NodeID(1), members: [NodeID(1)])
        options.isNewCluster = true
        let network = RaftTransport.inMemory(RaftNetwork())
        let node = try RaftNode(options, machine: machine, storage: .memory(disk), transport: network, in: system)
        return (system, node, try RaftClient([node], in: system))
    }

    @Test("a state that cannot be decoded replaces no log and no backup", .proves("machine-1", "machine-2"))
    func unreadableState() async throws {
        let temporary = try TemporaryDirectory.created()
        let path = temporary["backup"]
        let first = try start(Share())
        _ = try await first.client.submit(2, timeout: patience)
        let good = try await first.node.saveBackup(to: path, timeout: patience)
        let backup = try Data(contentsOf: URL(filePath: path))
        #expect(try await first.client.submit(0, timeout: patience).isNaN)
        let error = await #expect(throws: RaftNodeError.self) { try await first.node.saveBackup(to: path) }
        #expect(error?.description.contains("Share cannot decode") == true)
        #expect(try Data(contentsOf: URL(filePath: path)) == backup)
        #expect(first.node.status.snapshotIndex == good && first.node.status.snapshotFailure != nil)
        #expect(await !first.node.checkHealth().isHealthy)
        #expect(await first.node.checkReadiness())
        await first.system.shutdown()

        let second = try start(Share())
        #expect(try await second.client.query(-1, timeout: patience) == 2)
        await second.system.shutdown()
    }

    @Test("a repeated command whose response cannot be decoded stops no node", .proves("machine-1"))
    func unreadableResponse() async throws {
        let (system, node, client) = try start(Share())
        _ = try await client.submit(2, timeout: patience)
        let session = try await withCheckedThrowingContinuation { end in
            node.server.registerSession(SessionCompletion { end.resume(with: $0) })
        }
        let label = SessionCommand(session: session, sequence: 1, firstUnanswered: 1)
        let command = try Share.encode(command: 0)
        var errors: [RaftError?] = []
        for _ in 0..<2 {
            let result = await withCheckedContinuation { end in
                node.server.propose(label, command, CommandCompletion<Share> { end.resume(returning: $0) })
            }
            if case .failure(let error) = result { errors.append(error) } else { errors.append(nil) }
        }
        #expect(errors == [nil, .session(.answerForgotten)])
        await system.shutdown()
    }

    @Test("a snapshot fails if its machine ignores the error of a write", .proves("machine-1"))
    func ignoredWrite() async throws {
        let machine = Tally(willWrite: { [disk] write in
            disk.setCapacity(1)
            try? [UInt8](repeating: 0, count: 4 << 20).withUnsafeBytes(write)
            disk.setCapacity(nil)
        })
        let (system, node, client) = try start(machine)
        _ = try await client.submit([1], timeout: patience)
        await #expect(throws: RaftNodeError.self) { try await node.takeSnapshot() }
        #expect(node.status.snapshotIndex == .zero)
        // The disk has space again, and no snapshot is due.
        while node.status.snapshotFailure != nil, !Task.isCancelled { await Task.yield() }
        // The machine is a class, which the snapshot and the hash must each return.
        #expect(try await client.submit([1], timeout: patience) == 2)
        _ = await node.contentHash()
        #expect(try await client.submit([1], timeout: patience) == 3)
        await system.shutdown()
    }

    @Test("a shutdown does not wait for a snapshot, whose next write fails", .proves("machine-2"))
    func shutdown() async throws {
        let gate = Gate()
        let (failures, failure) = AsyncStream.makeStream(of: Bool.self)
        let machine = Tally(willWrite: { write in
            gate.pass()
            failure.yield((try? [0].withUnsafeBytes(write)) == nil)
        })
        let first = try start(machine)
        _ = try await first.client.submit([1], timeout: patience)
        async let taken: Void? = try? first.node.takeSnapshot()
        await gate.awaitArrival()
        await first.system.shutdown(within: nil)
        #expect(await taken == nil)
        #expect(try !disk.list().contains { $0.hasSuffix(".tmp") })
        gate.open()
        #expect(await failures.first { _ in true } == true)

        let second = try start(Tally())
        #expect(try await second.client.query(0, timeout: patience) == 1)
        await second.system.shutdown()
    }

    @Test("a class answers reads, but applies no command while it is written", .proves("machine-5"))
    func lentClass() async throws {
        let gate = Gate()
        let first = try start(Tally(willWrite: { _ in gate.pass() }))
        // The leader logs its own record once. That entry must not wait for the snapshot.
        while first.node.status.configuration.records.isEmpty { await Task.yield() }
        _ = try await first.client.submit([1], timeout: patience)
        async let taken: Void = first.node.takeSnapshot()
        await gate.awaitArrival()
        #expect(try await first.client.query(0, timeout: patience) == 1)
        let index = first.node.status.appliedIndex
        async let total = first.client.submit([1], timeout: patience)
        while first.node.status.commitIndex == index { await Task.yield() }
        #expect(try await first.node.readLocally(0) == QueryAnswer(index: index, response: 1))
        gate.open()
        try await taken
        #expect(try await total == 2)
        await first.system.shutdown()

        let second = try start(Tally())
        #expect(try await second.client.query(0, timeout: patience) == 2)
        await second.system.shutdown()
    }

    @Test("a busy machine is not healthy, and runs only the queries that still wait", .proves("machine-3"))
    func busyMachine() async throws {
        let gate = Gate()
        let machine = Tally(willAnswer: { if $0 == 0 { gate.pass() } })
        let (system, node, client) = try start(machine)
        // The leader logs its own record once. No entry may wait behind the slow query.
        while node.status.configuration.records.isEmpty { await Task.yield() }
        _ = try await client.submit([1], timeout: patience)
        async let slow = client.query(0, timeout: patience)
        await gate.awaitArrival()
        async let waiting = client.query(1, timeout: patience)
        await #expect(throws: NotDone.self) { try await client.query(2, timeout: .milliseconds(200)) }
        // The check takes 2 s, in which the client repeats both other queries.
        #expect(await node.checkHealth().problems == [.machineBusy])
        #expect(node.server.status.ticks > 0)
        gate.open()
        #expect(try await slow + waiting == 2)
        _ = try await client.query(3, timeout: patience)
        #expect(machine.queries.withLock { $0 } == [0, 1, 3])
        await system.shutdown()
    }

    @Test("each node forwards a query once in each term, and again after a failure", .proves("machine-3"))
    func forwardedQuery() {
        let claim = QueryClaim()
        var attempts: [Completion] = []
        func forwards(from node: UInt64, in term: UInt64) -> Bool {
            let attempt = QueryCompletion<Tally>(0, claim: claim) { _ in }
            attempts.append(attempt)
            return attempt.beginForwarding(on: QueryClaim.Route(node: NodeID(node), term: Term(term)))
        }
        #expect([forwards(from: 1, in: 1), forwards(from: 2, in: 1), forwards(from: 1, in: 1)] == [true, true, false])
        attempts[0].fail(.noLeader)
        #expect([forwards(from: 1, in: 1), forwards(from: 2, in: 1), forwards(from: 2, in: 2)] == [true, false, true])
        claim.close()
        #expect(!forwards(from: 1, in: 3))
    }

    @Test("a leader that has failed says that it no longer leads", .proves("machine-4"))
    func failedLeader() async throws {
        let machine = Tally()
        let (system, node, client) = try start(machine)
        _ = try await client.submit([1], timeout: patience)
        let events = node.events.events()
        machine.isBroken.withLock { $0 = true }
        node.server.propose([1], CommandCompletion<Tally> { _ in })
        _ = try await node.terminated()
        let status = node.status
        #expect(status.hasStopped && status.role == .follower && status.leader == nil)
        #expect(await events.contains(.roleChanged(.follower, term: status.term)))
        #expect(await node.checkHealth().problems == [.stopped])
        #expect(await !node.checkReadiness())
        await #expect(throws: WatchError(reason: .stopped)) { for try await _ in node.watch(0) {} }
        await system.shutdown()
    }

    @Test("a learner that was down during its removal learns of it over TCP", .proves("machine-4"))
    func removedLearner() async throws {
        let ports = [try RaftPort(), try RaftPort()]
        let storages = [RaftStorage.memory(), .memory()]
        func start(_ place: Int) throws -> (system: ActorSystem, node: RaftNode<Tally>) {
            var options = RaftNodeOptions(joining: "removal", id: NodeID(UInt64(place + 1)))
            options.members = place == 0 ? [options.id] : []
            options.isNewCluster = place == 0
            let system = ActorSystem.pauseless("node-\(place)")
            let transport = RaftTransport.tcp(ports[place], peers: [:])
            let node = try RaftNode(
                options,
                machine: Tally(),
                storage: storages[place],
                transport: transport,
                in: system
            )
            return (system, node)
        }
        func wait(for standing: MemberStanding, of node: RaftNode<Tally>) async {
            let events = node.events.events()
            if node.status.standing != standing { _ = await events.contains(.standingChanged(standing)) }
        }
        let leader = try start(0)
        let learner = try start(1)
        let client = try RaftClient([leader.node], in: leader.system)
        try await client.add(NodeID(2), at: .loopback(port: ports[1].number), as: .learner, timeout: patience)
        // A healthy learner has stored its membership.
        while await !learner.node.checkHealth().isHealthy { await Task.yield() }
        await learner.system.shutdown()
        try await client.remove(NodeID(2), timeout: patience)
        let restarted = try start(1)
        await wait(for: .removed, of: restarted.node)
        for system in [restarted.system, leader.system] { await system.shutdown() }
    }

    @Test("apply gets the index of its entry, also when the log is applied again", .proves("machine-7"))
    func index() async throws {
        let first = try start(Share())
        _ = try await first.client.submit(2, timeout: patience)
        let read = try await first.node.readLocally(0)
        #expect(read.response == Decimal(read.index.rawValue) && read.index > .zero)
        await first.system.shutdown()
        let second = try start(Share())
        #expect(try await second.client.query(0, timeout: patience) == read.response)
        await second.system.shutdown()
    }

    @Test("a wrapper that drops the index gets an error that names the mistake")
    func wrapper() throws {
        var wrapper = Wrapper()
        let command = try Share.encode(command: 2)[...]
        let error = #expect(throws: (any Error).self) {
            try wrapper.apply(command, at: LogIndex(5), wantsResponse: true)
        }
        #expect("\(try #require(error))".hasPrefix("Share needs the index"))
    }

    @Test("a snapshot that only the machine's own restoreSnapshot reads is kept", .proves("machine-1"))
    func ownRestore() async throws {
        try await MachineFailureTests().checkOwnRestore { ScaledValue() }
        try await MachineFailureTests().checkOwnRestore { ScaledObject() }
    }

    @Test("a class that refuses its own JSON writes no snapshot", .proves("machine-1"))
    func validatingClass() {
        #expect(throws: UnreadableState.self) { try ValidatingObject().writeSnapshot { _ in } }
    }

    private func checkOwnRestore<Machine: CodableStateMachine>(_ make: () -> Machine) async throws
    where Machine.Command == Int, Machine.Query == Int, Machine.Response == Int {
        let first = try start(make())
        _ = try await first.client.submit(2, timeout: patience)
        try await first.node.takeSnapshot()
        await first.system.shutdown()
        let second = try start(make())
        #expect(try await second.client.query(0, timeout: patience) == 2)
        _ = try await second.client.submit(0, timeout: patience)
        await #expect(throws: RaftNodeError.self) { try await second.node.takeSnapshot() }
        await second.system.shutdown()
    }

    @Test("late reads run, until they have themselves taken a request timeout", .proves("machine-3"))
    func overdueReads() async throws {
        let members = Configuration(voters: [NodeID(1)])
        let status = StatusCache(RaftStatus(id: NodeID(1), configuration: members))
        let files = try WriteAheadLog.open(
            disk: disk,
            identity: LogIdentity(cluster: .random(), node: NodeID(1), incarnation: 1),
            ifMissing: .create,
            ifDamaged: .quarantine,
            options: RaftStorage.memory(disk).logOptions
        ).log.snapshotFiles
        // A query takes as many ticks as its number says.
        let machine = Tally(willAnswer: { status.setTicks(status.ticks + UInt64($0)) })
        let system = ActorSystem.pauseless("applier")
        let keeper = try system.spawn { SnapshotService(files, current: nil) }
        let applier = try system.spawn {
            let state = AppliedState(machine: machine, configuration: members)
            return Applier(
                state,
                fresh: machine,
                files: files,
                snapshots: keeper,
                status: status,
                timeoutTicks: 50
            )
        }
        func read(taking ticks: Int, deadline: UInt64) async -> Result<Int, RaftError> {
            await withCheckedContinuation { end in
                let query = QueryCompletion<Tally>(ticks) { end.resume(returning: $0) }
                applier.send(.read([query], at: .zero, deadline: deadline))
            }
        }
        for ticks in [1_000, 0, 0, 30, 30] { #expect(await read(taking: ticks, deadline: 50) == .success(0)) }
        #expect(await read(taking: 0, deadline: .max) == .success(0))
        #expect(await read(taking: 30, deadline: 50) == .failure(.overloaded))
        #expect(await read(taking: 100, deadline: 1_100) == .success(0))
        #expect(await read(taking: 0, deadline: 1_100) == .failure(.overloaded))
        // A query that has hardly waited ends the overload.
        for ticks in [100, 0] { #expect(await read(taking: ticks, deadline: 1_210) == .success(0)) }
        await system.shutdown()
    }

    @Test("a Codable machine keeps its own way to apply bytes")
    func ownApply() async throws {
        let (system, _, client) = try start(Doubling())
        #expect(try await client.submit(7, timeout: patience) == 4)
        await system.shutdown()
    }

    @Test("a second node in one system is told to use a system of its own")
    func secondNode() async throws {
        let (system, _, client) = try start(Tally())
        let error = #expect(throws: RaftNodeError.self) { try MachineFailureTests().start(Tally(), in: system) }
        #expect(error?.reason == .system && error?.description.contains("in an ActorSystem of its own") == true)
        #expect(try await client.submit([1], timeout: patience) == 1)
        await system.shutdown()
    }
}
