internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import RaftCore
internal import Synchronization

/// Compares the replicas and the snapshots of a user's state machine at the same entry: by its `contentHash`, or else
/// as a `CodableStateMachine`. Of other machines, it checks only the snapshots and the responses.
final class ReplicaComparison<Machine: StateMachine>: Sendable {
    private let fail: @Sendable (String) -> Void
    private let hashes = Mutex(ReplicaStateChecker(unit: "entries"))
    private let values = Mutex(CodableStateChecker())
    private let responses = Mutex(ResponseChecker<Machine>())
    /// Waits for the end of its batch, because a difference of the states would say more.
    private let responseViolation = Mutex<String?>(nil)
    private let snapshots = Mutex<[NodeID: SharedStateChecker]>([:])
    /// Whether a machine has neither a hash nor an encoding. Known after the first start.
    private let isOpaque = Mutex(false)

    init(_ simulation: Simulation) { fail = { [weak simulation] in simulation?.fail($0) } }

    /// Takes the empty state machine of a server that starts.
    func started(_ machine: some StateMachine, on id: NodeID) {
        snapshots.withLock { $0[id]?.restarted() }
        let lacksHash = machine.contentHash == nil
        isOpaque.withLock { $0 = lacksHash && !(machine is any CodableStateMachine) }
        guard let machine = machine as? any CodableStateMachine, lacksHash else { return }
        values.withLock { $0.started(machine) }
    }

    func answered(_ response: [UInt8], to index: LogIndex, on id: NodeID) {
        guard let violation = responses.withLock({ $0.look(at: response, to: index, of: id) }) else { return }
        responseViolation.withLock { $0 = $0 ?? violation }
    }

    /// - Parameter hasLateSnapshots: whether the server applies entries between preparing and writing a snapshot.
    func observer(of id: NodeID, hasLateSnapshots: Bool) -> StateObserver {
        { [self] machine, index, occasion in
            let count = Int(index.rawValue)
            let violation = occasion == .prepared ? nil : look(at: machine, after: count, of: id)
            if occasion == .applied, let violation = violation ?? responseViolation.withLock({ $0 }) {
                return fail(violation)
            }
            guard violation != nil || hasLateSnapshots && sharesState(machine, occasion, of: id) else { return }
            // The same server has reported its state at this entry before, so only the snapshot differs.
            fail(
                """
                replicated state: the snapshot of server \(id) at entry \(index.rawValue) is written from another \
                state: does the machine keep its state behind a reference? Then return a copy from `prepareSnapshot`
                """
            )
        }
    }

    private func sharesState(_ machine: any StateMachine, _ occasion: StateOccasion, of id: NodeID) -> Bool {
        guard isOpaque.withLock({ $0 }) else { return false }
        return snapshots.withLock { $0[id, default: SharedStateChecker()].look(at: machine, occasion) }
    }

    private func look(at machine: any StateMachine, after count: Int, of id: NodeID) -> String? {
        guard ReplicaStateChecker.compares(after: count) else { return nil }
        if let hash = machine.contentHash { return hashes.withLock { $0.look(at: hash, after: count, of: id) } }
        guard let machine = machine as? any CodableStateMachine else { return nil }
        return values.withLock { $0.look(at: machine, after: count, of: id) }
    }
}
