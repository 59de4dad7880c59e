package import ConclaveNet
public import RaftCore
import Synchronization

/// The status of a server in its cluster.
///
/// ```swift
/// let status = node.status
/// if status.role == .leader { print("leads in term \(status.term)") }
/// ```
public struct RaftStatus: Hashable, Sendable {
    /// The id of the server.
    public package(set) var id: NodeID
    /// The current configuration, committed or not.
    package var configuration: Configuration
    /// The server's membership status in the configuration.
    public package(set) var standing = MemberStanding.waiting
    /// The voters in the current configuration.
    public var voters: [NodeID] { configuration.voters }
    /// The learners in the current configuration. They get all data but have no vote.
    public var learners: [NodeID] { configuration.learners }
    /// Whether the server has stopped or failed. It is then a follower without a leader, and its indexes stay.
    public package(set) var hasStopped = false
    /// The server's current role.
    public package(set) var role = RaftRole.follower
    /// The latest term that the server has seen.
    public package(set) var term = Term.zero
    /// The leader, if the server knows one.
    public package(set) var leader: NodeID?
    /// The last entry of the server's log.
    public package(set) var lastIndex = LogIndex.zero
    /// The term of that entry. Of two logs, the one with the higher `(lastTerm, lastIndex)` is newer.
    public package(set) var lastTerm = Term.zero
    /// The last entry that the server knows to be committed. After a restart, it may be lower until there is a leader.
    public package(set) var commitIndex = LogIndex.zero
    /// The last entry that the state machine has applied.
    public package(set) var appliedIndex = LogIndex.zero
    /// Whether the log is damaged or lacks acknowledged entries, and is not repaired yet (rule P34).
    public package(set) var isQuarantined = false
    /// Whether the server has no data and is waiting for a leader or for all founders to report the same (rule P28).
    public package(set) var awaitsFounding = false
    /// Whether a write to the storage has been waiting for longer than two election timeouts.
    public package(set) var isDiskStalled = false
    /// The size of the log on the storage, without snapshots and space that is only reserved.
    public package(set) var logSizeBytes = 0
    /// The memory of the state, as `StateMachine.memoryBytes` reports it, and of the clients' sessions.
    public package(set) var stateBytes = 0
    /// The limit of ``stateBytes``: half of ``RaftNodeOptions/memoryLimitBytes``, or nil without that.
    public package(set) var stateLimitBytes: Int?
    /// The last entry in the server's snapshot. Zero if it has none.
    public package(set) var snapshotIndex = LogIndex.zero
    /// Why the server's last snapshot failed. Nil once a snapshot has succeeded. Until then, the log grows.
    ///
    /// After a full disk, it is also nil once the log has space and no snapshot is due.
    public var snapshotFailure: String? { lastSnapshotFailure?.cause }
    /// On a leader, the other members that have not answered for two election timeouts. Empty on other servers.
    public package(set) var silentPeers: [NodeID] = []
    /// The other members with which all traffic is encrypted. A member whose link is down is not listed.
    public package(set) var encryptedPeers: [NodeID] = []
    /// Nil unless the server knows that it is behind its leader.
    public var catchUp: CatchUpProgress? {
        guard appliedIndex < catchUpGoal else { return nil }
        let size = receivedSnapshotBytes > 0 ? incomingSnapshotBytes : 0
        return CatchUpProgress(
            missingEntries: catchUpGoal - appliedIndex,
            snapshotBytes: size,
            receivedBytes: min(receivedSnapshotBytes, size)
        )
    }
    /// See `RaftCore.catchUpGoal`.
    var catchUpGoal = LogIndex.zero
    var lastSnapshotFailure: SnapshotFailure?
    var incomingSnapshotBytes = 0
    var receivedSnapshotBytes = 0
    package var encryption = LinkEncryption.off
    /// The other members to which this server has no open link.
    package var unlinked: [NodeID] = []

    package init(id: NodeID, configuration: Configuration) {
        self.id = id
        self.configuration = configuration
    }

    mutating func follow(_ core: RaftCore, _ standing: MemberStanding) {
        role = core.role
        term = core.term
        leader = core.leader
        lastIndex = core.lastIndex
        lastTerm = core.lastPosition.term
        commitIndex = core.commitIndex
        configuration = core.configuration
        isQuarantined = core.isQuarantined
        isDiskStalled = core.isDiskStalled
        awaitsFounding = core.awaitsFounding
        catchUpGoal = core.catchUpGoal
        receivedSnapshotBytes = Int(clamping: core.receivedSnapshotBytes ?? 0)
        silentPeers = core.peerStatus.filter { $0.silentTicks >= core.timing.electionTicks.upperBound }.map(\.id)
        self.standing = standing
    }

    fileprivate mutating func stop() {
        hasStopped = true
        role = .follower
        leader = nil
        silentPeers = []
        encryptedPeers = []
        catchUpGoal = .zero
    }
}

