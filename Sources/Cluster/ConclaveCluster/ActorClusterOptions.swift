package import ConclaveClusterState
public import ConclaveNet
public import ConclaveRaft
import ConclaveRaftLog
package import ConclaveRemote
public import RaftCore

/// The settings of one server of an `ActorCluster`.
///
/// ```swift
/// let options = ActorClusterOptions(
///     id: NodeID(1),
///     peers: [NodeID(1): "shop-1:7101", NodeID(2): "shop-2:7101", NodeID(3): "shop-3:7101"],
///     secret: Secret(secretBytes),
///     directory: "/var/lib/shop"
/// )
/// let cluster = try await ActorCluster(options, in: system)
/// ```
///
/// An address is a host and a port, such as `shop-1.example.org:7101`. Port 0 selects a free port, which
/// `ActorCluster.address` then reports. Restart a server with the options of its first start.
public struct ActorClusterOptions: Sendable {
    /// The cluster's name, which must match on all servers and in their stored data; "actors" by default.
    ///
    /// A server that runs alone with the default name also starts from storage that was restored under another name.
    public var name = Self.defaultName
    /// This server's id, which no other current member may share.
    public var id: NodeID
    /// The addresses of all founders, including this server. A server that joins has only its own, and one that runs
    /// alone has none.
    public var peers: [NodeID: String]
    /// At least 16 random bytes, the same on all servers. Required unless all addresses are loopback addresses.
    ///
    /// Servers prove to each other that they know it. A shorter one causes a warning in the log.
    public var secret: Secret?
    /// A second secret that this server accepts. To change the secret without an outage, restart one server after the
    /// other with both, and then again with only the new one.
    public var oldSecret: Secret?
    /// Whether this server encrypts its traffic with the others, on both ports; `preferred` by default.
    ///
    /// It needs ``secret`` and OpenSSL 3 or 4. With a secret, each link that stays plain causes a warning.
    /// `ClusterStatus.Member.isEncrypted` shows the effect.
    public var encryption = LinkEncryption.preferred
    /// Where this server keeps its log. Tests may use `RaftStorage.memory()`.
    public var storage: RaftStorage
    /// Whether a majority of the founders may found the cluster without the others. A sole founder needs this.
    ///
    /// Clear it after the first start, at the latest when you add a server. Otherwise a founder that loses its storage
    /// starts a second cluster, with its own singletons and with tokens that begin again. The log warns if it is set
    /// while the cluster has members that are no founders.
    public var isNewCluster = false
    /// A backup from which a sole founder fills its empty storage; nil by default. Also choose a new ``name``.
    ///
    /// It is safe to leave set. Storage that has data is never replaced, and needs no backup file. After a crash during
    /// the restore, the next start repeats it. Servers that join, and clusters with several founders, ignore it.
    ///
    /// A backup is restored once for each name: a file beside it, whose name ends with `.restored`, lists the names. A
    /// server with an address also adds its name there when it starts with data. If the storage is empty and the name
    /// is listed, the start fails, because a second cluster of that name must not arise.
    ///
    /// The start also fails while a server answers at an address that the backup lists, unless ``isRestoreForced``.
    public var restoreFrom: String?
    /// Whether ``restoreFrom`` restores although a server of the backup answers; false by default.
    ///
    /// Both clusters then run the same timers, jobs and singletons. Set it only for a copy that cannot reach your
    /// outside systems.
    public var isRestoreForced = false
    /// Whether this server may get a vote; true by default. Only a server that joins can clear it.
    ///
    /// Clear it on servers that come and go, or are far away: they then never count toward a majority. They still hold
    /// all data, and can own names, singletons and durable actors.
    public var mayVote = true
    /// An open port to use instead of listening at this server's address; nil by default.
    ///
    /// Use it to listen on all interfaces, or to learn the free ports of several founders before any of them starts.
    public var port: RaftPort?
    /// The second port, which carries the actors' messages. The other servers learn it from this one.
    ///
    /// By default it is the first port plus one. On a loopback address or with port 0, the default is a free port.
    public var actorPort: UInt16?
    /// The port at which the other servers reach ``actorPort``, if that is mapped to another number; nil by default.
    ///
    /// Set it in a container whose ports are published under other numbers. The host is that of this server's address.
    public var publishedActorPort: UInt16?
    /// The addresses through which this server connects to the first port of others; empty by default.
    ///
    /// Use it for a proxy, a sidecar or a tunnel that forwards TCP, together with ``actorRoutes``. Without a route,
    /// this server uses the address that the other one announces, and the log warns if ``peers`` has another one.
    public var routes: [NodeID: String] = [:]
    /// Like ``routes``, for the second port. The log warns if a server has a route to only one of its ports.
    public var actorRoutes: [NodeID: String] = [:]
    /// How long this server keeps its names and singletons without a majority: 0.5 to 120 s, and 2 s by default.
    ///
    /// A server that runs alone keeps them without a limit.
    ///
    /// Use the same value on all servers. These times change in proportion to it:
    ///
    /// | what | by default |
    /// |---|---|
    /// | Raft's heartbeat | 100 ms |
    /// | the longest round trip that works | 200 ms, or 133 ms with more than three servers |
    /// | a singleton that cannot start moves | after 1 s |
    /// | a job stops waiting for its cancelled task | after 1 s |
    /// | a failed server's durable actors move | within 2 s |
    /// | a watch ends without a majority, or the log reports a long turn | after 2 s |
    /// | references to a silent server end | after 3 s, also with a shorter lease |
    /// | a failed server's singletons move | within 4 s |
    /// | inbox messages wait for their failed server | up to 4 s, or 30 s after a second crash |
    /// | `register` waits for a silent server's name | up to 6 s |
    /// | a crashed server's jobs can run again | after about 8 s, or 34 s after a second crash |
    /// | a silent server loses its vote | after 10 s |
    /// | the log reports a full inbox, or repeats a warning about turns or jobs | after 30 s |
    /// | an idle durable actor is passivated | after 30 to 60 s |
    public var lease = Duration.seconds(2)
    /// The largest encoded message or reply, from 64 KiB to 256 MiB; 16 MiB by default. Use the same on all servers.
    public var messageLimitBytes: Int {
        get { remote.messageLimitBytes }
        set { remote.messageLimitBytes = newValue }
    }
    /// The memory for this server's replica and log, at least 64 MiB.
    ///
    /// With nil, the default, it is the most that the rule below allows in this server's container, or in its equal
    /// share of the machine. A simulated server has no limit by default.
    ///
    /// Half of it is for durable actors and names. Beyond that, turns that add data fail with `limit`. From seven
    /// eighths of that half on, old request ids make space. Use the same value on all servers: the leader's applies.
    ///
    /// The log warns at three quarters of that half. With nil, it also warns when the process reaches three quarters
    /// of the memory of its machine or container. ``ClusterStatus/sizes`` has the figures.
    ///
    /// The process can exceed this limit. Give its container one and a half times as much, plus 256 MiB, plus what
    /// your own code needs.
    public var memoryLimitBytes: Int?

