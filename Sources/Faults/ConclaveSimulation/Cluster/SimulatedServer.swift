internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveNet
internal import ConclavePlantedBugs
internal import ConclaveRaft
internal import ConclaveRaftLog
internal import RaftCore
internal import Synchronization

/// A real `RaftNode` with its machine and disk, and a launcher that restarts it.
final class SimulatedServer<Machine: StateMachine>: Sendable {
    private struct State {
        var incarnation: UInt64
        var disk: MemoryDisk
        var machine: SimulatedMachine?
        var server: RaftServer<Machine>?
        /// Replaces the next boot, and returns its server. See `restart(as:)`.
        var otherBoot: (@Sendable (SimulatedMachine) throws -> any Sendable)?
        var otherServer: (any Sendable)?
        /// The server stopped on its own since its last start, or failed to start.
        var hasFailed = false
        var starts = 0
        /// The time of the latest start, in nanoseconds.
        var startedAt: UInt64 = 0
        /// How long the launcher waits before each restart.
        var backoff = Backoff(minimum: .milliseconds(500), maximum: .seconds(4), quietTime: .seconds(10))
    }

    let id: NodeID
    let diskFaults = DiskFaults()
    private let name: String
    private let site: ClusterSite
    /// If it is set, `id` is its number, and it has the server's id, address and founders.
    private let installation: Installation?
    private let watch: RaftWatch
    private let founders: Configuration
    private let firstIncarnation: UInt64
    private let options: RaftNodeOptions
    private let configure: @Sendable (inout RaftServerConfiguration) -> Void
    private let makeMachine: @Sendable () -> Machine
    private let onStart: @Sendable (RaftNode<Machine>, ActorSystem) throws -> Void
    private let onEnd: @Sendable () -> any Sendable
    private let onRefusal: (@Sendable (any Error) -> Void)?
    private let state: Mutex<State>

    /// Starts a server on a new machine with an empty disk. Each start uses `options`, `configure` and an empty state
    /// machine from `makeMachine`, then calls `onStart`. A permanent startup failure calls `onRefusal`, or fails the
    /// simulation if it is nil. `onEnd` runs before each crash, and its result is kept until the machine is down.
    init(
        _ id: NodeID,
        incarnation: UInt64,
        founders: Configuration,
        at site: ClusterSite,
        on name: String,
        clockPartsPerMillion: Int = 0,
        options: RaftNodeOptions = .simulated,
        installation: Installation? = nil,
        configure: @escaping @Sendable (inout RaftServerConfiguration) -> Void,
        makeMachine: @escaping @Sendable () -> Machine,
        onStart: @escaping @Sendable (RaftNode<Machine>, ActorSystem) throws -> Void = { _, _ in },
        onEnd: @escaping @Sendable () -> any Sendable = { true },
        onRefusal: (@Sendable (any Error) -> Void)? = nil
    ) throws {
        self.id = id
        self.name = name
        self.founders = founders
        firstIncarnation = incarnation
        self.site = site
        self.installation = installation
        watch = installation?.era.watch ?? site.watch
        self.options = options
        self.configure = configure
        self.makeMachine = makeMachine
        self.onStart = onStart
        self.onEnd = onEnd
        self.onRefusal = onRefusal
        let disk =
            installation?.restored?.disk ?? MemoryDisk(location: "disk of \(id)", medium: Self.medium(of: id, at: site))
        state = Mutex(State(incarnation: incarnation, disk: disk))
        let machine = try site.simulation.machine(name, clockPartsPerMillion: clockPartsPerMillion) { [unowned self] in
            try boot($0)
        }
        state.withLock { $0.machine = machine }
    }

    private func boot(_ machine: SimulatedMachine) throws {
        if let otherBoot = state.withLock({ $0.otherBoot.take() }) {
            let server = try otherBoot(machine)
            return state.withLock { $0.otherServer = server }
        }
        let node = try startNode(makeMachine(), on: machine)
        state.withLock { $0.server = node.server }
        try onStart(node, machine.system)
    }

    private func startNode<Replica: StateMachine>(_ replica: Replica, on machine: SimulatedMachine) throws -> RaftNode<
        Replica
    > {
        let now = site.simulation.world.now
        state.withLock { $0.startedAt = now }
        let disk = disk
        disk.setFaults(diskFaults.rule)
        let configuration = configuration()
        let clock = (replica as? any CommandStamper)?.clock ?? site.clocks.clock(of: id, epoch: WrongClocks.epoch)
        let node = try RaftNode(simulated: configuration, options.internals, clock: clock, in: machine.system) {
            try RaftServer(
                $0,
                machine: replica,
                disk: site.wrapDisk(disk),
                network: { handshake in
                    let transport =
                        installation?.transport(handshake, over: site.network, on: machine)
                        ?? site.network.transport(of: id, incarnation: handshake.incarnation, on: machine)
                    return WatchedTransport(of: id, site.wrapTransport(id, transport), watch)
                },
                clock: site.isScripted ? nil : clock,
                random: { site.draw { $0.next() } },
                in: machine.system
            )
        }
        let consensus = configuration.options
        machine.server = RaftServerView(server: node.server, tick: consensus.tick * consensus.timing.heartbeatTicks)
        return node
    }

