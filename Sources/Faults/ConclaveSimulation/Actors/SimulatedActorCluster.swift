public import ConclaveActorSimulation
public import ConclaveCluster
internal import Conclave
internal import ConclaveNet
internal import ConclaveRaft
public import RaftCore
internal import Synchronization

/// A real `ActorCluster` that runs your program, with each server on a simulated machine and disk.
///
/// ```swift
/// let simulation = Simulation(seed: 7)
/// let shop = try SimulatedActorCluster(simulation, servers: 3) { cluster in
///     try cluster.singleton("billing") { token in Billing(token: token) }
/// }
/// try simulation.advance(by: .seconds(3))
/// shop.partition([NodeID(1)])
/// ```
///
/// Faults affect both Raft's links and the actors' links. Raft's invariants are checked after every step.
public final class SimulatedActorCluster<Program: Sendable>: Sendable {
    private let world: ActorWorld<Program>
    private let states = CommittedStates()
    private let hosts = Mutex<[ActorHost<Program>]>([])
    private let crashHandler = Mutex<(@Sendable (NodeID) -> Void)?>(nil)
    /// The servers that operators have asked to remove themselves.
    let selfRemovals = Mutex<Set<NodeID>>([])

    /// Creates a cluster and starts its servers.
    ///
    /// ```swift
    /// let servers = try SimulatedActorCluster(simulation, servers: 3) { try Bank($0) }
    /// servers.injectFaults(for: .seconds(20))
    /// ```
    ///
    /// - Parameters:
    ///   - simulation: the simulation to run in.
    ///   - count: the number of founders, 1 to 9. Their ids begin at 1.
    ///   - options: changes the options of all servers. Only `lease`, the times of request ids, `durableInstrument`,
    ///     the declared errors and the limits count.
    ///   - setUp: your program. Runs as a task on a server's machine at each start, and is cancelled by a crash. Any
    ///     other error fails the simulation. `program(on:)` returns its result.
    /// - Throws: `ClusterError` for invalid options; any error from starting a server.
    public init(
        _ simulation: Simulation,
        servers count: Int,
        options: (inout ActorClusterOptions) -> Void = { _ in },
        setUp: @escaping @Sendable (ActorCluster) async throws -> Program
    ) throws {
        precondition((1...9).contains(count), "a cluster has 1 to 9 servers, not \(count)")
        var common = ActorClusterOptions(directory: "", isNewCluster: false)
        options(&common)
        world = try ActorWorld(simulation, common, setUp) { [states] in
            states.recordChange()
        }
        let ids = world.site.withRecord { $0.found(servers: count) }
        let records = ids.map { MemberRecord($0, peerAddress: simulatedAddress(of: $0)) }
        for id in ids { try start(id, founders: Configuration(voters: ids, records: records)) }
    }

    /// All servers that were ever started, including those that are down or removed.
    public var servers: [NodeID] { hosts.withLock { $0.map { $0.id } } }

    /// The server's cluster since its last start; nil while it is down.
    ///
    /// ```swift
    /// guard let cluster = servers.cluster(on: NodeID(1)) else { return false }
    /// ```
    public func cluster(on server: NodeID) -> ActorCluster? { actorHost(server).cluster }

    /// What `setUp` returned at the server's last start; nil while it is down or `setUp` runs.
    ///
    /// ```swift
    /// try simulation.run {
    ///     _ = try await servers.program(on: NodeID(1))?.ask("17") { .place(cents: 500, $0) }
    /// }
    /// ```
    public func program(on server: NodeID) -> Program? { actorHost(server).program }

    /// The committed state of a durable actor, for the conditions of `Simulation.always` and `sometimes`.
    ///
    /// It reads the replica that is furthest ahead, without a message. So the calls of one condition see the same
    /// moment, and a later call never sees an earlier one. A key without state gives the value of `init()`.
    ///
    /// Each call decodes the state again, unless its type is `Sendable`.
    ///
    /// - Returns: nil if no running server has caught up with an earlier call, as after a power cut of all.
    /// - Throws: `ClusterError`, with `invalid` for an invalid key, or `incompatible` for an unreadable state.
    public func state<Actor: DurableBehavior>(of type: Actor.Type, key: String) throws -> Actor? {
        try states.state(of: type, key: key, isSendable: false) { replicas }
    }

