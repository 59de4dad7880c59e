import ConclaveCluster
import ConclaveSimulation
import Synchronization

/// Lets a turn send to a new key, and then asks that key through any server. The send must have arrived.
final class RelayLoad: Sendable {
    private let runState: RunState
    private let callers: Callers
    private let lastKey = Atomic(0)

    init(_ runState: RunState, _ callers: Callers) {
        self.runState = runState
        self.callers = callers
    }

    func work(on program: DurableProgram, _ random: inout SimulationRandom) {
        // Relaxed: the numbers need only be unique.
        let key = "relayed-\(lastKey.add(1, ordering: .relaxed).newValue)"
        let ending = random.pick(Service.Ending.allCases) ?? .reads
        callers.call(on: program) { [self] program, timeout in
            let failure = try await lastFailure(of: key, program)
            _ = try await program.services.ask("to-" + key, timeout: timeout) { .relay(to: key, $0) }
            callers.callOnAnyServer { [self] program, timeout in
                guard try await !isMarked(key, ending, program, timeout) else { return }
                // A send that failed owners have held may count as failing.
                guard try await lastFailure(of: key, program) == failure else { return }
                runState.fail("order", "\(key) has not received the send that was committed before an ask (\(ending))")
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
