import Conclave
import ConclaveClusterState
import RaftCore

/// What this server may do at the moment: its lease, its peers, and whether it has stopped.
///
/// The membership actor keeps it current. Any thread may read it.
final class LocalStatus: Sendable {
    struct Shared {
        var lease: Lease
        /// The process of each associated peer.
        var peers: [NodeID: UInt64] = [:]
        /// The processes that stop gracefully, with their epochs. Each stays until its server has a new one.
        var closing: [NodeID: (process: UInt64, epoch: UInt64)] = [:]
        /// This server is closing, and no turn can be committed, because other servers have stopped gracefully.
        var isStranded = false
        /// Nil until the graceful stop begins.
        var stage: StopStage?
        /// A shutdown has no more time for the backlog of a singleton that another server can run.
        var passesBacklogs = false
        var isStopped = false
        /// Why Raft stopped.
        var failure: ExitReason?
    }

    let shared: Guarded<Shared>
    private let local: LocalServer
    private let leaseClock: (@Sendable () -> Nanoseconds)?

    init(_ local: LocalServer, leaseClock: (@Sendable () -> Nanoseconds)?) {
        self.local = local
        self.leaseClock = leaseClock
        shared = Guarded(Shared(lease: Lease(process: local.process, runsAlone: local.runsAlone)))
    }

    /// Unlike `LocalServer.now` on Linux, it counts the time in which the machine sleeps, as the other servers do.
    var leaseTime: Nanoseconds { leaseClock?() ?? local.now }

    /// The epoch of the running lease. The first caller that finds the lease expired ends it for all.
    var epoch: UInt64? { shared.withLock { [leaseTime] in $0.lease.epoch(at: leaseTime) } }

    var isStopped: Bool { shared.withLock { $0.isStopped } }

    var hasMajority: Bool { shared.withLock { [leaseTime] in !$0.isStopped && leaseTime < $0.lease.confirmedUntil } }

    var isStranded: Bool { shared.withLock { $0.isStranded } }

    /// Nil unless this server stops. A shutdown counts from its beginning, when other actors end first.
    var stage: StopStage? { shared.withLock { $0.stage } ?? local.system.shutdownPlan.map { _ in .feeding } }

    /// Whether the lease has had no renewal for half of its length.
    var isLeaseAtRisk: Bool {
        shared.withLock { $0.lease.deadline }.map { $0.since(leaseTime) < local.times.operationTimeout } ?? true
    }

    /// Whether `PeerLinks.remote` can resolve an address of this process to a live reference.
    func reaches(_ server: NodeID, process: UInt64) -> Bool {
        process == (server == local.id ? local.process : shared.withLock { $0.peers[server] })
    }

    /// Whether the server's last known process stops gracefully, or has done so.
    func isClosing(_ server: NodeID) -> Bool { shared.withLock { $0.closing[server] != nil } }

    /// Whether the member may take names and singletons.
    func isActive(_ member: MembershipEntry) -> Bool {
        member.phase == .active && shared.withLock { $0.closing[member.server]?.process } != member.process
    }

    /// Whether this server can pass messages and singletons to the member.
    func isOpen(_ member: MembershipEntry) -> Bool {
        isActive(member) && reaches(member.server, process: member.process)
    }

    /// Whether another server can take over this singleton.
    func hasSuccessor(for name: ClusterName, in ownership: Ownership) -> Bool {
        let candidates = ownership.singletons[name]?.candidates.compactMap(ownership.membership(epoch:)) ?? []
        return candidates.contains { $0.server != local.id && isOpen($0) }
    }

    /// The error of a call that got no answer.
    func callError(timedOut: Bool) -> any Error {
        if Task.isCancelled { return CancellationError() }
        guard timedOut, !isStopped else { return ClusterError.stopped }
        return hasMajority
            ? ClusterError(.timeout, "the cluster did not answer in time. Try again") : ClusterError.noMajority
    }
}
