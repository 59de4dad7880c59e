public import Conclave
internal import ConclaveActorSimulation
internal import ConclaveNet
public import ConclaveRaft
internal import ConclaveRaftLog
public import RaftCore

/// A cluster of real nodes that run your state machine, each on a simulated machine and disk.
///
/// ```swift
/// let simulation = Simulation(seed: 7)
/// let cluster = try SimulatedCluster(simulation, nodes: 3) { _ in Tally() }
/// let sum = try simulation.run { try await cluster.submit([5], to: cluster.nodes[0]) }
/// ```
///
/// Each machine runs a `RaftNode` and a `RaftClient`. As in production, the client repeats requests that get no answer,
/// and a node applies further commands for up to 0.3 s before it writes a snapshot.
///
/// Raft's invariants are checked after every step, as in `conclave sim`. A violation fails the simulation. If your
/// state machine is a `CodableStateMachine` or has a `contentHash`, replicas and snapshots are compared after the same
/// entries, even across restarts. So are the responses of any state machine. This finds an `apply` that uses random
/// numbers, for example. Check everything else with `Simulation.fail` or `LinearizabilityChecker`.
public final class SimulatedCluster<Machine: StateMachine>: Sendable {
    /// All nodes, each of which is a voter.
    public let nodes: [NodeID]
    let site: ClusterSite
    private let usesLeaseReads: Bool
    private let aimedFaults: AimedFaults<Machine>
    private let servers: [NodeID: SimulatedServer<Replica>]
    /// Nil if the cluster is scripted.
    private let programs: SimulatedNodes<Machine>?
    /// The time for all attempts of a request.
    private let timeout: Duration
    typealias Replica = Machine

    /// Creates a cluster and starts its nodes.
    ///
    /// ```swift
    /// let cluster = try SimulatedCluster(simulation, nodes: 3) { options in
    ///     options.snapshotAfterEntries = 5
    ///     options.logTailEntries = 0
    /// } machine: { _ in
    ///     machine
    /// }
    /// ```
    ///
    /// Its machines can also run your own actors, such as the work of the leader:
    ///
    /// ```swift
    /// let cluster = try SimulatedCluster(simulation, nodes: 3) { _ in
    ///     Letters()
    /// } setUp: { node, system in
    ///     let client = try RaftClient([node], in: system)
    ///     try system.spawn("mailer") {
    ///         Mailer(node: node, client: client) { letter in recipient.texts.withLock { _ = $0.insert(letter.text) } }
    ///     }
    /// }
    /// ```
    ///
    /// - Parameters:
    ///   - simulation: the simulation to run in.
    ///   - count: the number of nodes, 1 to 9.
    ///   - options: changes the options of all nodes. Unlike a real node, they start with a request timeout of 2 s, and
    ///     with frequent snapshots and a short tail of the log, which the seed chooses. `cluster`, `id`, `members` and
    ///     `isNewCluster` must stay as they are.
    ///   - machine: creates an empty state machine each time a node starts.
    ///   - setUp: spawns your actors in the node's system, each time a node has started. A crash ends them.
    /// - Throws: any error from starting a node, or from `setUp`.
    public convenience init(
        _ simulation: Simulation,
        nodes count: Int,
        options: (inout RaftNodeOptions) -> Void = { _ in },
        machine: @escaping @Sendable (NodeID) -> Machine,
        setUp: @escaping @Sendable (RaftNode<Machine>, ActorSystem) throws -> Void = { _, _ in }
    ) throws {
        var node = RaftNodeOptions.simulated
        node.scaleSnapshots(seed: simulation.seed, entries: 100, growingFrom: 5, entryBytes: 32)
        options(&node)
        let consensus = node.consensus
        try self.init(
            simulation,
            nodes: count,
            machine: machine,
            setUp: setUp,
            configureServer: { $0.options = consensus }
        )
    }