    /// How long a durable actor keeps a request id beyond its last 64: 1 s to a day, and ten minutes by default.
    ///
    /// A retry is safe if it begins within this time of the first attempt. Each id takes memory on every server. Use
    /// the same value on all servers.
    ///
    /// A retry that is delayed until its id may have expired fails with `outcomeUnknown`. To allow for delays, ids stay
    /// a tenth longer than this time, and at least 7 s longer. So a retry may be delayed by 53 s by default, and by 5 s
    /// with the shortest retention.
    public var requestIDRetention = Duration.seconds(600)

    /// How long a durable actor keeps its last 64 request ids, at least ``requestIDRetention``.
    ///
    /// With nil, the default, they stay until the actor is deleted or the cluster is short of memory. Use the same
    /// value on all servers.
    public var requestIDLifetime: Duration?

    /// Observes this server's turns and jobs, for metrics and traces; nil by default.
    public var durableInstrument: (any DurableInstrument)? {
        get { durable.instrument }
        set { durable.instrument = newValue }
    }

    /// Its `peerTimeout` follows the lease.
    package var remote: RemoteOptions {
        get {
            var options = storedRemote
            options.peerTimeout = min(max(lease, .seconds(2)), .seconds(120)) * 3 / 2
            return options
        }
        set { storedRemote = newValue }
    }
    private var storedRemote = RemoteOptions()
    package var durable = DurableOptions()
    /// See `RaftStorage.restoreTime`.
    package var restoreTime: Microseconds?
    /// See `LocalStatus.leaseTime`. Nil in a simulation, whose machines never sleep.
    var leaseClock: (@Sendable () -> Nanoseconds)?
    /// Nil without sockets.
    var refusals: RefusalLog?
    private var isFounder = true
    private var mayRunAlone = false
    private(set) var harness: HarnessEnvironment?

