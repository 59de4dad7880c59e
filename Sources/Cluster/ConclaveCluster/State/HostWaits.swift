import Conclave
import ConclaveClusterState

/// Calls that wait until the replica shows a process as a host of a kind. Any thread may use it.
///
/// The replica then has all that was committed before the process offered the kind, so the caller needs no read.
final class HostWaits: Sendable {
    private struct Wait {
        let kind: ClusterName
        let process: ServerProcess
        let body: @Sendable (DurableTable) -> Void
    }

    private let waits = Guarded<[Wait]>([])

    /// Call this before the process offers the kind. `body` runs once, on the applier.
    func add(_ kind: ClusterName, _ process: ServerProcess, _ body: @escaping @Sendable (DurableTable) -> Void) {
        waits.withLock { $0.append(Wait(kind: kind, process: process, body: body)) }
    }

    func publish(_ table: DurableTable, _ ownership: Ownership) {
        func isOver(_ wait: Wait) -> Bool {
            let hosts = table.map.kinds[wait.kind]?.hosts ?? []
            return hosts.contains { ownership.membership(epoch: $0)?.holder == wait.process }
        }
        let over = waits.withLock { waits in
            let over = waits.filter(isOver)
            waits.removeAll(where: isOver)
            return over
        }
        for wait in over { wait.body(table) }
    }
}