    package convenience init(
        _ simulation: Simulation,
        nodes count: Int,
        machine: @escaping @Sendable (NodeID) -> Machine,
        configure: @escaping @Sendable (inout ConsensusOptions) -> Void
    ) throws {
        try self.init(
            simulation,
            nodes: count,
            machine: machine,
            setUp: { _, _ in },
            configureServer: { configure(&$0.options) }
        )
    }

    /// - Parameters:
    ///   - spares: servers that follow `nodes` in their ids, and wait to be added.
    ///   - setUp: nil starts no clients.
    init(
        _ simulation: Simulation,
        nodes count: Int,
        spares: Int = 0,
        isScripted: Bool = false,
        wrapTransport: @escaping @Sendable (NodeID, any Transport) -> any Transport = { $1 },
        machine: @escaping @Sendable (NodeID) -> Machine,
        setUp: SimulatedNodes<Machine>.SetUp? = nil,
        configureServer: @escaping @Sendable (inout RaftServerConfiguration) -> Void
    ) throws {
        precondition((1...9).contains(count), "a cluster has 1 to 9 nodes, not \(count)")
        let ids = (1...count + spares).map { NodeID(UInt64($0)) }
        nodes = Array(ids.prefix(count))
        let founders = Configuration(voters: nodes)
        var sample = RaftServerConfiguration(id: ids[0], cluster: SimulatedServer<Replica>.cluster, founders: founders)
        configureServer(&sample)
        usesLeaseReads = sample.options.timing.leaseDriftPercent != nil
        site = ClusterSite(
            simulation,
            linkTimeout: sample.options.linkTimeout,
            isScripted: isScripted,
            wrapTransport: wrapTransport
        )
        site.withRecord { _ = $0.found(servers: count) }
        timeout = .seconds(10) + sample.options.requestTimeout
        let comparison = ReplicaComparison<Machine>(simulation)
        let aimedFaults = AimedFaults<Machine>(simulation)
        self.aimedFaults = aimedFaults
        let programs = setUp.map { SimulatedNodes(setUp: $0) }
        self.programs = programs
        var servers: [NodeID: SimulatedServer<Replica>] = [:]
        for id in ids {
            servers[id] = try SimulatedServer(
                id,
                incarnation: id.rawValue,
                founders: nodes.contains(id) ? founders : .unknown,
                at: site,
                on: "node-\(id.rawValue)",
                configure: { [world = simulation.world] configuration in
                    configureServer(&configuration)
                    configuration.hooks?.onState = comparison.observer(of: id, hasLateSnapshots: !isScripted)
                    guard !isScripted else { return }
                    configuration.own = MemberRecord(id)
                    configuration.hooks?.onSubmit = { command in
                        world.tellCall("submits", command, to: "node-\(id.rawValue)")
                        aimedFaults.commandIsSubmitted()
                    }
                    configuration.hooks?.onResponse = { response, index, isAwaited in
                        comparison.answered(response, to: index, on: id)
                        return !(isAwaited && aimedFaults.losesResponse(on: id))
                    }
                },
                makeMachine: {
                    let empty = machine(id)
                    comparison.started(empty, on: id)
                    return empty
                },
                onStart: { try programs?.started($0, id, in: $1) },
                onEnd: { programs?.ended(id) }
            )
        }
        self.servers = servers
    }

    func member(_ id: NodeID) -> SimulatedServer<Replica> {
        guard let server = servers[id] else { preconditionFailure("\(id) is not a node of this cluster") }
        return server
    }
}

// MARK: - Commands and queries

extension SimulatedCluster {
    /// The node's status; nil if it is down.
    ///
    /// ```swift
    /// let leader = try #require(cluster.status(of: cluster.nodes[0])?.leader)
    /// cluster.isolate(leader)
    /// ```
    public func status(of node: NodeID) -> RaftStatus? { member(node).running?.status.current }

