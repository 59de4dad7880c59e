import Conclave
import ConclaveNet
import ConclaveRaftLog
import RaftCore
import SocketTestSupport
import Synchronization
import Testing

@testable import ConclaveRaft

/// Counts how often each number was applied.
struct CountingMachine: StateMachine {
    /// Each of these makes snapshots 20 kB larger.
    static let kept: UInt8 = 200
    /// Replaces a value: the memory stays the same.
    static let overwriting: UInt8 = 253
    /// Reported as `memoryBytes` in snapshots. Never counted.
    private static let memoryKey: UInt8 = 254

    private(set) var counts: [UInt8: Int] = [:]
    /// The length of all commands since the last deletion, as if the machine stored them.
    private(set) var memoryBytes = 0

    mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> Int {
        guard let number = command.first else { throw CountingError.emptyCommand }
        counts[number, default: 0] += 1
        if number != Self.overwriting { memoryBytes = number == 255 ? 0 : memoryBytes + command.count }
        return counts[number, default: 0]
    }

    static func encode(_ response: Int) -> [UInt8] { Array("\(response)".utf8) }

    static func decode(response: [UInt8]) throws -> Int {
        guard let number = Int(String(decoding: response, as: UTF8.self)) else { throw CountingError.badResponse }
        return number
    }

    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        for (number, count) in counts.merging([Self.memoryKey: memoryBytes], uniquingKeysWith: { $1 }) {
            try withUnsafeBytes(of: UInt64(number).littleEndian) { try write($0) }
            try withUnsafeBytes(of: UInt64(count).littleEndian) { try write($0) }
        }
        let filler = [UInt64(Self.memoryKey).littleEndian, UInt64(memoryBytes).littleEndian]
        for _ in 0..<counts[Self.kept, default: 0] * 1_250 { try filler.withUnsafeBytes { try write($0) } }
    }

    mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
        var bytes: [UInt8] = []
        try read { bytes += $0 }
        for place in stride(from: 0, to: bytes.count, by: 16) {
            let count = bytes[place + 8..<place + 16].reversed().reduce(0) { $0 << 8 | Int($1) }
            if bytes[place] == Self.memoryKey { memoryBytes = count } else { counts[bytes[place]] = count }
        }
    }

    static func encode(query: UInt8) -> [UInt8]? { [query] }

    static func decode(query: [UInt8]) throws -> UInt8 {
        guard query.count == 1 else { throw CountingError.badResponse }
        return query[0]
    }

    static func canApply(_ command: ArraySlice<UInt8>) -> Bool { !command.isEmpty }

    /// 255 stands for a deletion.
    static func freesSpace(_ command: [UInt8]) -> Bool { command.first == 255 }

    func answer(_ query: UInt8) -> Int { counts[query, default: 0] }

    enum CountingError: Error { case emptyCommand, badResponse }
}

/// Events that tests wait for. Each event causes the test's condition to be checked again.
final class EventBoard: Sendable {
    struct Facts: Sendable {
        var leaders: [NodeID: NodeID] = [:]
        var roles: [NodeID: RaftRole] = [:]
        var repaired: Set<NodeID> = []
        /// How often a server without data could not found the cluster.
        var foundersAwaited: [NodeID: Int] = [:]
        /// Servers that a leader told about lost entries.
        var losses: Set<NodeID> = []
        var failures: [NodeID: Int] = [:]
        var configurations: [NodeID: Configuration] = [:]
        var standings: [NodeID: MemberStanding] = [:]
        /// Servers that another server refused because of their data directory.
        var refused: Set<NodeID> = []
    }

    private struct State {
        var facts = Facts()
        var waiting: [(condition: @Sendable (Facts) -> Bool, continuation: CheckedContinuation<Void, Never>)] = []
    }

    private let state = Mutex(State())

    func change(_ body: (inout Facts) -> Void) {
        let ready = state.withLock { state in
            body(&state.facts)
            let facts = state.facts
            let ready = state.waiting.filter { $0.condition(facts) }.map(\.continuation)
            state.waiting.removeAll { $0.condition(facts) }
            return ready
        }
        for continuation in ready { continuation.resume() }
    }

    var facts: Facts { state.withLock { $0.facts } }

    /// Crashes at the test's time limit. The test could not continue without the event, and must not hang.
    func wait(until condition: @escaping @Sendable (Facts) -> Bool) async {
        let test = Test.current?.name ?? "a test"
        await withTaskCancellationHandler {
            await waitWithoutLimit(until: condition)
        } onCancel: {
            fatalError("\(test) timed out with \(facts)")
        }
    }

