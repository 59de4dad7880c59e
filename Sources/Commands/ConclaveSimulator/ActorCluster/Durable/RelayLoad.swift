import ConclaveCluster
import ConclaveSimulation
import Synchronization

/// Lets a turn send to a new key, and then asks, reads or queries that key through any server. The send must have
/// arrived. Before a read or a query, its first turn throws.
final class RelayLoad: Sendable {
    @TaskLocal static var current: RelayLoad?

    private let runState: RunState
    private let callers: Callers
    private let lastKey = Atomic(0)
    private let begunKeys = Mutex<Set<String>>([])

    init(_ runState: RunState, _ callers: Callers) {
        self.runState = runState
        self.callers = callers
    }

    func work(on program: DurableProgram, _ random: inout SimulationRandom) {
        // Relaxed: the numbers need only be unique.
        let key = "relayed-\(lastKey.add(1, ordering: .relaxed).newValue)"
        let ending = random.pick(Service.Ending.allCases) ?? .reads
        if random.oneIn(3) { return relayAndRead(key, isQuery: random.oneIn(2), on: program) }
        callers.call(on: program) { [self] program, timeout in
            let failure = try await lastFailure(of: key, program)
            _ = try await program.services.ask("to-" + key, timeout: timeout) { .relay(to: key, failsOnce: false, $0) }
            callers.callOnAnyServer { [self] program, timeout in
                guard try await !isMarked(key, ending, program, timeout) else { return }
                // A send that failed owners have held may count as failing.
                guard try await lastFailure(of: key, program) == failure else { return }
                runState.fail("order", "\(key) has not received the send that was committed before an ask (\(ending))")
            }
        }
    }

    func isFirstTurn(of key: String) -> Bool { begunKeys.withLock { $0.insert(key).inserted } }

    private func relayAndRead(_ key: String, isQuery: Bool, on program: DurableProgram) {
        callers.call(on: program) { [self] program, timeout in
            let failure = try await lastFailure(of: key, program)
            _ = try await program.services.ask("to-" + key, timeout: timeout) { .relay(to: key, failsOnce: true, $0) }
            callers.callOnAnyServer { [self] program, timeout in
                let hasArrived =
                    if isQuery {
                        try await program.marks.count(key, timeout: timeout) == 1
                    } else {
                        try await program.cluster.state(of: Service.self, key: key, timeout: timeout).mark == key
                    }
                if hasArrived { return }
                // Three crashes of its owners can set the send aside.
                if runState.endedProcessCount >= 3, try await lastFailure(of: key, program) != failure { return }
                runState.fail("order", "a \(isQuery ? "query" : "read") has skipped the send to \(key)")
            }
        }
    }

    private func lastFailure(of key: String, _ program: DurableProgram) async throws -> UInt64 {
        try await program.cluster.durableActors.lastFailure(of: key, kind: Service.kind)
    }

    private func isMarked(_ key: String, _ ending: Service.Ending, _ program: DurableProgram, _ timeout: Duration)
        async throws -> Bool
    {
        do {
            return try await program.services.ask(key, timeout: timeout) { .isMarked(ending, $0) }
        } catch let error as RemoteError where error.typeName.hasSuffix("\(Service.Unmarked.self)") {
            return false
        }
    }
}