    /// Settings for a cluster of one server that runs alone: it has the id 1, opens no port, and needs no flag.
    ///
    /// ```swift
    /// var options = ActorClusterOptions(directory: "shop-data")
    /// options.name = "shop"
    /// ```
    ///
    /// If the directory is empty or missing, a new cluster begins in it, and the log warns of that. So that this never
    /// makes a second cluster, the server adds no others, and refuses a directory whose cluster has others. To grow,
    /// restart it with ``init(address:secret:directory:isNewCluster:)`` and `isNewCluster: false`.
    public init(directory: String) {
        self.init(id: NodeID(1), peers: [:], directory: directory)
        mayRunAlone = true
        storage.startsSmall = true
    }

    /// Settings for a founder. The cluster is founded when all `peers` run for the first time.
    ///
    /// - Parameters:
    ///   - id: this server's key in `peers`.
    ///   - peers: the addresses of all founders, including this server.
    ///   - secret: the same on all servers. Without one, only loopback addresses are allowed.
    ///   - directory: where this server keeps its data. No other process may use it.
    public init(id: NodeID, peers: [NodeID: String], secret: Secret? = nil, directory: String) {
        self.id = id
        self.peers = peers
        self.secret = secret
        storage = .directory(directory)
    }

    /// Settings for a cluster that starts as one server, with the id 1.
    ///
    /// ```swift
    /// let options = ActorClusterOptions(
    ///     address: "bank-1:7101",
    ///     secret: secret,
    ///     directory: "bank-data",
    ///     isNewCluster: false
    /// )
    /// let cluster = try await ActorCluster(options, in: system)
    /// ```
    ///
    /// Pass true for ``isNewCluster`` only at the first start, for example from a flag on the command line. With false,
    /// an empty directory is an error. A server that needs no others can use ``init(directory:)`` instead.
    public init(address: String = "127.0.0.1:0", secret: Secret? = nil, directory: String, isNewCluster: Bool) {
        self.init(id: NodeID(1), peers: [NodeID(1): address], secret: secret, directory: directory)
        self.isNewCluster = isNewCluster
    }

    /// Settings for a server that waits until `ActorCluster.add` adds it to a running cluster.
    ///
    /// ```swift
    /// let id = NodeID(4)
    /// let options = ActorClusterOptions(joiningAs: id, address: "shop-4:7101", secret: secret, directory: "data")
    /// ```
    ///
    /// - Parameters:
    ///   - id: an id that no member has.
    ///   - address: where the other servers reach this one.
    ///   - secret: that of the other servers.
    ///   - directory: where this server keeps its data. It is empty at the first start.
    public init(joiningAs id: NodeID, address: String = "127.0.0.1:0", secret: Secret? = nil, directory: String) {
        self.init(id: id, peers: [id: address], secret: secret, directory: directory)
        isFounder = false
    }