    private func waitWithoutLimit(until condition: @escaping @Sendable (Facts) -> Bool) async {
        await withCheckedContinuation { continuation in
            let isTrue = state.withLock { state in
                if condition(state.facts) { return true }
                state.waiting.append((condition, continuation))
                return false
            }
            if isTrue { continuation.resume() }
        }
    }
}

/// Servers on a `RaftNetwork`, each with its own `MemoryDisk` and actor system.
final class TestCluster: Sendable {
    struct Node: Sendable {
        let system: ActorSystem
        let server: RaftServer<CountingMachine>
    }

    let network = RaftNetwork()
    let board = EventBoard()
    let ids: [NodeID]
    private let diskTable: Mutex<[NodeID: MemoryDisk]>
    private let options: ConsensusOptions
    private let isNew: Bool
    /// The clocks of servers that do not use the machine's clock.
    private let clocks: [NodeID: any TimeSource]
    private let memoryLimits: [NodeID: MemoryLimit]
    private let nodes = Mutex<[NodeID: Node]>([:])

    /// - Parameter electsOften: uses an election timeout of 75 ms, which a busy machine can exceed at any time.
    init(
        _ count: Int,
        starting started: Int? = nil,
        isNew: Bool? = nil,
        electsOften: Bool = false,
        requestTimeout: Duration = .seconds(20),
        clocks: [NodeID: any TimeSource] = [:],
        memoryLimits: [NodeID: MemoryLimit] = [:],
        _ change: (inout ConsensusOptions) -> Void = { _ in }
    ) throws {
        self.clocks = clocks
        self.memoryLimits = memoryLimits
        // No other server can confirm it to a single one.
        self.isNew = isNew ?? (count == 1)
        ids = (1...count).map { NodeID(UInt64($0)) }
        diskTable = Mutex(Dictionary(uniqueKeysWithValues: ids.map { ($0, MemoryDisk(location: "disk of \($0)")) }))
        var options = ConsensusOptions()
        options.tick = .milliseconds(5)
        options.requestTimeout = requestTimeout
        if !electsOften { options.timing.electionTicks = 150..<250 }
        change(&options)
        self.options = options
        for id in ids.prefix(started ?? count) { try start(id) }
    }

    var disks: [NodeID: MemoryDisk] { diskTable.withLock { $0 } }

    /// Flips a bit of a stopped server's log, in the payload with these bytes. The entry must be before the last batch.
    func damage(_ id: NodeID, at command: [UInt8]) {
        guard let disk = disks[id], let names = try? disk.list() else { return }
        for name in names where name.hasPrefix("segment-") {
            guard let found = disk.contents(of: name)?.firstRange(of: command) else { continue }
            return disk.flipBit(of: name, byte: found.lowerBound, bit: 3)
        }
        preconditionFailure("\(id) has no such command")
    }

    /// Removes the end of a stopped server's log, starting at the batch with these bytes, as a drive does that lied
    /// about its syncs.
    func forget(_ id: NodeID, from command: [UInt8]) {
        guard let disk = disks[id], let names = try? disk.list() else { return }
        for name in names where name.hasPrefix("segment-") {
            guard let found = disk.contents(of: name)?.firstRange(of: command) else { continue }
            let lost = disk.batches(of: name).filter { $0.upperBound > found.lowerBound }
            return disk.erase(name, lost[0].lowerBound..<lost[lost.count - 1].upperBound)
        }
        preconditionFailure("\(id) has no such command")
    }

    /// Gives a stopped server another disk.
    func restore(_ id: NodeID, _ disk: MemoryDisk) { diskTable.withLock { $0[id] = disk } }

    /// Gives a stopped server an empty disk.
    func wipe(_ id: NodeID) { diskTable.withLock { $0[id] = MemoryDisk(location: "disk of \(id)") } }

    private func openLog(of id: NodeID, on disk: MemoryDisk) throws -> (log: WriteAheadLog, recovered: Recovered) {
        var options = WriteAheadLog.Options()
        options.segmentSizeBytes = 1 << 20
        options.zeroAheadBytes = 0
        return try WriteAheadLog.open(
            disk: disk,
            identity: LogIdentity(cluster: ClusterID(high: 1, low: 2), node: id, incarnation: 3),
            ifMissing: .create,
            ifDamaged: .quarantine,
            options: options
        )
    }

    /// The number of commands that a server would have after a power failure. It may have applied more.
    func durableCommands(of id: NodeID) throws -> Int {
        guard let disk = disks[id]?.copy() else { preconditionFailure("no server \(id)") }
        disk.crash { _ in false }
        return try openLog(of: id, on: disk).recovered.entries.count { $0.kind == .command }
    }

