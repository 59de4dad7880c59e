import Conclave
import ConclaveNet
import ConclaveRaftLog
import RaftCore
import Synchronization
import Testing

@testable import ConclaveRaft

/// Servers on a network in memory, in simulated time. The test controls their thread and each of their clocks. Each
/// start of a server may run another state machine.
final class SteppedCluster {
    typealias Answer = Result<Int, RaftError>

    /// A server, whatever its state machine.
    private struct Running {
        let system: ActorSystem
        let clock: TestClock
        let server: AnyObject
        let status: StatusBoard
        let propose: ([UInt8], EntryCompletion<Int>) -> Void
        let read: (UInt8, @escaping @Sendable (Answer) -> Void) -> Void
        let administrate: (AdminCommand) -> Void
        let takeSnapshot: () -> Void
    }

    private final class Notes<Value: Sendable>: Sendable {
        private let values = Mutex<[Value]>([])
        var all: [Value] { values.withLock { $0 } }
        func add(_ value: Value) { values.withLock { $0.append(value) } }
    }

    let network = RaftNetwork()
    let steps = TestSteps()
    /// The founders.
    let ids: [NodeID]
    private(set) var disks: [NodeID: MemoryDisk] = [:]
    private var options = ConsensusOptions()
    private let wrap: (NodeID, any Transport) -> any Transport
    private var running: [NodeID: Running] = [:]
    private var starts: UInt64 = 0
    private let told = Notes<(id: NodeID, event: RaftEvent)>()
    private let lines = Notes<String>()

    /// Starts no server.
    init(
        founders count: Int,
        wrapping wrap: @escaping (NodeID, any Transport) -> any Transport = { $1 },
        _ change: (inout ConsensusOptions) -> Void
    ) {
        ids = (1...count).map { NodeID(UInt64($0)) }
        self.wrap = wrap
        change(&options)
    }

    /// Starts all founders with a `CountingMachine`.
    convenience init(
        _ count: Int,
        wrapping wrap: @escaping (NodeID, any Transport) -> any Transport = { $1 },
        _ change: (inout ConsensusOptions) -> Void
    ) throws {
        self.init(founders: count, wrapping: wrap, change)
        for id in ids { try launch(id, as: CountingMachine()) }
        steps.settle()
    }

    deinit {
        // All handlers must be gone, because they would run on another thread.
        for server in running.values { server.system.kill() }
        steps.settle()
    }

    // MARK: Starting and stopping

    /// Starts or restarts servers. A server that is no founder waits to be added.
    func start<Machine: StateMachine>(_ ids: NodeID..., as machine: Machine) throws
    where Machine.Response == Int, Machine.Query: BinaryInteger {
        for id in ids {
            stop(id)
            try launch(id, as: machine)
        }
        steps.settle()
    }

    private func launch<Machine: StateMachine>(_ id: NodeID, as machine: Machine) throws
    where Machine.Response == Int, Machine.Query: BinaryInteger {
        let disk = disks[id] ?? MemoryDisk(location: "disk of \(id)")
        disks[id] = disk
        starts += 1
        let founders = ids.contains(id) ? Configuration(voters: ids) : .unknown
        var configuration = RaftServerConfiguration(id: id, cluster: ClusterID(high: 1, low: 2), founders: founders)
        configuration.newIncarnation = 3
        configuration.options = options
        configuration.logOptions = RaftStorage.memory(disk).logOptions
        configuration.onEvent = { [told, lines] event in
            told.add((id, event))
            if case .warning(let text) = event { lines.add("\(id): \(text)") }
        }
        configuration.onFailure = { [lines] in if case .failed = $0 { lines.add("\(id): \($0)") } }
        let clock = TestClock()
        let system = ActorSystem("\(id)", scheduler: steps, time: clock)
        let server = try RaftServer(
            configuration,
            machine: machine,
            disk: disk,
            network: { wrap(id, network.transport(of: $0)) },
            clock: nil,
            random: { starts },
            in: system
        )
        running[id] = Running(
            system: system,
            clock: clock,
            server: server,
            status: server.status,
            propose: { server.propose($0, $1) },
            read: { server.read(QueryCompletion<Machine>(Machine.Query($0), $1)) },
            administrate: { server.administrate($0, AdminCompletion { _ in }) },
            takeSnapshot: { server.takeSnapshot(AdminCompletion { _ in }) }
        )
    }

