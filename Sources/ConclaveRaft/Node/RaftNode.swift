public import Conclave
import ConclaveNet
public import RaftCore
import RaftLog
import Synchronization

/// The settings of a node.
public struct RaftNodeOptions: Sendable {
    /// The name of the cluster. Must be the same on all nodes. Nodes and data with another name are refused.
    public var cluster: String
    /// The id of this node. Never reuse the id of another node of the cluster, except after its removal.
    public var id: NodeID
    /// All founders of the cluster, including this node. Empty if this node joins a cluster and waits to be added.
    ///
    /// The cluster is founded when all founders run and have empty storages. So nodes that have lost their data cannot
    /// found an empty cluster next to the old one.
    public var members: Set<NodeID>
    /// Whether a majority of `members` may found the cluster without the others. False by default. Use this only for
    /// the first start: if a majority later loses its storages, an empty cluster would replace the old one.
    ///
    /// The first start of a single member needs this, because no other node can confirm that the cluster is new.
    public var isNewCluster = false
    /// The longest interval between messages of the leader, from 5 ms to 10 s. Must be the same on all nodes.
    public var heartbeat = Duration.milliseconds(100)
    /// A follower starts an election after one to two times this duration without a message from the leader. A leader
    /// steps down after this time without replies from a majority. From 2 to 100 heartbeats; by default 3. Must be the
    /// same on all nodes.
    ///
    /// It must be longer than the round trip of a message and its reply, and longer than a node may pause. With 250 ms
    /// in each direction, use at least 1 s.
    public var electionTimeout: Duration?
    /// The time limit for one attempt of a request. A client repeats attempts until its own timeout.
    public var requestTimeout = Duration.seconds(5)
    /// The assumed limit of clock drift in percent, from 1 to 50, for leaders that answer queries under a lease without
    /// asking the other nodes. 5 is plenty. Nil, the default, means no leases: a majority confirms each answer.
    ///
    /// Leases are safe only if no clock runs slower than another by more than this, and if no clock stops while others
    /// run, as when a machine is suspended. Otherwise an old leader may return outdated answers. A failed leader is
    /// replaced later, because its lease must expire first.
    ///
    /// Use the same value and the same times on all nodes. Over TCP, nodes with different values refuse each other
    /// (`RaftNodeEvent.timingDiffers`). Stop all nodes before you change the value or the times: a restarted node would
    /// follow its new options while others still rely on the old ones.
    public var leaseReadDriftPercent: Int?
    /// A snapshot is taken when the log has grown by this many bytes, or by `snapshotAfterEntries`.
    public var snapshotAfterBytes = 128 << 20
    /// A snapshot is taken when the log has grown by this many entries, or by `snapshotAfterBytes`.
    public var snapshotAfterEntries = 500_000
    /// The most entries before a snapshot that stay in the log; 0 or more. A follower that needs older entries receives
    /// the whole snapshot.
    public var logTailEntries = LogTail().entries
    /// The most bytes of the entries in `logTailEntries`; 0 or more.
    public var logTailBytes = LogTail().bytes
    /// The memory limit of the node in bytes, at least 64 MiB. Nil, the default, means no limit.
    ///
    /// Half of it is for the state, as reported by `StateMachine.memoryBytes`. When this half is used up, commands that
    /// do not free space fail with `NotDone.Reason.outOfMemory`. The other half is for the log, snapshots and messages.
    /// To keep the log small, snapshots may be taken more often. Use the same limit on all nodes, because the leader's
    /// limit applies.
    public var memoryLimitBytes: Int?

    /// Settings for a founder of a cluster.
    public init(cluster: String, id: NodeID, members: Set<NodeID>) {
        precondition(members.contains(id), "\(id) is not among the members \(members.sorted())")
        self.cluster = cluster
        self.id = id
        self.members = members
    }

    /// Settings for a node that waits until `RaftClient.add` adds it to a cluster.
    public init(joining cluster: String, id: NodeID) {
        self.cluster = cluster
        self.id = id
        members = []
    }

    package var consensus: ConsensusOptions {
        precondition(
            members.isEmpty || members.contains(id),
            "\(id) is not among the members \(members.sorted())"
        )
        precondition((1...50).contains(leaseReadDriftPercent ?? 1), "clocks drift by 1 to 50 percent")
        precondition(requestTimeout > .zero, "a request that may take \(requestTimeout) would never be answered")
        precondition(snapshotAfterBytes >= 1 && snapshotAfterEntries >= 1, "a snapshot after nothing would never end")
        precondition(logTailEntries >= 0 && logTailBytes >= 0, "the tail of a log cannot be negative")
        var consensus = ConsensusOptions()
        consensus.memoryLimit = memoryLimitBytes.map { MemoryLimit(totalBytes: $0) }
        consensus.timing.leaseDriftPercent = leaseReadDriftPercent
        consensus.setTimes(
            heartbeat: heartbeat,
            electionTimeout: electionTimeout ?? ConsensusOptions.defaultElectionTimeout(heartbeat: heartbeat)
        )
        consensus.requestTimeout = requestTimeout
        consensus.snapshotPolicy.logBytes = snapshotAfterBytes
        consensus.snapshotPolicy.entries = snapshotAfterEntries
        consensus.logTail = LogTail(entries: logTailEntries, bytes: logTailBytes)
        return consensus
    }
}