    /// The committed state of a durable actor whose type is `Sendable`. An unchanged state costs only a lookup.
    ///
    /// Calls share the decoded value, as those of `ActorCluster.state` do, unless it has a stored instance of a class.
    ///
    /// - Returns: nil if no running server has caught up with an earlier call, as after a power cut of all.
    /// - Throws: `ClusterError`, with `invalid` for an invalid key, or `incompatible` for an unreadable state.
    public func state<Actor: DurableBehavior & Sendable>(of type: Actor.Type, key: String) throws -> Actor? {
        try states.state(of: type, key: key, isSendable: true) { replicas }
    }

    private var replicas: [CommittedStates.Replica] {
        hosts.withLock { $0 }.compactMap { host in
            host.server?.running?.simulatedReplica.map { (cluster: host.cluster, index: $0.index) }
        }
    }

    /// The machine of a server, to pause it, slow its disk or change its clock. To crash it, use `kill` or `cutPower`.
    ///
    /// ```swift
    /// servers.machine(of: NodeID(2)).pause(for: .seconds(5))
    /// ```
    public func machine(of server: NodeID) -> SimulatedMachine { actorHost(server).machine }

    /// Starts a new server with the next id and an empty disk. It waits until `ActorCluster.add` adds it.
    ///
    /// - Parameter mayVote: the server's value of `ActorClusterOptions.mayVote`.
    /// - Throws: any error from starting the server.
    public func startJoiningServer(mayVote: Bool = true) throws -> ActorCluster {
        let id = site.withRecord { $0.nextID() }
        try start(id, founders: .unknown, mayVote: mayVote)
        site.withRecord { $0.places.append(id) }
        guard let cluster = cluster(on: id) else { preconditionFailure("\(id) has not started") }
        return cluster
    }

    private func start(_ id: NodeID, founders: Configuration, mayVote: Bool = true) throws {
        let host = try ActorHost(
            id,
            founders: founders,
            mayVote: mayVote,
            in: world,
            onCrash: { [weak self] in self?.crashHandler.withLock { $0 }?(id) },
            onRefusal: { [weak self] in self?.refusesToStart(id, $0) }
        )
        hosts.withLock { $0.append(host) }
    }

    func actorHost(_ id: NodeID) -> ActorHost<Program> {
        guard let host = hosts.withLock({ $0.first { $0.id == id } }) else {
            preconditionFailure("\(id) is not a server of this cluster")
        }
        return host
    }

    /// Injects random faults from now on, and returns at once. All have healed after `duration`, at most a day.
    ///
    /// Servers crash, lose power, pause and stop gracefully. Disks are slow, hung or full, and a minority of the logs
    /// is damaged. Clocks drift. Links are cut, thin or lossy. Most faults hit the leader or a server with a singleton,
    /// and many outlast its lease. A repair of the network also repairs the links that you have cut.
    ///
    /// Up to 4.5 leases (9 s by default) pass between two faults or repairs. If `duration` is under eight leases, these
    /// gaps shrink in proportion.
    ///
    /// In `Simulation.explore`, the seed also aims *surprises* at durable actors, jobs and watches during this time: a
    /// turn or an attempt runs again or late, an answer is lost, an attempt times out after its effect, a watch skips
    /// states. `explore` removes the faults and surprises that a failure does not need, and reports the others.
    /// The faults of your program's own connections are surprises too, and also happen outside of `explore`.
    /// If `surprises` is false, only servers, disks, clocks and links fail.
    public func injectFaults(for duration: Duration, surprises: Bool = true) {
        let duration = duration.asFaultLength
        let weights = FaultKind.survivable.merging([.stop: 3], uniquingKeysWith: +)
        let driver = startFaults(weights, for: duration, lease: world.options.lease)
        guard surprises else { return }
        world.surprises?.begin(with: driver, for: duration)
        startConnectionFaults(with: driver, for: duration)
    }

