internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import RaftCore
internal import Synchronization

/// Compares the replicas and the snapshots of a user's state machine at the same entry: by its `contentHash`, or else
/// as a `CodableStateMachine`.
final class ReplicaComparison: Sendable {
    private let fail: @Sendable (String) -> Void
    private let hashes = Mutex(ReplicaStateChecker(unit: "entries"))
    private let values = Mutex(CodableStateChecker())

    init(_ simulation: Simulation) { fail = { [weak simulation] in simulation?.fail($0) } }

    /// Takes the empty state machine of a server that starts.
    func started(_ machine: some StateMachine) {
        guard let machine = machine as? any CodableStateMachine, machine.contentHash == nil else { return }
        values.withLock { $0.started(machine) }
    }

    func observer(of id: NodeID) -> StateObserver {
        { [self] machine, index, isSnapshot in
            guard let complaint = look(at: machine, after: Int(index.rawValue), of: id) else { return }
            guard isSnapshot else { return fail(complaint) }
            // The same server has reported its state at this entry before.
            fail(
                """
                replicated state: the snapshot of server \(id) at entry \(index.rawValue) is written from another \
                state: does the machine keep its state behind a reference? Then return a copy from `prepareSnapshot`
                """
            )
        }
    }

    private func look(at machine: any StateMachine, after count: Int, of id: NodeID) -> String? {
        guard ReplicaStateChecker.compares(after: count) else { return nil }
        if let hash = machine.contentHash { return hashes.withLock { $0.look(at: hash, after: count, of: id) } }
        guard let machine = machine as? any CodableStateMachine else { return nil }
        return values.withLock { $0.look(at: machine, after: count, of: id) }
    }
}
