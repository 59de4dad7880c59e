import Conclave
import ConclaveRaftLog
import RaftCore
import RaftTestSupport
import Synchronization
import Testing

@testable import ConclaveActorSimulation
@testable import ConclaveRaft
@testable import ConclaveSimulation

typealias CountingCluster = SimulatedCluster<CountingMachine>
typealias CountingReplica = CountingCluster.Replica

/// Tests that prescribe each event. All of Raft's invariants are checked, too.
extension SimulatedCluster<CountingMachine> {
    typealias Answer = Result<Int, RaftError>

    /// Three servers with the options of a real node. Actors run in the order in which they got mail, and handle their
    /// waiting messages in one batch. Frames take no time.
    static func scripted(
        spares: Int = 0,
        log: ServerLog = ServerLog(),
        options change: @escaping @Sendable (inout ConsensusOptions) -> Void = { _ in },
        wrapping wrap: @escaping @Sendable (NodeID, any Transport) -> any Transport = { $1 }
    ) throws -> CountingCluster {
        var order = Simulation.Configuration()
        order.schedule = .inOrder
        order.messagesPerBatch = 256
        order.earlyAlarmsPerMille = 0
        let cluster = try CountingCluster(
            Simulation(seed: 1, order),
            nodes: 3,
            spares: spares,
            isScripted: true,
            wrapTransport: wrap,
            machine: { _ in CountingMachine() },
            configureServer: { configuration in
                configuration.options = ConsensusOptions()
                change(&configuration.options)
                configuration.logOptions = RaftStorage.memory().logOptions
                log.attach(to: &configuration)
            }
        )
        var network = NetworkFaults()
        network.delay = .zero ... .zero
        cluster.setNetworkFaults(network)
        try cluster.settle()
        return cluster
    }

    /// Like `scripted`, but the test starts each server with `start`. The fourth is no founder.
    static func scriptedAndDown(log: ServerLog) throws -> CountingCluster {
        let cluster = try scripted(spares: 1, log: log) { $0.logTail = LogTail(entries: 0, bytes: 0) }
        for id in cluster.nodes + [.n4] { cluster.kill(id) }
        return cluster
    }

    /// Starts or restarts servers with this state machine.
    func start<Other: StateMachine>(_ ids: NodeID..., as machine: Other) throws
    where Other.Response == Int, Other.Query: BinaryInteger {
        for id in ids {
            try stop(id)
            try member(id).restart(as: machine)
        }
        try settle()
    }

    /// Kills a server, and lets the others notice it.
    func stop(_ id: NodeID) throws {
        kill(id)
        try settle()
    }

    // MARK: Observing

    func server(_ id: NodeID) -> RaftServer<CountingReplica> {
        guard let server = member(id).running else { preconditionFailure("\(id) does not run a CountingMachine") }
        return server
    }

    private func anyServer(_ id: NodeID) -> any NumberServer {
        member(id).runningOther as? any NumberServer ?? server(id)
    }

    func status(_ id: NodeID) -> RaftStatus { anyServer(id).status.current }

    func disk(_ id: NodeID) -> MemoryDisk { member(id).disk }

    // MARK: Messages

    /// Calls `filter` for each message that would arrive. If it returns false, the message is lost.
    func setFilter(_ filter: @escaping @Sendable (WireMessage, _ from: NodeID, _ to: NodeID) -> Bool) {
        site.network.setFilter { frame, from, to in
            // The receiver rejects a frame that cannot be decoded, which fails the simulation.
            (try? frame.withUnsafeBytes { try WireCodec.decode($0) }).map { filter($0, from, to) } ?? true
        }
    }

    /// Puts a message into a server's mailbox, and runs nothing.
    func deliver(_ message: WireMessage, from: NodeID, to: NodeID) {
        let stamp = IdentityStamp(
            stage: .empty,
            incarnation: from.rawValue,
            receiver: .recorded(incarnation: to.rawValue)
        )
        site.network.forge(WireCodec.encode(message, stamp: stamp), from: from, to: to)
    }

    // MARK: Passing time

    func pass(_ duration: Duration) throws { try simulation.advance(by: duration) }

    /// Runs until no message waits. The frames of a link arrive 1 ns apart, and a closed connection is noticed after
    /// 0.1 ms.
    func settle() throws { try pass(.microseconds(200)) }

    /// Runs the actors that have mail. No timer fires and no frame arrives, even if it is due.
    func runReadyActors() {
        let world = simulation.world
        world.onHomeThread { while world.step(until: world.now - 1) {} }
    }

    /// Lets a server's clock jump within a batch of its consensus actor, after the messages that it has by now.
    func pauseWithinBatch(_ id: NodeID, for duration: Duration) {
        let machine = machine(of: id)
        server(id).inspect(isTracing: false) { _ in machine.jumpClock(by: duration) }
    }