    /// Settings for a server that a `ProcessCluster` has started: its id, directory, ports and routes.
    ///
    /// ```swift
    /// guard let server = try HarnessEnvironment.current() else { return print("run this in a ProcessCluster") }
    /// let cluster = try await ActorCluster(ActorClusterOptions(server), in: system)
    /// ```
    ///
    /// The server also reports its role to the harness, on standard error, and takes snapshots often.
    public init(_ harness: HarnessEnvironment) {
        self.init(id: harness.id, peers: harness.peers.mapValues(\.description), directory: harness.directory)
        isNewCluster = harness.isFirstStart
        actorPort = harness.actorPort
        routes = harness.routes.mapValues(\.description)
        actorRoutes = harness.actorRoutes.mapValues(\.description)
        self.harness = harness
    }

    /// Lets errors of this type keep their type on the way between servers, in place of a `RemoteError`.
    ///
    /// ```swift
    /// options.declareError(ShopError.self, as: "shop")
    /// ```
    ///
    /// This applies to replies, exit reasons, agents, and durable and distributed actors. Declare the type on all
    /// servers. An error is still a `RemoteError` if it holds a reference or a reply, if it exceeds 16 KiB, or if the
    /// receiver's build cannot read it.
    ///
    /// - Parameters:
    ///   - type: may be declared once.
    ///   - name: 1 to 255 bytes. It identifies the type in all builds, so keep it when you rename the type.
    public mutating func declareError<Failure: Error & Codable>(_ type: Failure.Type, as name: String) {
        remote.errors.add(type, as: name)
    }

    static let defaultName = "actors"

    var runsAlone: Bool { mayRunAlone && peers.isEmpty }

    /// The founders, if this server would found a cluster from empty storage.
    var unconfirmedFounders: Set<NodeID>? { isNewCluster && isFounder && !runsAlone ? Set(peers.keys) : nil }

    var requestRetention: RequestRetention {
        RequestRetention(retention: requestIDRetention.microseconds, lifetime: requestIDLifetime?.microseconds)
    }

    var times: LeaseTimes { LeaseTimes(lease: Nanoseconds(lease)) }

    /// Like `raftOptions()`, for a real machine. Its memory gives the default limit.
    func raftOptions(on memory: AvailableMemory) throws(ClusterError) -> RaftNodeOptions {
        var raft = try raftOptions()
        guard memoryLimitBytes == nil else { return raft }
        // The start reports a malformed address.
        let addresses = peers.compactMapValues { try? HostAddress($0) }
        let neighbours = addresses.values.count { $0.host == addresses[id]?.host }
        let joinsLocally = !isFounder && addresses[id]?.isLoopback == true
        let servers = joinsLocally ? AvailableMemory.serversAfterJoin : max(1, neighbours)
        raft.memoryLimitBytes = memory.shareInProgram(ofServers: servers)
        raft.internals.hasDefaultMemoryLimit = true
        return raft
    }

    /// Lowers the `CallBudget` if memory is scarce. Otherwise waiting sends alone could get the process killed.
    mutating func fitBudget(to memory: AvailableMemory) {
        let fittingBytes = max(16 << 20, memory.shareInProgram(ofServers: 1) / 8)
        durable.keyLimitBytes = min(durable.keyLimitBytes, fittingBytes)
    }

