import ConclaveFaultLanguage
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveLauncher
@testable import ConclaveStoreNode

@Suite("The page's requests for faults", .admitted(.realTime))
struct FaultQueueTests {
    private var queue = FaultQueue()
    private var facts = FaultQueue.Facts(
        servers: ClusterLauncher(ClusterPlan(ClusterOptions(nodes: 3), clusterID: .unnamed)).servers
    )

    init() { for index in 0..<3 { facts.servers[index].state = .running(pid: Int32(100 + index), since: .zero) } }

    private mutating func add(_ faults: Fault..., waits: Bool = false) {
        let isAdded = queue.add(FaultRequest(faults: faults.map { .fault($0) }, waits: waits), at: .zero) { _ in }
        #expect(isAdded)
    }

    private mutating func expect(_ wanted: String, at now: Duration = .zero, _ place: SourceLocation = #_sourceLocation)
    {
        let step =
            switch queue.next(facts, at: now) {
            case .inject(_, let servers): "inject \(servers.map(\.rawValue))"
            case .answer(_, let failure): failure ?? "done"
            case nil: "wait"
            }
        #expect(step.hasPrefix(wanted), sourceLocation: place)
    }

    @Test("the answer waits until a killed process has ended and a paused one has stopped")
    mutating func signals() {
        add(.kill(NodeID(1)), .suspend(NodeID(2)))
        expect("inject [1]")
        expect("wait")
        facts.servers[0].state = .killed
        expect("inject [2]")
        facts.servers[1].isPaused = true
        expect("wait")
        facts.stopped = [NodeID(2)]
        expect("done")
    }

    @Test("only a request that asks for it waits until a server listens", arguments: [false, true])
    mutating func start(waits: Bool) {
        add(.killAndStart(NodeID(1)), waits: waits)
        expect("inject [1]")
        expect("wait")
        facts.servers[0].state = .starting(pid: 200, since: .zero)
        expect(waits ? "wait" : "done")
        facts.servers[0].state = .failed(.code(65))
        expect(waits ? "Server 1 exited with code 65" : "wait")
    }

    @Test("the replacement of a failed server is awaited")
    mutating func replacement() {
        facts.servers[0].state = .failed(.code(65))
        add(.replace(NodeID(1)), waits: true)
        expect("inject [1]")
        facts.isReplacing = true
        expect("wait")
        facts.isReplacing = false
        facts.servers[0].state = .running(pid: 200, since: .zero)
        expect("done")
    }

    @Test("the line after a stop waits until the server has ended")
    mutating func stop() {
        add(.stop(NodeID(1)), .stop(NodeID(2)))
        expect("inject [1]")
        expect("wait")
        facts.servers[0].state = .killed
        expect("inject [2]")
        expect("done")
    }

    @Test("eight requests may wait, and a repair cancels them")
    mutating func waits() {
        for _ in 0..<8 { add(.kill(.leader), waits: true) }
        let isAdded = queue.add(FaultRequest(faults: [.fault(.heal)], waits: true), at: .zero) { _ in }
        #expect(!isAdded)
        add(.heal)
        expect("inject []")
        expect("done")
        add(.repair, waits: true)
        expect("inject []")
        facts.leader = NodeID(1)
        for _ in 0..<8 { expect("A repair has cancelled") }
        expect("done")
    }

    @Test("a repair does not fail a plain request whose faults are all injected")
    mutating func injectedBeforeRepair() {
        add(.kill(.leader))
        facts.leader = NodeID(1)
        expect("inject [1]")
        add(.repair)
        expect("inject []")
        expect("done")
        expect("wait")
    }

    @Test("a fault for the leader waits for one, and does not hold back other requests")
    mutating func leader() {
        add(.isolate(.leader), .kill(.leader))
        add(.heal)
        expect("inject []")
        expect("done")
        facts.leader = NodeID(3)
        expect("inject [3]")
        facts.leader = nil
        expect("wait")
        expect("Timed out while waiting for a leader", at: .seconds(8))
    }
}