    /// The node since its last start, to read it locally or to watch a query; nil if it is down.
    ///
    /// ```swift
    /// let answer = try simulation.run { try await cluster.node(NodeID(2))?.readLocally("printer") }
    /// ```
    public func node(_ id: NodeID) -> RaftNode<Machine>? { member(id).isUp ? programs?[id]?.node : nil }

    /// Runs your program beside each node, now and after each restart, and lets the test reach it.
    ///
    /// ```swift
    /// let clients = try cluster.startProgram { node, system in try RaftClient([node], in: system) }
    /// let grant = try simulation.run { try await clients.program(on: NodeID(1))?.query("printer") }
    /// ```
    ///
    /// - Parameter setUp: spawns your actors in the node's system, and returns what the test needs, such as a
    ///   reference. A crash ends the actors.
    /// - Throws: any error from `setUp`.
    public func startProgram<Program: Sendable>(
        _ setUp: @escaping @Sendable (RaftNode<Machine>, ActorSystem) throws -> Program
    ) throws -> SimulatedPrograms<Program> {
        guard let programs else { preconditionFailure("a scripted cluster runs no programs") }
        let number = try programs.add { try setUp($0, $1) }
        return SimulatedPrograms { programs[$0]?.results[number].flatMap { $0 as? Program } }
    }

    /// Applies a command through the client of one of the nodes. Call this in the body of `Simulation.run`.
    ///
    /// The client tries for 10 s of virtual time plus the `requestTimeout`, and applies the command at most once.
    ///
    /// - Throws: `NotDone`, at once if the node is down; the other errors of `RaftClient.submit`.
    public func submit(_ command: [UInt8], to node: NodeID) async throws -> Machine.Response {
        try await client(of: node, for: command, shownAs: command).submit(command, timeout: timeout)
    }

    /// - Parameter value: stands for the command in a story.
    private func client(of node: NodeID, for command: [UInt8], shownAs value: Any) throws -> RaftClient<Machine> {
        guard Machine.canApply(command[...]) else { throw NotDone(.unreadable) }
        if !member(node).isUp { simulation.world.tellCall("submits", value, to: name(node) + ", which is down") }
        return try client(of: node)
    }

    /// Sends a node a linearizable query: its answer includes every command that was answered before.
    ///
    /// ```swift
    /// let owner = try simulation.run { try await cluster.query("printer", at: NodeID(2)) }
    /// ```
    ///
    /// The client tries as long as for `submit`.
    ///
    /// - Throws: `NotDone`, at once if the node is down.
    public func query(_ query: Machine.Query, at node: NodeID) async throws -> Machine.Response {
        try await client(of: node).query(query, timeout: timeout)
    }

    private func client(of id: NodeID) throws -> RaftClient<Machine> {
        guard member(id).isUp, let client = programs?[id]?.client else { throw NotDone(.noLeader) }
        return client
    }
}

extension SimulatedCluster where Machine: CodableStateMachine {
    /// Encodes a command and applies it through one of the nodes.
    ///
    /// ```swift
    /// let first = try await cluster.submit(.acquire(lock: "printer", owner: "ada"), to: cluster.nodes[0])
    /// ```
    ///
    /// - Throws: the errors of the overload that takes bytes; any error from encoding or decoding the command.
    public func submit(_ command: Machine.Command, to node: NodeID) async throws -> Machine.Response {
        let client = try client(of: node, for: Machine.encode(command: command), shownAs: command)
        return try await client.submit(command, timeout: timeout)
    }
}

// MARK: - Faults

extension SimulatedCluster: FaultTarget {
    var networks: [SimulatedNetwork] { [site.network] }
    var ids: [NodeID] { nodes }

    func host(_ id: NodeID) -> SimulatedServer<Replica>? { servers[id] }
}