    /// Checks the options, and returns those for Raft.
    package func raftOptions() throws(ClusterError) -> RaftNodeOptions {
        func require(_ condition: Bool, _ text: @autoclosure () -> String) throws(ClusterError) {
            if !condition { throw ClusterError(.invalid, text()) }
        }
        try require(peers[id] != nil || runsAlone, "\(id) is not among the peers. Add its own address")
        try require(
            !runsAlone || (port == nil && actorPort == nil && publishedActorPort == nil),
            "a server that runs alone opens no port. Use options with an address"
        )
        try require(peers.count <= ClusterState.serverLimit, "a cluster has at most 9 servers, not \(peers.count)")
        try require(mayVote || !isFounder, "a founder votes. Clear mayVote only on a server that joins")
        try require(LeaseTimes.allowedNanoseconds.contains(times.lease), "a lease lasts 0.5 to 120 s, not \(lease)")
        try require(
            ((64 << 10)...RemoteOptions.highestMessageLimitBytes).contains(messageLimitBytes),
            "the limit of a message is 64 KiB to 256 MiB, not \(messageLimitBytes) bytes"
        )
        if let mistake = remote.errors.mistake { throw ClusterError(.invalid, mistake) }
        try require(publishedActorPort != 0, "the published port for actors is 1 to 65,535, not 0")
        try require(memoryLimitBytes ?? .max >= MemoryLimit.minimumBytes, "the memory limit is at least 64 MiB")
        try require(
            (.seconds(1) ... .seconds(86_400)).contains(requestIDRetention),
            "a request id is kept for 1 s to a day, not \(requestIDRetention)"
        )
        if let requestIDLifetime {
            try require(
                requestIDLifetime >= requestIDRetention,
                "requestIDLifetime is at least requestIDRetention, which is \(requestIDRetention)"
            )
        }
        var raft = RaftNodeOptions(joining: name, id: id)
        raft.encryption = encryption
        raft.routes = try checked(routes)
        raft.memoryLimitBytes = memoryLimitBytes
        if isFounder { raft.members = Set(peers.keys).union([id]) }
        raft.isNewCluster = (isNewCluster && isFounder) || runsAlone
        raft.internals.runsAlone = runsAlone
        raft.internals.refusals = refusals
        raft.internals.timeoutOptions = "lease"
        raft.internals.warnsOfStateSize = false
        raft.internals.raisesIndexAfterRestore = false
        raft.internals.serviceError = { ClusterError(.stopped, "Raft has stopped (\($0)). Restart the program") }
        raft.heartbeat = .nanoseconds(times.tick)
        raft.requestTimeout = lease
        raft.internals.consensus.memberLimit = ClusterState.serverLimit
        raft.snapshotPolicy.leastEntries = 100_000
        // The log is also in memory. With the defaults, a cluster with little state would keep 200 MB of it.
        raft.snapshotPolicy.shortLogBytes = runsAlone ? 4 << 20 : 8 << 20
        // Only followers need entries that a snapshot covers.
        raft.logTailEntries = runsAlone ? 0 : 10_000
        raft.logTailBytes = 8 << 20
        if harness != nil { raft.adaptToHarness() }
        // This server's actors have callers on all servers.
        raft.internals.consensus.forwardsWithFullDisk = true
        // Each command of the cluster is repeated until it has a result.
        raft.internals.consensus.callers = .repeating
        return raft
    }

    /// Parses `routes` or `actorRoutes`.
    func checked(_ routes: [NodeID: String]) throws(ClusterError) -> [NodeID: HostAddress] {
        var addresses: [NodeID: HostAddress] = [:]
        for (server, text) in routes.sorted(by: { $0.key < $1.key }) {
            let address = try HostAddress(ofServer: text)
            guard !address.isWildcard, address.port != 0 else {
                throw ClusterError(
                    .invalid,
                    "no server can connect to \(text). Give the route to \(server) a host and a port"
                )
            }
            guard secret != nil || address.isLoopback else {
                throw ClusterError(.invalid, "the route \(text) leads to another machine. Pass a secret")
            }
            addresses[server] = address
        }
        return addresses
    }
}

extension HostAddress {
    init(ofServer text: String) throws(ClusterError) {
        do { try self.init(text) } catch { throw ClusterError(.invalid, "\(error)") }
    }
}

extension ClusterMachine {
    package init(_ options: ActorClusterOptions, clock: AgreedClock = AgreedClock()) {
        let durable = options.durable
        let settings = DurableTable.Settings(
            requests: options.requestRetention,
            inboxLimit: durable.inboxLimit,
            feedLimits: durable.feedLimits
        )
        self.init(settings, clock: clock, hooks: durable.hooks)
    }
}