/// An event of a node.
public enum RaftNodeEvent: Hashable, Sendable {
    /// The node has this role in `term`.
    case roleChanged(RaftRole, term: Term)
    /// The node follows this leader in `term`. Nil if it knows none.
    case leaderChanged(NodeID?, term: Term)
    /// The leader found that the node's storage has silently lost acknowledged entries. The other nodes repair it.
    case entriesLost
    /// The other nodes have repaired the node's damaged log or its lost entries (`RaftStatus.isQuarantined`).
    case repaired
    /// The file of the node's snapshot was damaged or unreadable when another node needed it. The node takes a new one
    /// from its intact state. If this fails, the event is repeated with the next attempt, at least 5 s later.
    case snapshotDamaged(reason: String)
    /// The node's standing in the cluster has changed. Also published at the start.
    case standingChanged(MemberStanding)
    /// `member` refuses this node, because the id belonged to another storage. If that storage is lost, remove the node
    /// and add it again.
    case refused(by: NodeID)
    /// This node and `from` refuse each other: one of them uses leases, and their `leaseReadDriftPercent`, `heartbeat`
    /// or `electionTimeout` differ.
    case timingDiffers(from: NodeID)
    /// One of the two nodes has an `electionTimeout` shorter than two heartbeats of the other, so it often mistakes a
    /// healthy leader for a failed one. Use the same times on both.
    case timingConflicts(with: NodeID)
}

/// Why a node did not start. Its actors are stopped. Its storage is unchanged or newly initialized.
public struct RaftNodeError: Error, Sendable, CustomStringConvertible {
    /// What prevented the start.
    public enum Reason: Hashable, Sendable {
        /// The storage is in use, belongs to another node, fails, or is damaged so that other nodes cannot repair it.
        case storage
        /// The state machine threw an error while it read its snapshot.
        case machine
        /// The operating system provides no sockets.
        case sockets
        /// The actor system already has a node or is shutting down.
        case system
    }

    /// What prevented the start.
    public let reason: Reason
    /// The original error. For `machine`, the error of the state machine.
    public let cause: any Error
    /// What is wrong and what to do, for people.
    public var description: String { "\(cause)" }

    init(_ reason: Reason, _ cause: any Error) {
        self.reason = reason
        self.cause = cause
    }

    init(starting cause: any Error) {
        let reason: Reason =
            switch cause {
            case is LogError, is RestoreError, is WireError, is DiskError, is UnconfirmedFounder: .storage
            case is SpawnError: .system
            case is SocketError: .sockets
            default: .machine
            }
        self.init(reason, cause)
    }
}

/// A running node: a replica of `Machine` with one vote.
///
/// Its actors are a supervision tree below the root of an actor system, which can have one node. The node ends when the
/// system is shut down. If one of its actors fails, for example because of a disk error, the whole node stops. Then
/// start it again from its storage.
public struct RaftNode<Machine: StateMachine>: Sendable {
    let server: RaftServer<Machine>
    /// Problems that were found in the log at the start, for people: an incomplete last batch after a crash, or damaged
    /// entries. Empty for an intact log.
    public let recoveryNotes: [String]
    /// The node's events. Its sequences end when the node stops. `ActorSystem.onLog` also has those of the start.
    public let events: Topic<RaftNodeEvent>
    private let end: Task<ExitReason, Never>

    /// Starts a node. Initializes an empty storage, or resumes from an existing one. Blocks while it reads the whole
    /// log.
    ///
    /// - Parameters:
    /// - options: the settings of this node.
    /// - machine: a state machine that has not applied any command.
    /// - storage: must not be used by another node.
    /// - transport: the connection to the other nodes. Must be of the same kind on all nodes.
    /// - system: must not have another node.
    /// - Throws: `RaftNodeError`.
    public init(
        _ options: RaftNodeOptions,
        machine: Machine,
        storage: RaftStorage,
        transport: RaftTransport,
        in system: ActorSystem
    ) throws(RaftNodeError) {
        let consensus = options.consensus
        let cluster = ClusterID(stableHash(options.cluster))
        let (log, recovered) = try storage.open(options.id, of: cluster)
        recoveryNotes = recovered.notes
        let watcher = try transport.socketEvents(in: system)
        let (publisher, failure) = (NodePublisher(options.id, in: system), NodeFailure())
        for note in recoveryNotes { publisher.log(.warning, note) }
        let way = transport.open(
            Handshake(
                cluster: cluster.number,
                node: options.id,
                incarnation: recovered.identity.incarnation,
                timing: consensus.leaseTiming
            ),
            patience: consensus.linkPatience,
            watcher: watcher,
            publisher
        )
        var configuration = RaftServerConfiguration(
            id: options.id,
            founders: transport.founders(options.members),
            seed: UInt64.random(in: .min ... .max),
            process: UInt64.random(in: .min ... .max)
        )
        configuration.options = consensus
        configuration.isNewCluster = options.isNewCluster
        configuration.own = transport.record(of: options.id, incarnation: recovered.identity.incarnation)
        configuration.onEvent = { publisher.note($0) }
        configuration.onStanding = { publisher.publish(.standingChanged($0)) }
        do {
            try configuration.checkFounding(recovered)
            server = try RaftServer(
                configuration,
                machine: machine,
                log: log,
                recovered: recovered,
                transport: way,
                in: system,
                onFailure: { reason in
                    failure.note(reason)
                    publisher.log(.error, "the node has stopped and must be restarted: \(reason)")
                }
            )
        } catch {
            throw RaftNodeError(starting: error)
        }
        events = publisher.events
        let server = server
        end = Task {
            let reason = await server.terminated()
            publisher.events.finish()
            // The node stopped before this task could watch it, because of a failure or a shutdown.
            if let failure = failure.reason { return failure }
            if case .noProcess = reason { return .shutdown }
            return reason
        }
    }

