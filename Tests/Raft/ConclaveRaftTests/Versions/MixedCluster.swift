import Conclave
import ConclaveRaftLog
import RaftCore
import Synchronization

@testable import ConclaveRaft

/// Servers that run different builds of one state machine. The test controls their thread and clock.
final class MixedCluster {
    typealias Answer = Result<Int, RaftError>

    private struct Running {
        let system: ActorSystem
        let clock: TestClock
        let status: StatusBoard
        let propose: ([UInt8], EntryCompletion<Int>) -> Void
        let read: (@escaping @Sendable (Answer) -> Void) -> Void
        let administrate: (AdminCommand) -> Void
        let takeSnapshot: () -> Void
    }

    final class Notes<Value: Sendable>: Sendable {
        private let values = Mutex<[Value]>([])
        var all: [Value] { values.withLock { $0 } }
        func add(_ value: Value) { values.withLock { $0.append(value) } }
    }

    let network = RaftNetwork()
    /// Warnings, and the reasons why servers stopped.
    let log = Notes<String>()
    private let steps = TestSteps()
    private var disks: [UInt64: MemoryDisk] = [:]
    private var running: [UInt64: Running] = [:]
    private var starts: UInt64 = 0

    deinit { for id in running.keys { stop(id) } }

    /// Starts or restarts servers. 1, 2 and 3 are the founders.
    func start<Machine: StateMachine>(_ ids: UInt64..., as machine: Machine) throws
    where Machine.Response == Int, Machine.Query == Int {
        for number in ids {
            stop(number)
            let (id, disk) = (NodeID(number), disks[number] ?? MemoryDisk(location: "disk \(number)"))
            disks[number] = disk
            starts += 1
            let (wal, recovered) = try WriteAheadLog.open(
                disk: disk,
                identity: LogIdentity(cluster: ClusterID(high: 1, low: 2), node: id, incarnation: 3),
                ifMissing: .create,
                options: RaftStorage.memory().logOptions
            )
            let founders = number > 3 ? .unknown : Configuration(voters: [NodeID(1), NodeID(2), NodeID(3)])
            var configuration = RaftServerConfiguration(id: id, founders: founders, seed: starts, process: starts)
            configuration.options.logTail = LogTail(entries: 0, bytes: 0)
            configuration.onEvent = { [log] in if case .warning(let text) = $0 { log.add("\(id): \(text)") } }
            let clock = TestClock()
            let system = ActorSystem("\(id)", scheduler: steps, time: clock)
            let server = try RaftServer(
                configuration,
                machine: machine,
                log: wal,
                recovered: recovered,
                transport: network.transport(of: Handshake(cluster: 1, node: id, incarnation: 3)),
                in: system,
                onFailure: { [log] in if case .failed = $0 { log.add("\(id): \($0)") } }
            )
            running[number] = Running(
                system: system,
                clock: clock,
                status: server.status,
                propose: { server.propose($0, $1) },
                read: { server.read(QueryCompletion(0, $0)) },
                administrate: { server.administrate($0, AdminCompletion { _ in }) },
                takeSnapshot: { server.takeSnapshot(AdminCompletion { _ in }) }
            )
        }
        steps.settle()
    }

    func stop(_ id: UInt64) {
        running.removeValue(forKey: id)?.system.kill()
        network.disconnect(NodeID(id))
        steps.settle()
    }

    func pass(_ duration: Duration) {
        for _ in 0..<Int(duration / .milliseconds(20)) {
            for (_, server) in running.sorted(by: { $0.key < $1.key }) { server.clock.advance(by: .milliseconds(20)) }
            steps.settle()
        }
    }

    func status(_ id: UInt64) -> RaftStatus? { running[id]?.status.current }

    func lead(_ id: UInt64) {
        for _ in 0..<50 where status(id)?.role != .leader {
            administrate(.transferLeadership(to: NodeID(id)), on: id)
        }
        precondition(status(id)?.role == .leader, "\(id) does not become the leader")
    }

    func administrate(_ command: AdminCommand, on id: UInt64) {
        running[id]?.administrate(command)
        pass(.milliseconds(400))
    }

    func takeSnapshot(on id: UInt64) {
        running[id]?.takeSnapshot()
        pass(.milliseconds(100))
    }

    func submit(_ json: String, to id: UInt64) -> Answer? {
        // The library ends its JSON with a newline.
        let bytes = Array((json.hasPrefix("{") ? json + "\n" : json).utf8)
        return wait { running[id]?.propose(bytes, EntryCompletion($0)) }
    }

    func read(on id: UInt64) -> Answer? { wait { running[id]?.read($0) } }

    private func wait(_ request: (@escaping @Sendable (Answer) -> Void) -> Void) -> Answer? {
        let answers = Notes<Answer>()
        request { answers.add($0) }
        for _ in 0..<300 where answers.all.isEmpty { pass(.milliseconds(20)) }
        return answers.all.first
    }
}
