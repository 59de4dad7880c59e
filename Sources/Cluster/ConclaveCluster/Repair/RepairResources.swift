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
    /// Runs the program's coders for a repair. See `IsolatedCoders.run`.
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
        do { return try await coders.run(for: .repairs, limit: limit, timeout: timeout, body) } catch is CoderTrap {
            repairResources.trappedInputs.withLock { _ = $0.insert(input) }
            throw CoderTrap()
        }
    }
}

extension ActorCluster {
    var operatorFront: ActorRef<OperatorFront.Message> {
        get throws {
            try repairResources.front.withLock { front in
                if let front { return front }
                let durable = actors.durable
                let options = SpawnOptions(restart: .transient, mailbox: .bounded(64, overflow: .rejectNewest))
                let new = try ActorOrigin.library.marking {
                    try system.spawn(options: options) { [local, share = durable.admission.addShare()] in
                        OperatorFront(local: local, router: durable.router, admission: durable.admission, share: share)
                    }
                }
                durable.router.send(.adopt(ActorHandle(new)))
                front = new
                return new
            }
        }
    }
}