    func stop(_ id: NodeID) {
        running.removeValue(forKey: id)?.system.kill()
        network.disconnect(id)
        steps.settle()
    }

    // MARK: Observing

    private func member(_ id: NodeID) -> Running {
        guard let server = running[id] else { preconditionFailure("\(id) is not running") }
        return server
    }

    func clock(_ id: NodeID) -> TestClock { member(id).clock }

    func status(_ id: NodeID) -> RaftStatus { member(id).status.current }

    func server(_ id: NodeID) -> RaftServer<CountingMachine> {
        guard let server = member(id).server as? RaftServer<CountingMachine> else {
            preconditionFailure("\(id) runs another state machine")
        }
        return server
    }

    /// The events that a server has published so far.
    func events(_ id: NodeID) -> [RaftEvent] { told.all.filter { $0.id == id }.map(\.event) }

    /// The warnings of all servers, and the reasons why servers stopped.
    var log: [String] { lines.all }

    // MARK: Passing time

    /// Advances all clocks in steps of 5 ms.
    func pass(_ duration: Duration) {
        let clocks = running.keys.sorted().map(clock)
        for _ in 0..<max(1, Int(duration / .milliseconds(5))) {
            for clock in clocks { clock.advance(by: .milliseconds(5)) }
            steps.settle()
        }
    }

    /// Advances all clocks until all servers follow the same leader.
    func elect() -> NodeID {
        for _ in 0..<2_000 {
            pass(.milliseconds(5))
            if let leader = status(ids[0]).leader, status(leader).role == .leader,
                ids.allSatisfy({ status($0).leader == leader })
            {
                return leader
            }
        }
        preconditionFailure("no leader is elected within ten seconds")
    }

    /// Advances the clocks until `begin` has called its argument.
    func awaitResult<Value: Sendable>(_ begin: (@escaping @Sendable (Value) -> Void) -> Void) throws -> Value {
        let results = Notes<Value>()
        begin { results.add($0) }
        for _ in 0..<2_000 where results.all.isEmpty { pass(.milliseconds(5)) }
        return try #require(results.all.first)
    }

    // MARK: Requests

    func lead(_ id: NodeID) {
        for _ in 0..<50 where status(id).role != .leader { administrate(.transferLeadership(to: id), on: id) }
        precondition(status(id).role == .leader, "\(id) does not become the leader")
    }

    func administrate(_ command: AdminCommand, on id: NodeID) {
        member(id).administrate(command)
        pass(.milliseconds(400))
    }

    func takeSnapshot(on id: NodeID) {
        member(id).takeSnapshot()
        pass(.milliseconds(100))
    }

    /// Proposes a text as a command, and passes time until it is answered.
    func submit(_ text: String, to id: NodeID) throws -> Answer {
        // The library ends its JSON with a newline.
        let bytes = Array((text.hasPrefix("{") ? text + "\n" : text).utf8)
        return try awaitResult { member(id).propose(bytes, EntryCompletion($0)) }
    }

    /// Sends the query 0, and passes time until it is answered.
    func awaitRead(on id: NodeID) throws -> Answer { try awaitResult { member(id).read(0, $0) } }

    /// Sends a query, and passes no time.
    func read(_ number: UInt8, on id: NodeID) -> Outcome {
        let outcome = Outcome()
        member(id).read(number) { outcome.set($0) }
        return outcome
    }

    /// The result of a read. Nil while it waits.
    final class Outcome: Sendable {
        private let result = Mutex<Result<Int, RaftError>?>(nil)
        var value: Result<Int, RaftError>? { result.withLock { $0 } }
        fileprivate func set(_ value: Result<Int, RaftError>) { result.withLock { $0 = value } }
    }
}

extension NodeID {
    static let n1 = NodeID(1)
    static let n2 = NodeID(2)
    static let n3 = NodeID(3)
    static let n4 = NodeID(4)
}