    /// The settings of the next start. `SimulatedSettingsTests` lists how they differ from those of a real node.
    func configuration() -> RaftServerConfiguration {
        var configuration = options.server
        configuration.id = id
        configuration.cluster = Self.cluster
        configuration.founders = site.watch.faultInjection.firstConfiguration(id, founders)
        configuration.newIncarnation = incarnation
        configuration.logOptions = Self.logOptions
        // So that a cluster tests both background and blocking syncs.
        let syncsInBackground = !id.rawValue.isMultiple(of: 2) && !site.isScripted
        var hooks = ServerHooks(probe: watch.probe(of: id, syncsInBackground: syncsInBackground))
        hooks.slowSync = { [weak self, least = site.syncTime(of: id)] writer, done in
            self?.state.withLock { $0.machine }?.beginSync(by: writer, least: least, done: done) ?? false
        }
        hooks.writesSnapshotsInline = true
        if !site.isScripted { hooks.snapshotDelay = { [delays = site.snapshotDelays] in delays.next() } }
        configuration.hooks = hooks
        // A sole founder has no peer to confirm that the cluster is new. After a wipe it must not found another
        // cluster, because servers added later have the data. It waits instead, so that the checkers see what it does.
        configuration.isNewCluster = founders.voters == [id] && incarnation == firstIncarnation
        configuration.refusesUnconfirmedFounder = false
        configuration.options.limits.needsRollCall = !site.watch.faultInjection.skipsRollCall
        configure(&configuration)
        installation?.configure(&configuration)
        let start = state.withLock { $0.starts + 1 }
        configuration.onOpen = { [weak self] _ in
            self?.state.withLock { state in
                state.starts = start
                state.hasFailed = false
            }
        }
        let report = configuration.onFailure
        configuration.onFailure = { [weak self] reason in
            report(reason)
            self?.failed(start: start, reason)
        }
        let tell = configuration.onEvent
        let member = configuration.id
        let hasPeers = founders.voters != [id]
        configuration.onEvent = { [weak site, id, name] event in
            let simulation = site?.simulation
            site?.withRecord { $0.add(event) }
            if hasPeers, case .roleChanged(.leader, let term) = event {
                simulation?.world.tellElection(of: name, term: term.rawValue)
            }
            site?.story.record(event, of: id, member: member)
            simulation?.world.recordDetail("\(id) \(event.traceText)")
            tell(event)
        }
        return configuration
    }

    /// On every second server, a power cut destroys the sectors that it interrupts (rule P33).
    private static func medium(of id: NodeID, at site: ClusterSite) -> DiskMedium {
        DiskMedium(sectorBytes: id.rawValue.isMultiple(of: 2) && !site.isScripted ? MemoryDisk.sectorSizeBytes : 1)
    }

    static var cluster: ClusterID { ClusterID(high: 1, low: 2) }

    static var logOptions: WriteAheadLog.Options {
        var options = WriteAheadLog.Options()
        options.segmentSizeBytes = 1 << 18
        options.zeroAheadBytes = 0
        return options
    }

    // MARK: The launcher

    /// Schedules a restart after the server stops on its own (a disk error, say), unless its machine crashed.
    private func failed(start: Int, _ reason: ExitReason) {
        let isLast = state.withLock { state in
            guard state.starts == start, state.server != nil else { return false }
            state.hasFailed = true
            return true
        }
        guard isLast else { return }
        site.simulation.world.recordDetail("\(id) ended: \(reason)")
        launchLater(start: start)
    }

    private func launchLater(start: Int) {
        let now = site.simulation.world.now
        let wait = state.withLock { $0.backoff.next(afterLifetime: .nanoseconds(now - $0.startedAt)).nanoseconds }
        site.simulation.world.at(now + wait) { [weak self] in
            guard let self, isUp, state.withLock({ $0.starts == start }) else { return }
            kill()
            launch()
        }
    }

    /// Starts the server from its disk, unless it is up. Tries again later if the disk is full or fails.
    func launch() {
        do { try restart() } catch {
            switch error {
            case LogError.io, LogError.diskFull, LogError.failed:
                site.simulation.world.recordDetail("\(id) does not start: \(error)")
                let start = state.withLock { state in
                    state.hasFailed = true
                    return state.starts
                }
                launchLater(start: start)
            default:
                guard let onRefusal else {
                    return site.simulation.fail("server \(id) cannot restart: \(error)")
                }
                onRefusal(error)
            }
        }
    }

