import Conclave
import ConclaveClusterState
import ConclaveCoding
import ConclaveRaft
import ConclaveRemote
import RaftCore
import Synchronization

/// What the actors of one server share.
final class ClusterParts: Sendable {
    struct Shared {
        var lease: Lease
        /// The process of each associated peer.
        var peers: [NodeID: UInt64] = [:]
        var isStopped = false
        /// Why Raft stopped.
        var failure: ExitReason?
    }

    let id: NodeID
    let process: UInt64
    let times: LeaseTimes
    let mayVote: Bool
    /// Never changes: a server must restart to get peers, or to run alone again.
    let runsAlone: Bool
    private let leaseClock: (@Sendable () -> Nanoseconds)?
    private let restoreTime: Microseconds?
    let unconfirmedFounders: Set<NodeID>?
    let refusals: RefusalLog?
    let durable: DurableOptions
    let requestRetention: RequestRetention
    let errors: DeclaredErrors
    /// Each includes `errors`.
    let errorsOfKinds = Guarded<[ClusterName: DeclaredErrors]>([:])
    /// The type that this server uses for each kind.
    let stateTypes = Guarded<[ClusterName: any DurableBehavior.Type]>([:])
    /// The states whose conversion has trapped, by kind. The budgets of `Isolation` limit their number.
    let trappedStates = Guarded<[ClusterName: [StoredState]]>([:])
    /// For the casts to durable agents, by kind.
    let castWarnings = Guarded<[ClusterName: FailureWarnings]>([:])
    let decodedStates = DecodedStates()
    /// Counts the lookups that did not suspend. Relaxed: it only spaces their yields.
    let directReads = Atomic(0)
    let system: ActorSystem
    let root: ActorHandle
    let server: RaftServer<ClusterMachine>
    let replicaView: ReplicaView
    let remote: RemoteNode
    /// Subscribe before the first `setPeers`.
    let remoteEvents = Topic<RemoteEvent>()
    let shared: Guarded<Shared>
    /// Only the `GroupKeeper` changes it.
    let foreignMembers = Guarded(ForeignMembers())
    let groups = Guarded(GroupTable())
    let mappedNames = MappedNames()
    /// An actor may have joined or left the group with this name.
    let groupChanges = Topic<(ClusterName, any AnyGroupCandidate)>()
    /// By the kinds of actors and of jobs.
    let counters = Guarded<(turns: [String: WorkCounter], attempts: [String: WorkCounter])>(([:], [:]))
    /// Counts the jobs that this process has started. Relaxed: the numbers need only be unique.
    let lastJob = Atomic<UInt64>(0)
    let isolatedCalls = Isolation.Calls()
    let jobKinds = Mutex<[RunningJobKind]>([])
    /// Published when a shutdown reaches the first kind of job.
    let jobStops = Topic<Void>()

    init(
        _ options: ActorClusterOptions,
        _ server: RaftServer<ClusterMachine>,
        _ replicaView: ReplicaView,
        _ transport: any Transport,
        process: UInt64,
        runsAlone: Bool,
        in system: ActorSystem
    ) throws {
        id = options.id
        times = options.times
        self.process = process
        self.runsAlone = runsAlone
        leaseClock = options.leaseClock
        self.system = system
        self.server = server
        self.replicaView = replicaView
        durable = options.durable.fitting(options.remote)
        requestRetention = options.requestRetention
        errors = options.remote.errors
        root = try ActorHandle(rootOf: system)
        unconfirmedFounders = options.unconfirmedFounders
        refusals = options.refusals
        mayVote = options.mayVote
        restoreTime = options.restoreTime.map { min($0, ClusterState.latestRestoreTime) }
        shared = Guarded(Shared(lease: Lease(process: process, runsAlone: runsAlone)))
        remote = try RemoteNode(id: id, process: process, options: options.remote, transport: transport, in: system) {
            [remoteEvents] in remoteEvents.publish($0)
        }
        if !runsAlone { server.announceCommits(at: replicaView.work) }
    }

    var now: Nanoseconds { Nanoseconds(count: system.clock.steadyNow) }

    /// Unlike `now` on Linux, it counts the time in which the machine sleeps, as the other servers do.
    var leaseTime: Nanoseconds { leaseClock?() ?? now }

    /// The epoch of the running lease. The first caller that finds the lease expired ends it for all.
    var epoch: UInt64? { shared.withLock { [leaseTime] in $0.lease.epoch(at: leaseTime) } }

    var isStopped: Bool { shared.withLock { $0.isStopped } }

    var hasMajority: Bool { shared.withLock { [leaseTime] in !$0.isStopped && leaseTime < $0.lease.confirmedUntil } }

    /// The command that a restored cluster must apply before it grants a token or adds a server. Nil afterwards.
    ///
    /// Also nil in a cluster that release 0.2.0 has grown, whose members might not admit the command.
    var pendingRestore: ClusterCommand? {
        guard let restoreTime, replicaView.content.ownership.restoreTime != restoreTime,
            server.status.current.configuration.members == [id]
        else { return nil }
        return .restored(at: restoreTime)
    }

    /// Whether `remote` can resolve an address of this process to a live reference.
    func reaches(_ server: NodeID, process: UInt64) -> Bool {
        process == (server == id ? self.process : shared.withLock { $0.peers[server] })
    }

    func memberStatus(_ ownership: Ownership) -> MemberStatus {
        let all = server.status.current.configuration.members
        let isAnyAbsent = all.contains { ownership.membership(of: $0)?.phase ?? .suspended == .suspended }
        return MemberStatus(all: all, isAnyAbsent: isAnyAbsent, ownership: ownership)
    }

    func errors(of kind: ClusterName) -> DeclaredErrors { errorsOfKinds.withLock { $0[kind] } ?? errors }

    /// The form in which a durable actor's error travels and is stored. Release 0.2.0 reads only its description.
    func packDurable(_ error: any Error, of kind: ClusterName) -> RemoteError {
        var packed = errors(of: kind).pack(error)
        if packed.original != nil, !replicaView.content.shards.version.carriesOriginalErrors { packed.original = nil }
        return packed
    }

    /// The error of a call that got no answer.
    func callError(timedOut: Bool) -> any Error {
        if Task.isCancelled { return CancellationError() }
        guard timedOut, !isStopped else { return ClusterError.stopped }
        return hasMajority
            ? ClusterError(.timeout, "the cluster did not answer in time. Try again") : ClusterError.noMajority
    }

    /// - Parameter printed: whether a warning reaches standard error in a program without a log. An error always does.
    func log(_ level: LogLine.Level, _ text: String, _ fields: [String: String] = [:], printed: Bool = false) {
        let line = logLine(level, text, fields)
        if printed { system.publishAndPrint(line) } else { system.logLines.publish(line) }
    }

    func logLine(_ level: LogLine.Level, _ text: String, _ fields: [String: String]) -> LogLine {
        LogLine(level, "\(id): \(text)", event: "cluster", fields.merging(["node": "\(id)"]) { $1 })
    }
}

extension RemoteAddress {
    func stored() throws(ClusterError) -> StoredAddress {
        var bytes = StoredAddress()
        do {
            try WireFormat.encode(self, into: &bytes, limit: FieldWriter.addressLimitBytes, context: nil)
        } catch {
            throw ClusterError(.invalid, "the actor's path is too long for the cluster. Use shorter names for actors")
        }
        return bytes
    }

    init?(stored: StoredAddress) {
        let decoded = try? stored.withUnsafeBytes { try WireFormat.decode(Self.self, from: $0, context: nil) }
        guard let decoded else { return nil }
        self = decoded
    }
}
