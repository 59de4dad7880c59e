internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import RaftCore
internal import Synchronization

/// Compares the replicas of a user's state machine: by its `contentHash`, or else as a `CodableStateMachine`.
final class ReplicaComparison<Machine: StateMachine>: Sendable {
    private let hasHash: @Sendable (_ hash: UInt64, _ count: Int, NodeID) -> Void
    private let fail: @Sendable (String) -> Void
    private let checker = Mutex(CodableStateChecker())

    init(_ site: ClusterSite) {
        hasHash = { [weak watch = site.watch] in watch?.has(stateHash: $0, after: $1, of: $2) }
        fail = { [weak simulation = site.simulation] in simulation?.fail($0) }
    }

    /// Wraps the empty state machine of a server that starts.
    func watch(_ machine: Machine, of id: NodeID) -> ComparedMachine<Machine> {
        if let machine = machine as? any CodableStateMachine, machine.contentHash == nil {
            checker.withLock { $0.started(machine) }
        }
        return ComparedMachine(machine) { self.look(at: $0, after: $1, of: id) }
    }

    private func look(at machine: Machine, after count: Int, of id: NodeID) {
        if let hash = machine.contentHash { return hasHash(hash, count, id) }
        guard let machine = machine as? any CodableStateMachine else { return }
        if let complaint = checker.withLock({ $0.look(at: machine, after: count, of: id) }) { fail(complaint) }
    }
}