extension SimulatedCluster {
    /// Injects random faults from now on, and returns at once. All have healed after `duration`, at most a day.
    ///
    /// ```swift
    /// cluster.injectFaults(for: .seconds(5))
    /// ```
    ///
    /// Nodes crash, lose power and pause. Disks are slow, hung or full, and a minority of the logs is damaged. Clocks
    /// drift. Links are cut, thin or lossy. Most faults hit the leader. A repair of the network also repairs the links
    /// that you have cut.
    ///
    /// Further faults are aimed at commands: a response is lost, a node crashes between a commit and its response, or
    /// the leader is replaced before it notices. Your program's own connections get faults too.
    ///
    /// Up to 4.5 s pass between two faults or repairs. If `duration` is under 8 s, these gaps shrink in proportion.
    ///
    /// `Simulation.explore` removes the faults that a failure does not need, and reports the others.
    public func injectFaults(for duration: Duration) {
        let duration = duration.asFaultLength
        // The options may promise a smaller drift than that of the faults.
        let weights = FaultKind.survivable.filter { $0.key != .clockRate || !usesLeaseReads }
        let driver = startFaults(weights, for: duration, lease: .seconds(1))
        aimedFaults.begin(on: self, with: driver, for: duration)
        startConnectionFaults(with: driver, for: duration)
    }

    /// The machine of a node, to pause it, slow its disk or change its clock. To crash it, use `kill` or `cutPower`.
    ///
    /// ```swift
    /// cluster.machine(of: NodeID(2)).pause(for: .seconds(5))
    /// ```
    public func machine(of node: NodeID) -> SimulatedMachine {
        guard let machine = member(node).machine else { preconditionFailure("\(node) is still starting") }
        return machine
    }

    /// Sets the faults that apply to subsequent frames.
    public func setNetworkFaults(_ faults: NetworkFaults) { site.network.setFaults(faults) }

    /// Discards all traffic from one node to another.
    ///
    /// ```swift
    /// cluster.cut(from: NodeID(1), to: NodeID(2))
    /// try simulation.advance(by: .seconds(10))
    /// cluster.heal()
    /// ```
    public func cut(from: NodeID, to: NodeID) {
        site.simulation.world.recordFault("nothing from node-\(from.rawValue) reaches node-\(to.rawValue)")
        site.network.cut(from: from, to: to)
    }

    /// Discards all traffic to and from a node.
    public func isolate(_ node: NodeID) {
        site.simulation.world.recordFault("a partition cuts off node-\(node.rawValue)")
        for other in nodes where other != node {
            site.network.cut(from: node, to: other)
            site.network.cut(from: other, to: node)
        }
    }

    /// Limits the bandwidth from one node to another until ``heal()``. As on a real link, heartbeats, votes and
    /// acknowledgements overtake commands and snapshots.
    ///
    /// - Precondition: `bitsPerSecond` is at least 1,000.
    public func limitBandwidth(from: NodeID, to: NodeID, bitsPerSecond: Int) {
        precondition(bitsPerSecond >= 1000, "a link carries at least 1,000 bits per second, not \(bitsPerSecond)")
        site.network.limitBandwidth(from: from, to: to, bitsPerSecond: bitsPerSecond)
    }

    /// Repairs all links.
    public func heal() {
        site.simulation.world.recordFault("the network heals")
        site.network.healLinks()
    }

    /// Kills a node's process if it is running, keeping all its disk writes.
    ///
    /// ```swift
    /// cluster.kill(NodeID(2))
    /// try cluster.restart(NodeID(2))
    /// ```
    public func kill(_ node: NodeID) {
        keepDown(node)
        member(node).kill()
    }

    /// Cuts a node's power if it is running, which may lose any unsynced write.
    ///
    /// ```swift
    /// cluster.cutPower(node)
    /// try cluster.restart(node)
    /// ```
    public func cutPower(_ node: NodeID) {
        keepDown(node)
        member(node).cutPower()
    }

    /// Restarts a node from its disk, unless it is already running.
    ///
    /// - Throws: any error from starting the node.
    public func restart(_ node: NodeID) throws { try member(node).restart() }
}
