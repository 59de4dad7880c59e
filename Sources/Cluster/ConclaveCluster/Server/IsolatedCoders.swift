import Conclave
import ConclaveClusterState
import ConclaveSystem

/// The program's `Codable` code has trapped.
struct CoderTrap: Error {}

/// Runs the program's `Codable` code for a task, so that a trap does not end the process.
final class IsolatedCoders: Sendable {
    /// The states whose conversion has trapped, by kind. The budgets of `Isolation` limit their number.
    let trappedStates = Guarded<[ClusterName: [StoredState]]>([:])
    private let calls = CoderCalls()
    private let local: LocalServer
    private let localStatus: LocalStatus
    private let hasThreads: Bool

    init(_ local: LocalServer, _ localStatus: LocalStatus, hasThreads: Bool) {
        self.local = local
        self.localStatus = localStatus
        self.hasThreads = hasThreads
    }

    /// Runs one call of the program's coders in a second system, even if the program's own system survives traps: those
    /// must remain for its actors. A simulation, and a platform without trap isolation, have no second system.
    ///
    /// - Parameter limit: replaces the budget of the use.
    /// - Throws: `CoderTrap`, `ClusterError`, `CancellationError`, or what `body` throws.
    func run<Value: Sendable>(
        for use: Isolation.Use,
        limit: Int? = nil,
        timeout: Duration? = nil,
        _ body: @escaping @Sendable () throws -> Value
    ) async throws -> Value {
        let system = local.system
        let canIsolate = system.forgoesTrapIsolation || hasThreads && Platform.hasTrapIsolation
        let twin = canIsolate ? system.makeTwin(with: .upTo(1)) : nil
        defer { if let twin { Task { await twin.shutdown() } } }
        let result: Result<Value, any Error>
        do {
            let coder = try (twin ?? system).spawn(options: .cancelling) { [calls] in
                Coder(calls: calls, use: use, limit: limit ?? use.budget, body: body)
            }
            defer { coder.stop() }
            result = try await coder.ask(timeout: timeout ?? .nanoseconds(local.times.longWait)) { reply in
                // The frames of a handler that traps keep its reply, so the ask would time out.
                ActorHandle(coder).watch { if case .failed(is ActorTrap) = $0 { reply(throwing: CoderTrap()) } }
                return reply
            }
        } catch is CoderTrap, AskError.stopped(.failed(is ActorTrap)) {
            throw CoderTrap()
        } catch AskError.timeout {
            throw ClusterError(.timeout, "the program's Codable code has not returned in time. Try again")
        } catch {
            throw localStatus.callError(timedOut: false)
        }
        return try result.get()
    }
}

/// Counts the calls that have begun and not returned. Each keeps a thread.
private final class CoderCalls: Sendable {
    let running = Guarded<[Isolation.Use: Int]>([:])
}

private struct Coder<Value: Sendable>: Behavior {
    typealias Message = Reply<Result<Value, any Error>>

    let calls: CoderCalls
    let use: Isolation.Use
    let limit: Int
    let body: @Sendable () throws -> Value

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        let running = calls.running.withLock { running in
            running[use, default: 0] += 1
            return running[use, default: 0]
        }
        let result = Result {
            guard running <= limit else {
                let text = "the program's Codable code runs or has trapped in \(limit) calls for \(use)"
                throw ClusterError(.limit, text + ". If this lasts, restart the server, or use another")
            }
            return try body()
        }
        // Not reached after a trap.
        calls.running.withLock { $0[use, default: 0] -= 1 }
        message(result)
    }
}