    /// The current status, without a message to the node's actors.
    public var status: RaftStatus { server.status.current }

    /// Waits until the node has stopped.
    /// - Returns: `normal` or `shutdown` after a shutdown of the system; `failed` with a reason if the node must be
    ///   started again.
    /// - Throws: `CancellationError` as soon as the calling task is cancelled. The node is not affected.
    public func terminated() async throws(CancellationError) -> ExitReason {
        for await _ in events.events(limit: 1) {}
        if Task.isCancelled { throw CancellationError() }
        return await end.value
    }
}

private final class NodeFailure: Sendable {
    private let first = Mutex<ExitReason?>(nil)

    var reason: ExitReason? { first.withLock { $0 } }

    func note(_ reason: ExitReason) { first.withLock { if $0 == nil { $0 = reason } } }
}

extension RaftNodeEvent {
    init?(_ event: RaftEvent) {
        switch event {
        case .roleChanged(let role, let term): self = .roleChanged(role, term: term)
        case .leaderChanged(let leader, let term): self = .leaderChanged(leader, term: term)
        case .lossFound: self = .entriesLost
        case .quarantineOver: self = .repaired
        case .snapshotDamaged(_, let reason): self = .snapshotDamaged(reason: reason)
        case .configurationChanged, .transferAborted, .diskStalled, .foundersAwaited: return nil
        }
    }
}

extension RaftTransport {
    /// Nil without sockets.
    fileprivate func socketEvents(in system: ActorSystem) throws(RaftNodeError) -> (any SocketEvents)? {
        guard case .tcp = kind else { return nil }
        do { return try system.socketEvents(.urgent) } catch { throw RaftNodeError(.sockets, error) }
    }

    /// - Parameter watcher: required for TCP.
    fileprivate func open(
        _ handshake: Handshake,
        patience: Duration,
        watcher: (any SocketEvents)?,
        _ publisher: NodePublisher
    ) -> any Transport {
        switch kind {
        case .network(let network):
            return network.transport(of: handshake, onRefusal: { publisher.publish(.refused(by: $0)) })
        case .tcp(let port, _):
            guard let watcher else { preconditionFailure("TCP without a watcher") }
            // There are no peers yet: consensus adds them when it starts.
            var configuration = TCPTransport.Configuration(handshake: handshake, peers: [:])
            configuration.acceptsStrangers = true
            configuration.patience = patience
            configuration.onEvent = { publisher.note($0) }
            return TCPTransport(listeningOn: port.socket, configuration, events: watcher)
        }
    }

    /// The configuration that the cluster starts with, with the known addresses.
    fileprivate func founders(_ members: Set<NodeID>) -> Configuration {
        guard !members.isEmpty else { return .unknown }
        guard case .tcp(_, let peers) = kind else { return Configuration(voters: members.sorted()) }
        let records = members.sorted().compactMap { id in
            peers[id].map { MemberRecord(id, peerAddress: "\(SocketAddress.loopback(port: $0))") }
        }
        return Configuration(voters: members.sorted(), records: records)
    }

    /// This node's own record, without an address if nodes are found by id.
    fileprivate func record(of id: NodeID, incarnation: UInt64) -> MemberRecord {
        guard case .tcp(let port, _) = kind else { return MemberRecord(id, incarnation: incarnation) }
        return MemberRecord(
            id,
            peerAddress: "\(SocketAddress.loopback(port: port.number))",
            incarnation: incarnation
        )
    }
}

/// FNV-1a over the UTF-8 bytes in 128 bits. Equal in every process and every build.
private func stableHash(_ text: String) -> UInt128 {
    let prime = UInt128(1) << 88 + 0x13B
    var hash = UInt128(0x6C62_272E_07BB_0142) << 64 | UInt128(0x62B8_2175_6295_C58D)
    for byte in text.utf8 { hash = (hash ^ UInt128(byte)) &* prime }
    return hash
}