    // MARK: Processes

    /// Kills a server's process if it is running, keeping all its disk writes.
    ///
    /// ```swift
    /// servers.kill(NodeID(2))
    /// try simulation.advance(by: .seconds(10))
    /// try servers.restart(NodeID(2))
    /// ```
    public func kill(_ server: NodeID) {
        keepDown(server)
        actorHost(server).server?.kill()
    }

    /// Cuts a server's power if it is running, which may lose any unsynced write.
    ///
    /// ```swift
    /// for server in servers.servers { servers.cutPower(server) }
    /// ```
    public func cutPower(_ server: NodeID) {
        keepDown(server)
        actorHost(server).server?.cutPower()
    }

    /// Stops a running server gracefully, and then ends its process. Call this in the body of `Simulation.run`.
    ///
    /// ```swift
    /// try simulation.run { await servers.stop(NodeID(2)) }
    /// ```
    public func stop(_ server: NodeID) async {
        guard let cluster = cluster(on: server) else { return }
        site.simulation.world.tellGracefulStop(of: machine(of: server), hasEnded: false)
        await cluster.stop()
        guard self.cluster(on: server) === cluster else { return }
        site.simulation.world.tellGracefulStop(of: machine(of: server), hasEnded: true)
        kill(server)
    }

    /// Restarts a server from its disk, unless it is already running.
    ///
    /// - Throws: any error from starting the server.
    public func restart(_ server: NodeID) throws { try actorHost(server).server?.restart() }

    /// Runs nothing on a server for this much virtual time, if it is running.
    ///
    /// ```swift
    /// servers.pause(NodeID(2), for: .seconds(5))
    /// ```
    public func pause(_ server: NodeID, for duration: Duration) {
        if machine(of: server).isUp { machine(of: server).pause(for: duration) }
    }

    // MARK: The network

    /// Sets the faults that apply to subsequent frames. A lost or reordered frame ends the actors' connection.
    public func setNetworkFaults(_ faults: NetworkFaults) {
        for network in world.networks { network.setFaults(faults) }
    }

    /// Discards all traffic from one server to another until ``heal()``.
    ///
    /// ```swift
    /// servers.cut(from: NodeID(1), to: NodeID(2))  // the other direction still works
    /// ```
    public func cut(from: NodeID, to: NodeID) {
        site.simulation.world.recordFault("nothing from server-\(from.rawValue) reaches server-\(to.rawValue)")
        for network in world.networks { network.cut(from: from, to: to) }
    }

    /// Discards all traffic between these servers and all others until ``heal()``.
    ///
    /// ```swift
    /// servers.partition([NodeID(1)])
    /// try simulation.advance(by: .seconds(10))
    /// servers.heal()
    /// ```
    public func partition(_ side: Set<NodeID>) {
        let names = side.sorted().map { "server-\($0.rawValue)" }.joined(separator: ", ")
        site.simulation.world.recordFault("a partition cuts off \(names)")
        for inside in side.sorted() {
            for outside in servers where !side.contains(outside) {
                for network in world.networks { network.cut(from: inside, to: outside) }
                for network in world.networks { network.cut(from: outside, to: inside) }
            }
        }
    }

    /// Closes the connections between two servers. Both notice, and connect again.
    public func disconnect(_ one: NodeID, _ other: NodeID) {
        for network in world.networks { network.disconnect(one, other) }
    }

    /// Limits the bandwidth from one server to another until ``heal()``. Raft and the actors each get this much.
    ///
    /// - Precondition: `bitsPerSecond` is at least 1,000.
    public func limitBandwidth(from: NodeID, to: NodeID, bitsPerSecond: Int) {
        precondition(bitsPerSecond >= 1000, "a link carries at least 1,000 bits per second, not \(bitsPerSecond)")
        for network in world.networks { network.limitBandwidth(from: from, to: to, bitsPerSecond: bitsPerSecond) }
    }

