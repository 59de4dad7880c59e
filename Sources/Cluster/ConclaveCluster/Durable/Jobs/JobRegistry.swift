import Conclave
import ConclaveClusterState
import Synchronization

/// The kinds of jobs that this server runs, and the source of keys for the jobs that it starts.
final class JobRegistry: Sendable {
    let kinds = Mutex<[RunningJobKind]>([])
    /// Published when a shutdown reaches the first kind of job.
    let stops = Topic<Void>()
    private let process: UInt64
    /// Counts the jobs that this process has started. Relaxed: the numbers need only be unique.
    private let lastJob = Atomic<UInt64>(0)

    init(process: UInt64) { self.process = process }

    /// Ends this server's attempts and releases their claims. The cluster's actors must still run.
    func drain() async {
        let supervisors = kinds.withLock { $0.compactMap(\.supervisor) }
        for supervisor in supervisors { supervisor.stop() }
        for supervisor in supervisors { _ = await supervisor.terminatedRegardless() }
    }

    /// The process is a random number. So a cluster that is restored from a backup repeats no key.
    func nextKey() -> String {
        String(process, radix: 16) + "-" + String(lastJob.add(1, ordering: .relaxed).newValue, radix: 16)
    }
}

/// A kind of job that this server runs.
struct RunningJobKind: Sendable {
    let name: ClusterName
    let input: any (Codable & Sendable).Type
    let json: JobJSON
    var supervisor: ActorRef<Never>?
}