    func restart() throws {
        guard let machine, !machine.isUp else { return }
        try machine.restart()
    }

    /// Kills the server and starts it with another state machine, as an upgrade does. Until its next crash, `running`
    /// is nil, `runningOther` has the server, and the launcher does not restart it.
    func restart(as replica: some StateMachine) throws {
        kill()
        state.withLock { $0.otherBoot = { [unowned self] in try startNode(replica, on: $0).server } }
        try restart()
    }

    // MARK: Crashes

    /// Ends the process. The disk keeps all writes. Does nothing if the server is down.
    func kill() { end()?.kill() }

    /// Cuts the power, which may lose any unsynced write. Does nothing if the server is down.
    func cutPower() {
        end()?.crash { _ in site.draw { Bool.random(using: &$0) } }
    }

    private func end() -> MemoryDisk? {
        guard let machine, machine.isUp else { return nil }
        let neighbours = onEnd()
        defer { withExtendedLifetime(neighbours) {} }
        // Retain the server until the machine is down, so that none of its parts is deinitialized earlier.
        let server: (any Sendable)? = state.withLock { $0.server.take() ?? $0.otherServer.take() }
        installation?.closePorts()
        site.network.closeConnections(of: id)
        machine.crash()
        watch.ended(id)
        _ = consume server
        diskFaults.forgetFailures()
        return disk
    }

    /// Replaces the disk of a server that is down.
    func restore(_ disk: MemoryDisk) { state.withLock { $0.disk = disk } }

    /// Gives a server that is down an empty disk. With its new incarnation, it is a stranger to the others.
    func wipe() {
        let incarnation = site.draw { $0.next() }
        state.withLock {
            $0.disk = MemoryDisk(location: "new disk of \(id)", medium: Self.medium(of: id, at: site))
            $0.incarnation = incarnation
        }
        site.network.forget(id)
        site.watch.wiped(id)
    }
}

/// A dummy address for a member's record. Without an `Installation`, the networks find servers by id.
func simulatedAddress(of id: NodeID) -> String { "127.0.0.1:\(10_000 + id.rawValue % 50_000)" }

extension RaftNodeOptions {
    /// The defaults, with a request timeout that fits into a short fault. A `SimulatedServer` replaces id and members.
    static var simulated: RaftNodeOptions {
        var options = RaftNodeOptions(joining: "simulated", id: NodeID(1))
        options.requestTimeout = .seconds(2)
        return options
    }
}

// MARK: - Observing

extension SimulatedServer {
    var incarnation: UInt64 { state.withLock { $0.incarnation } }
    var disk: MemoryDisk { state.withLock { $0.disk } }
    /// Nil before the first start.
    var machine: SimulatedMachine? { state.withLock { $0.machine } }
    var isUp: Bool { machine?.isUp == true }
    /// Whether the server stopped on its own or failed to start, while its machine is up.
    var hasFailed: Bool { state.withLock { $0.hasFailed } }

    var running: RaftServer<Machine>? { isUp ? state.withLock { $0.server } : nil }
    /// The `RaftServer` that `restart(as:)` has started.
    var runningOther: (any Sendable)? { state.withLock { $0.otherServer } }

    /// Whether the server would recover entries or a snapshot from its disk. Nil if it would refuse to start.
    var hasEntries: Bool? { recovery(of: disk).map { $0.start.index > .zero || !$0.entries.isEmpty } }

    /// Whether damage may hide from a sole founder that its cluster has grown. It would then refuse to start.
    func mayForgetPeers(_ after: Recovered, since before: Recovered) -> Bool {
        let counts = [after, before].map { $0.intactEntries.count { $0.kind == .configuration } }
        return founders.voters == [id] && counts[0] < counts[1]
    }

    /// What the server would recover from `disk`, without changing it; nil if it would refuse to start.
    /// Unlike the server, this keeps the entries that the snapshot covers, so that checkers compare them too.
    func recovery(of disk: MemoryDisk) -> Recovered? {
        do {
            let (log, recovered) = try WriteAheadLog.open(
                disk: disk.copy(),
                identity: installation?.identity
                    ?? LogIdentity(cluster: Self.cluster, node: id, incarnation: incarnation),
                ifMissing: .create,
                ifDamaged: .quarantine,
                options: Self.logOptions
            )
            if let snapshot = recovered.snapshot { try log.snapshotFiles.read(snapshot).verify() }
            return recovered
        } catch {
            return nil
        }
    }
}