    /// Passes time until all servers follow the same leader.
    func elect() throws -> NodeID {
        func agreedLeader() -> NodeID? {
            nodes.first { id in status(id).role == .leader && nodes.allSatisfy { status($0).leader == id } }
        }
        for _ in 0..<2_000 {
            try pass(.milliseconds(5))
            if agreedLeader() != nil { break }
        }
        return try #require(agreedLeader(), "no leader is elected within ten seconds")
    }

    /// Passes time until `begin` has called its argument.
    func awaitResult<Value: Sendable>(_ begin: (@escaping @Sendable (Value) -> Void) -> Void) throws -> Value {
        let outcome = Outcome<Value>()
        begin { outcome.set($0) }
        for _ in 0..<2_000 where outcome.value == nil { try pass(.milliseconds(5)) }
        return try #require(outcome.value)
    }

    // MARK: Requests

    func lead(_ id: NodeID) throws {
        for _ in 0..<50 where status(id).role != .leader { try administrate(.transferLeadership(to: id), on: id) }
        try #require(status(id).role == .leader, "\(id) does not become the leader")
    }

    func administrate(_ command: AdminCommand, on id: NodeID) throws {
        anyServer(id).administrate(command, AdminCompletion { _ in })
        try pass(.milliseconds(400))
    }

    func takeSnapshot(on id: NodeID) throws {
        anyServer(id).takeSnapshot(AdminCompletion { _ in })
        try pass(.milliseconds(100))
    }

    /// Proposes a text as a command, and passes time until it is answered.
    func submit(_ text: String, to id: NodeID) throws -> Answer {
        // The library ends its JSON with a newline.
        let bytes = Array((text.hasPrefix("{") ? text + "\n" : text).utf8)
        return try awaitResult { anyServer(id).propose(bytes, reply: $0) }
    }

    /// Sends the query 0, and passes time until it is answered.
    func awaitRead(on id: NodeID) throws -> Answer { try awaitResult { anyServer(id).read(0, reply: $0) } }

    /// Sends a query, and passes no time.
    func read(_ number: UInt8, on id: NodeID) -> Outcome<Answer> {
        let outcome = Outcome<Answer>()
        anyServer(id).read(number) { outcome.set($0) }
        return outcome
    }

    final class Outcome<Value: Sendable>: Sendable {
        private let result = Mutex<Value?>(nil)
        /// Nil while the request waits.
        var value: Value? { result.withLock { $0 } }
        fileprivate func set(_ value: Value) { result.withLock { $0 = $0 ?? value } }
    }
}

/// What the servers of a cluster have reported.
final class ServerLog: Sendable {
    private let state = Mutex<(events: [NodeID: [RaftEvent]], lines: [String])>(([:], []))

    func events(_ id: NodeID) -> [RaftEvent] { state.withLock { $0.events[id] ?? [] } }

    /// The warnings of all servers, and the reasons why servers stopped.
    var lines: [String] { state.withLock { $0.lines } }

    fileprivate func attach(to configuration: inout RaftServerConfiguration) {
        let id = configuration.id
        configuration.onEvent = { [self] event in
            state.withLock { state in
                state.events[id, default: []].append(event)
                if case .warning(let text) = event { state.lines.append("\(id): \(text)") }
            }
        }
        configuration.onFailure = { [self] reason in
            if case .failed = reason { state.withLock { $0.lines.append("\(id): \(reason)") } }
        }
    }
}

/// A server of any state machine whose queries and responses are numbers.
private protocol NumberServer {
    var status: StatusCache { get }

    func propose(_ command: [UInt8], reply: @escaping @Sendable (CountingCluster.Answer) -> Void)
    func read(_ query: UInt8, reply: @escaping @Sendable (CountingCluster.Answer) -> Void)
    func administrate(_ command: AdminCommand, _ completion: AdminCompletion)
    func takeSnapshot(_ completion: AdminCompletion)
}

extension RaftServer: NumberServer where Machine.Response == Int, Machine.Query: BinaryInteger {
    fileprivate func propose(_ command: [UInt8], reply: @escaping @Sendable (CountingCluster.Answer) -> Void) {
        propose(command, CommandCompletion<Machine>(reply))
    }

    fileprivate func read(_ query: UInt8, reply: @escaping @Sendable (CountingCluster.Answer) -> Void) {
        read(QueryCompletion<Machine>(Machine.Query(query), reply))
    }
}

extension NodeID {
    static let n1 = NodeID(1)
    static let n2 = NodeID(2)
    static let n3 = NodeID(3)
    static let n4 = NodeID(4)
}