    /// Repairs all links.
    public func heal() {
        site.simulation.world.recordFault("the network heals")
        for network in world.networks { network.healLinks() }
    }
}

extension SimulatedActorCluster: OperatedCluster {
    var site: ClusterSite { world.site }
    var networks: [SimulatedNetwork] { world.networks }
    var commitCount: Int { hosts.withLock { $0 }.map(\.commitCount).max() ?? 0 }

    var choosesVoters: Bool { true }
    var ids: [NodeID] { servers }

    var leaseHolders: [NodeID] {
        members.filter { server in cluster(on: server)?.status.singletons.contains { $0.server == server } == true }
    }

    func host(_ id: NodeID) -> SimulatedServer<ClusterMachine>? { actorHost(id).server }

    func start(newcomer id: NodeID) throws { try start(id, founders: .unknown) }

    func operate(_ fault: Fault) { passToOperators(fault) }

    func operatorsAllowLoss(of id: NodeID) -> Bool {
        !isChangingMembers && site.withRecord { $0.unawareOfLoss.isEmpty } && hasStableVoters
    }

    func beginGracefulStop(of server: NodeID) -> Bool {
        guard let cluster = cluster(on: server) else { return false }
        Task(executorPreference: machine(of: server).system.taskExecutor) { await cluster.stop() }
        return true
    }
}

extension SimulatedActorCluster {
    /// The servers in the order of their places, and then those that are about to replace one.
    package var members: [NodeID] { currentServers }

    package var hasStableMembers: Bool { !isChangingMembers }

    /// Whether a change of the members is safe, because no server has a damaged log.
    package var isWhole: Bool { site.withRecord { $0.losses.isEmpty } || hasAcknowledgedData }

    /// The member that a fault in this place would hit now.
    package func member(in place: NodeID) -> NodeID? { id(place) }

    /// Applies a fault, and returns what happened or why it is skipped. Operators work only during `run`.
    package func applyFault(_ fault: Fault) -> (outcome: FaultOutcome, text: String?) { attempt(fault) }

    package var story: RunStory { world.site.story }

    /// Restarts a member that is down, as soon as its disk allows it.
    package func relaunch(_ server: NodeID) { launch(server) }

    /// Sets whether a server runs alone from its next start on. `Simulation.skip` may delay such a server's timers.
    package func setRunsAlone(_ server: NodeID, _ runsAlone: Bool) { actorHost(server).runsAlone = runsAlone }

    /// Calls `handler` before each crash of a server, whatever its cause.
    package func onCrash(_ handler: @escaping @Sendable (NodeID) -> Void) { crashHandler.withLock { $0 = handler } }

    /// While a server's disk is full, its files can be neither created nor extended.
    package func setDisk(of server: NodeID, isFull: Bool) { actorHost(server).server?.diskFaults.isFull = isFull }

    /// Sets how far a server's time of day is ahead, or behind if `seconds` is negative. The shift survives restarts,
    /// and may be set before the server's first start.
    package func setClockShift(of server: NodeID, seconds: Int) { world.clocks.set(server, seconds: seconds) }

    /// Lets each running server hash its replica. The simulation fails if two hashes of the same entry differ, or if a
    /// table has a wrong count.
    package func compareReplicas() {
        for id in servers {
            if let broken = cluster(on: id)?.brokenTableInvariant { site.simulation.fail("table: \(broken)") }
            let completion = StateHashCompletion { [weak watch = world.site.watch] state in
                guard let state, let hash = state.hash else { return }
                watch?.has(stateHash: hash, after: Int(state.last.index.rawValue), of: id)
            }
            server(id)?.hashState(completion)
        }
    }

    /// Follows a plan under load.
    package func run(_ plan: FaultPlan, _ load: some RunLoad, _ options: RaftRunOptions) throws -> RaftRunReport {
        try ClusterRun(cluster: self, load: load, options: options).run(plan)
    }
}
