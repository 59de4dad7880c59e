import Conclave
import ConclaveNet
package import ConclaveRaft
import ConclaveRaftLog
package import RaftCore
import Synchronization

/// Events that tests wait for. Each event causes the test's condition to be checked again.
package final class EventBoard: Sendable {
    package struct Facts: Sendable {
        package var leaders: [NodeID: NodeID] = [:]
        package var roles: [NodeID: RaftRole] = [:]
        package var repaired: Set<NodeID> = []
        /// How often a server without data could not found the cluster.
        package var foundersAwaited: [NodeID: Int] = [:]
        /// Servers that a leader told about lost entries.
        package var losses: Set<NodeID> = []
        package var failures: [NodeID: Int] = [:]
        package var configurations: [NodeID: Configuration] = [:]
        package var standings: [NodeID: MemberStanding] = [:]
        /// Servers that another server refused because of their data directory.
        package var refused: Set<NodeID> = []
    }

    private struct State {
        var facts = Facts()
        var waiting: [(condition: @Sendable (Facts) -> Bool, continuation: CheckedContinuation<Void, Never>)] = []
    }

    private let state = Mutex(State())

    func change(_ body: (inout Facts) -> Void) {
        let ready = state.withLock { state in
            body(&state.facts)
            let facts = state.facts
            let ready = state.waiting.filter { $0.condition(facts) }.map(\.continuation)
            state.waiting.removeAll { $0.condition(facts) }
            return ready
        }
        for continuation in ready { continuation.resume() }
    }

    package var facts: Facts { state.withLock { $0.facts } }

    /// Crashes at the test's time limit. The test could not continue without the event, and must not hang.
    package func wait(until condition: @escaping @Sendable (Facts) -> Bool) async {
        await withTaskCancellationHandler {
            await waitWithoutLimit(until: condition)
        } onCancel: {
            fatalError("the test timed out with \(facts)")
        }
    }

    private func waitWithoutLimit(until condition: @escaping @Sendable (Facts) -> Bool) async {
        await withCheckedContinuation { continuation in
            let isTrue = state.withLock { state in
                if condition(state.facts) { return true }
                state.waiting.append((condition, continuation))
                return false
            }
            if isTrue { continuation.resume() }
        }
    }
}

/// Writes what happens in one server on a board.
struct BoardObserver: NodeObserver {
    let id: NodeID
    let board: EventBoard

    func opened(_ recovered: Recovered) {}

    func record(_ event: RaftEvent) {
        board.change { facts in
            switch event {
            case .leaderChanged(let leader, _): facts.leaders[id] = leader
            case .roleChanged(let role, _): facts.roles[id] = role
            case .configurationChanged(let members, _): facts.configurations[id] = members
            case .quarantineOver: facts.repaired.insert(id)
            case .lossFound: facts.losses.insert(id)
            case .foundersAwaited: facts.foundersAwaited[id, default: 0] += 1
            case .transferAborted, .diskStalled, .warning, .error, .snapshotDamaged: break
            }
        }
    }

    func record(_ event: NetworkEvent) {
        if event.refusedForIncarnation != nil { board.change { _ = $0.refused.insert(id) } }
    }

    func record(_ standing: MemberStanding) { board.change { $0.standings[id] = standing } }

    func failed(_ reason: ExitReason) { board.change { $0.failures[id, default: 0] += 1 } }
}
