import Conclave
import Synchronization

/// What the repairs of one server share.
final class RepairResources: Sendable {
    static let coderLimit = Isolation.Use.repairs.budget

    fileprivate let trappedInputs = Guarded<Set<UInt64>>([])
    /// Made for the first message.
    let front = Mutex<ActorRef<OperatorFront.Message>?>(nil)
    let exports = OpenExports()
}

extension ActorCluster {
    /// Runs the program's coders for a repair. See `ClusterParts.isolated`.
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
        guard !repairResources.trappedInputs.withLock({ $0.contains(input) }) else { throw CoderTrap() }
        do { return try await parts.isolated(for: .repairs, limit: limit, timeout: timeout, body) } catch is CoderTrap {
            repairResources.trappedInputs.withLock { _ = $0.insert(input) }
            throw CoderTrap()
        }
    }
}
