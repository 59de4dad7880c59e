import Conclave
import ConclaveSystem
import Synchronization

/// What the repairs of one server share.
final class RepairResources: Sendable {
    /// Of the calls of the program's coders that have begun and not returned. Each keeps a thread.
    static let coderLimit = 8

    fileprivate let coders = Guarded<(running: Int, trapped: Set<UInt64>)>((0, []))
    /// Made for the first message.
    let front = Mutex<ActorRef<OperatorFront.Message>?>(nil)
}

/// The program's `Codable` code has trapped.
struct CoderTrap: Error {}

extension ActorCluster {
    /// Runs the program's coders in a second system, which has trap isolation. The traps that the program's own system
    /// survives must remain for its actors.
    ///
    /// - Parameter input: a digest of what `body` decodes. If that has trapped before, `body` does not run again.
    /// - Parameter limit: an export passes a lower one, so that its traps leave threads for corrections.
    /// - Throws: `CoderTrap`, `ClusterError`, `CancellationError`, or what `body` throws.
    func isolated<Value: Sendable>(
        _ input: UInt64,
        limit: Int = RepairResources.coderLimit,
        timeout: Duration,
        _ body: @escaping @Sendable () throws -> Value
    ) async throws -> Value {
        let resources = repairResources
        guard !resources.coders.withLock({ $0.trapped.contains(input) }) else { throw CoderTrap() }
        let twin = parts.durable.hasThreads && Platform.hasTrapIsolation ? system.makeTwin(with: .upTo(1)) : nil
        defer { if let twin { Task { await twin.shutdown() } } }
        let result: Result<Value, any Error>
        do {
            let coder = try (twin ?? system).spawn(options: SpawnOptions(restart: .temporary)) {
                Coder(resources: resources, limit: limit, body: body)
            }
            defer { coder.stop() }
            result = try await coder.ask(timeout: timeout) { reply in
                // The frames of a handler that traps keep its reply, so the ask would time out.
                ActorHandle(coder).watch { if case .failed(is ActorTrap) = $0 { reply(throwing: CoderTrap()) } }
                return reply
            }
        } catch is CoderTrap, AskError.stopped(.failed(is ActorTrap)) {
            resources.coders.withLock { _ = $0.trapped.insert(input) }
            throw CoderTrap()
        } catch AskError.timeout {
            throw ClusterError(.timeout, "the program's Codable code has not returned in time. Try again")
        } catch {
            throw callError(timedOut: false)
        }
        return try result.get()
    }
}

private struct Coder<Value: Sendable>: Behavior {
    typealias Message = Reply<Result<Value, any Error>>

    let resources: RepairResources
    let limit: Int
    let body: @Sendable () throws -> Value

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        let running = resources.coders.withLock { coders in
            coders.running += 1
            return coders.running
        }
        let result = Result {
            guard running <= limit else {
                let text = "the program's Codable code runs or has trapped in \(limit) repairs"
                throw ClusterError(.limit, text + ". If this lasts, restart the server, or use another")
            }
            return try body()
        }
        // Not reached after a trap.
        resources.coders.withLock { $0.running -= 1 }
        message(result)
    }
}