    /// - Parameter founders: the founders according to this server. Nil means all servers.
    func start(_ id: NodeID, founders: Configuration? = nil) throws {
        guard let disk = disks[id] else { preconditionFailure("no server \(id)") }
        let (log, recovered) = try openLog(of: id, on: disk)
        var configuration = RaftServerConfiguration(
            id: id,
            founders: founders ?? Configuration(voters: ids),
            seed: UInt64.random(in: .min ... .max),
            process: UInt64.random(in: .min ... .max)
        )
        configuration.options = options
        if let limit = memoryLimits[id] { configuration.options.memoryLimit = limit }
        configuration.isNewCluster = isNew
        let board = board
        configuration.onEvent = { event in
            board.change { facts in
                switch event {
                case .leaderChanged(let leader, _): facts.leaders[id] = leader
                case .roleChanged(let role, _): facts.roles[id] = role
                case .quarantineOver: facts.repaired.insert(id)
                case .lossFound: facts.losses.insert(id)
                case .foundersAwaited: facts.foundersAwaited[id, default: 0] += 1
                case .configurationChanged, .transferAborted, .diskStalled, .warning, .snapshotDamaged: break
                }
            }
        }
        let system =
            if let clock = clocks[id] {
                ActorSystem("\(id)", scheduler: DispatchScheduler(workerCount: 2), time: clock)
            } else {
                ActorSystem.pauseless("\(id)")
            }
        let server = try RaftServer(
            configuration,
            machine: CountingMachine(),
            log: log,
            recovered: recovered,
            transport: network.transport(of: Handshake(cluster: 1, node: id, incarnation: 3)),
            in: system,
            onFailure: { _ in board.change { $0.failures[id, default: 0] += 1 } }
        )
        nodes.withLock { $0[id] = Node(system: system, server: server) }
    }

    func stop(_ id: NodeID) async {
        guard let node = nodes.withLock({ $0.removeValue(forKey: id) }) else { return }
        await node.system.shutdown()
        board.change {
            $0.leaders[id] = nil
            $0.roles[id] = nil
        }
    }

    func shutdown() async { for id in ids { await stop(id) } }

    var running: [NodeID] { nodes.withLock { $0.keys.sorted() } }

    func server(_ id: NodeID) -> RaftServer<CountingMachine> {
        guard let node = nodes.withLock({ $0[id] }) else { preconditionFailure("\(id) is not running") }
        return node.server
    }

    /// Waits until all of `ids` follow the same leader.
    func leader(among ids: [NodeID]? = nil) async -> NodeID {
        let ids = ids ?? self.ids
        await board.wait { Self.leader($0, ids) != nil }
        guard let leader = Self.leader(board.facts, ids) else { return await self.leader(among: ids) }
        return leader
    }

    private static func leader(_ facts: EventBoard.Facts, _ ids: [NodeID]) -> NodeID? {
        guard let leader = facts.leaders[ids[0]], ids.contains(leader), facts.roles[leader] == .leader else {
            return nil
        }
        return ids.allSatisfy { facts.leaders[$0] == leader } ? leader : nil
    }

    func propose(_ number: UInt8, on id: NodeID) async -> Result<Int, RaftError> {
        await propose([number], on: id)
    }

    func propose(_ command: [UInt8], on id: NodeID) async -> Result<Int, RaftError> {
        let server = server(id)
        return await withCheckedContinuation { continuation in
            server.propose(command, CommandCompletion<CountingMachine> { continuation.resume(returning: $0) })
        }
    }

    func propose(_ label: SessionCommand, _ number: UInt8, on id: NodeID) async -> Result<Int, RaftError> {
        let server = server(id)
        return await withCheckedContinuation { continuation in
            server.propose(
                label,
                [number],
                CommandCompletion<CountingMachine> { continuation.resume(returning: $0) }
            )
        }
    }

    /// Registers a session. Tries one server after another until this is successful.
    func registerSession() async -> SessionID {
        var tries = 0
        while true {
            let server = server(ids[tries % ids.count])
            let result = await withCheckedContinuation { continuation in
                server.registerSession(SessionCompletion { continuation.resume(returning: $0) })
            }
            if case .success(let session) = result { return session }
            tries += 1
            await Task.yield()
        }
    }

    func read(_ number: UInt8, on id: NodeID) async -> Result<Int, RaftError> {
        let server = server(id)
        return await withCheckedContinuation { continuation in
            server.read(QueryCompletion(number) { continuation.resume(returning: $0) })
        }
    }

    /// Repeats a command while it was certainly not applied.
    func insist(_ attempt: @Sendable () async -> Result<Int, RaftError>) async -> Result<Int, RaftError> {
        while true {
            let result = await attempt()
            guard result == .failure(.noLeader) else { return result }
            await Task.yield()
        }
    }
}