/// The last published status. Consensus, the applier and the log writer update it. Any thread may read it.
package final class StatusCache: Sendable {
    private let status: Mutex<RaftStatus>
    private let applied = Atomic<UInt64>(0)
    private let time = Atomic<UInt64>(0)
    private let logSize = Atomic<Int>(0)
    private let snapshot = Atomic<UInt64>(0)
    private let memory = Atomic<Int>(0)
    private let memoryAtSnapshot = Atomic<Int>(0)
    private let snapshotSize = Atomic<Int>(0)
    private let version = Atomic<UInt32>(0)
    private let plausibleTerm = Atomic<UInt64>(0)
    private let clock = Atomic<UInt64>(0)
    private let process = Mutex<(memory: ProcessMemory, warning: String?)?>(nil)

    init(_ status: RaftStatus) { self.status = Mutex(status) }

    /// Consensus fields are as of the last tick or role change. All others are current.
    package var current: RaftStatus {
        var status = status.withLock { $0 }
        status.appliedIndex = appliedIndex
        // Applied entries are always committed.
        status.commitIndex = max(status.commitIndex, status.appliedIndex)
        status.lastIndex = max(status.lastIndex, status.commitIndex)
        status.logSizeBytes = logSize.load(ordering: .relaxed)
        status.stateBytes = stateBytes
        status.snapshotIndex = LogIndex(snapshot.load(ordering: .relaxed))
        return status
    }

    package func listingInConfiguration(of id: NodeID) -> Listing {
        status.withLock { $0.configuration.listing(of: id) }
    }

    var isLeader: Bool { status.withLock { $0.role == .leader } }

    /// Has no effect after `stop`.
    func update(_ change: (inout RaftStatus) -> Void) { status.withLock { if !$0.hasStopped { change(&$0) } } }

    /// Marks the server as stopped, and returns its status before that.
    func stop() -> RaftStatus {
        status.withLock { status in
            defer { status.stop() }
            return status
        }
    }

    /// See `RaftCore.latestPlausibleTerm`. From the last tick or change of role, which is precise enough.
    var latestPlausibleTerm: Term { Term(plausibleTerm.load(ordering: .relaxed)) }

    func setLatestPlausibleTerm(_ term: Term) { plausibleTerm.store(term.rawValue, ordering: .relaxed) }

    /// The server's clock at the last batch of consensus. Relaxed: an older value only makes a deadline pass later.
    var ticks: UInt64 { clock.load(ordering: .relaxed) }

    func setTicks(_ ticks: UInt64) { clock.store(ticks, ordering: .relaxed) }

    /// Only the log writer calls this.
    func setLog(sizeBytes: Int, snapshot index: LogIndex, snapshotBytes: Int) {
        logSize.store(sizeBytes, ordering: .relaxed)
        snapshot.store(index.rawValue, ordering: .relaxed)
        snapshotSize.store(snapshotBytes, ordering: .relaxed)
    }

    /// The size of the log and the snapshot. Relaxed: it is only an estimate of the state's size.
    var storedBytes: Int { logSize.load(ordering: .relaxed) + snapshotSize.load(ordering: .relaxed) }

    /// The `stateBytes` of the state in the server's snapshot. Zero until that snapshot has been restored.
    ///
    /// Acquire and release: a thread that reads this and then `stateBytes` gets no size from before that snapshot.
    var stateBytesAtSnapshot: Int { memoryAtSnapshot.load(ordering: .acquiring) }

    func setStateBytesAtSnapshot(_ bytes: Int) { memoryAtSnapshot.store(bytes, ordering: .releasing) }

    var appliedIndex: LogIndex { LogIndex(applied.load(ordering: .acquiring)) }

    /// The memory of state and sessions, in bytes. Growth is published after each batch.
    package var stateBytes: Int { memory.load(ordering: .acquiring) }

    /// Publishes the applied index and the state's size. The size comes first if it shrank, and last if it grew.
    ///
    /// Acquire and release: a thread that reads the size and then the index gets at least the index for that size, and
    /// so counts no entry twice. A thread that reads the index and then the size sees the memory that the applied
    /// entries freed.
    func setApplied(_ index: LogIndex, sizeBytes: Int) {
        shrinkState(toBytes: sizeBytes)
        applied.store(index.rawValue, ordering: .releasing)
        memory.store(sizeBytes, ordering: .releasing)
    }

    /// Publishes the size if it is smaller than before.
    func shrinkState(toBytes sizeBytes: Int) {
        if sizeBytes < stateBytes { memory.store(sizeBytes, ordering: .releasing) }
    }

    /// The last reading, with its warning if the process is near that memory. Nil in a simulation.
    package var processMemory: (memory: ProcessMemory, warning: String?)? { process.withLock { $0 } }

    func setProcessMemory(_ memory: ProcessMemory, warning: String?) { process.withLock { $0 = (memory, warning) } }

    /// See `SessionTable.versionInUse`. Relaxed: an older value only makes the `VersionGate` stricter.
    var versionInUse: UInt32 { version.load(ordering: .relaxed) }

    func setVersionInUse(_ inUse: UInt32) { version.store(inUse, ordering: .relaxed) }

    /// The log time of the last applied entry, in nanoseconds.
    var logTime: UInt64 { time.load(ordering: .relaxed) }

    func setLogTime(_ nanoseconds: UInt64) { time.store(nanoseconds, ordering: .relaxed) }
}
