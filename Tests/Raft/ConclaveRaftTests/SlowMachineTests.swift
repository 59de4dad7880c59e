import Conclave
import ConclaveNet
import ConclaveRaftLog
import ConclaveTestSupport
import Dispatch
import RaftCore
import Synchronization
import Testing

@testable import ConclaveRaft

/// A state machine that blocks until it is released.
private struct StoppedMachine: StateMachine {
    let gate: Gate
    private var count = 0

    init(_ gate: Gate) { self.gate = gate }

    final class Gate: Sendable {
        private let semaphore = DispatchSemaphore(value: 0)

        func pass() {
            semaphore.wait()
            semaphore.signal()
        }

        func open() { semaphore.signal() }
    }

    mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> Int {
        gate.pass()
        count += 1
        return count
    }

    func answer(_ query: Int) -> Int { count }
    func prepareSnapshot() -> Self { self }

    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {}
    mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {}
    static func encode(_ response: Int) -> [UInt8] { Array("\(response)".utf8) }
    static func decode(response: [UInt8]) throws -> Int { Int(String(decoding: response, as: UTF8.self)) ?? 0 }
}

@Suite("Machines slower than the log", .admitted(.realTime), .timeLimit(.minutes(1))) struct SlowMachineTests {
    private final class Results: Sendable {
        let all = Mutex<[Result<Int, RaftError>]>([])
        var overloaded: Int { all.withLock { $0.count { $0 == .failure(.overloaded) } } }
        var count: Int { all.withLock { $0.count } }
    }

    @Test("if the state machine is slow, commands are refused, and no accepted one is lost")
    func bounded() async throws {
        let gate = StoppedMachine.Gate()
        let system = ActorSystem("slow", workers: 3, watchdog: nil)
        let id = NodeID(1)
        var configuration = RaftServerConfiguration(id: id, cluster: .random(), founders: Configuration(voters: [id]))
        configuration.logOptions = RaftStorage.memory().logOptions
        configuration.isNewCluster = true
        configuration.options.limits.unappliedEntries = 100
        configuration.options.tick = .milliseconds(2)
        configuration.options.requestTimeout = .seconds(60)
        configuration.onFailure = { Issue.record("the server ended: \($0)") }
        let server = try RaftServer(
            configuration,
            machine: StoppedMachine(gate),
            disk: MemoryDisk(),
            network: { RaftNetwork().transport(of: $0) },
            clock: nil,
            in: system
        )
        while server.status.current.commitIndex == .zero { await Task.yield() }
        let results = Results()
        let rounds = 10
        for round in 1...rounds {
            for _ in 0..<50 {
                server.propose(
                    [7],
                    CommandCompletion<StoppedMachine> { result in results.all.withLock { $0.append(result) } }
                )
            }
            // All accepted commands are committed, applied or not.
            while server.status.current.commitIndex < LogIndex(UInt64(1 + 50 * round - results.overloaded)) {
                await Task.yield()
            }
        }
        // The commands that the state machine has, and one round that was accepted before the limit was noticed.
        #expect(results.overloaded >= 50 * rounds - 200)
        #expect(server.status.current.commitIndex <= LogIndex(201))
        gate.open()
        while results.count < 50 * rounds { await Task.yield() }
        let answers = results.all.withLock { $0.compactMap { try? $0.get() } }
        #expect(answers == Array(1...answers.count) && answers.count == 50 * rounds - results.overloaded)
        await system.shutdown()
    }
}
