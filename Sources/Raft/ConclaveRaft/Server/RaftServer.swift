package import Conclave
import ConclaveNet
package import ConclaveRaftLog
package import RaftCore

/// A running server of `Machine`.
///
/// Its actors start in this order: snapshots, snapshot sender, applier, log writer, consensus, transport. If one of
/// them fails, the whole server stops and must be restarted from its disk. An applier without its state or a core that
/// has forgotten its vote must not continue.
package final class RaftServer<Machine: StateMachine>: Sendable {
    private let consensus: ActorRef<ConsensusMessage>
    /// The supervisor of the server's actors. Stop it to stop the server.
    package let node: ActorRef<Never>
    private let writer: ActorRef<LogWriterMessage>
    let applier: ActorRef<ApplierMessage>
    let snapshots: ActorRef<SnapshotMessage>
    private let reachesOtherHosts: Bool
    let hooks: ServerHooks?
    package let status: StatusCache
    package let disk: DiskGauge
    /// Nil means no limit.
    package let memoryLimit: MemoryLimit?
    /// Whether servers are found by the addresses in their records, and not by id.
    package let usesAddresses: Bool
    /// The owner of the log, with the incarnation of the disk.
    package let identity: LogIdentity
    /// Whether the disk had no entries and no snapshot at the start.
    package let beganEmpty: Bool
    /// The problems that were found in the log at the start.
    let recoveryNotes: [String]

    /// Assembles a server and starts it below the root of `system`. Blocks while it reads the whole log.
    ///
    /// Real nodes, simulations and tests all start their servers here. They differ only in what they pass.
    ///
    /// - Parameters:
    ///   - machine: a state machine that has not applied any command. Evaluated once the log is open.
    ///   - disk: has the server's log and snapshots, or is empty.
    ///   - network: returns the transport of the server with this handshake.
    ///   - clock: compared with the other servers' clocks, unless the machine is a `CommandStamper` with a clock of its
    ///     own. Nil compares none.
    ///   - random: draws the seed of the timeouts, and the number of this start. Both must differ between servers and
    ///     between starts.
    /// - Throws: errors of `openLog`, of `network` and of starting the actors; `RestoreError` and `LogError` for
    ///   invalid data on the disk. Damage that another server can repair is not an error: the server then starts in
    ///   quarantine (rule P34).
    package init(
        _ configuration: RaftServerConfiguration,
        machine: @autoclosure () -> Machine,
        disk: any Disk,
        network: (Handshake) throws -> any Transport,
        clock: AgreedClock?,
        random: () -> UInt64 = { UInt64.random(in: .min ... .max) },
        in system: ActorSystem
    ) throws {
        var (log, recovered) = try configuration.openLog(on: disk)
        let storedIdentity = try log.readClusterIdentity()
        configuration.onOpen(recovered)
        identity = recovered.identity
        recoveryNotes = recovered.notes
        var configuration = configuration
        configuration.own?.incarnation = recovered.identity.incarnation
        let seed = random()
        let process = random()
        let machine = machine()
        if try IndexJump(log, recovered, configuration)?.run(with: machine) == true {
            log.markEndAndClose()
            (log, recovered) = try configuration.openLog(on: disk)
        }
        let transport = try network(Handshake(recovered.identity, timing: configuration.options.leaseTiming))

        let options = configuration.options.withinMemory
        let files = log.snapshotFiles
        let state = try Self.restoredState(machine, recovered, from: files, configuration)
        let members = recovered.snapshot == nil ? configuration.founders : state.configuration
        let isJoiner = try log.hasJoinerMark() || recovered.isUnused && configuration.founders.voters.isEmpty
        let core = try Self.restoredCore(configuration, options, recovered, members, isJoiner: isJoiner, seed: seed)
        log.stateBytes = state.memoryBytes
        beganEmpty = core.lastIndex == .zero
        if configuration.runsAlone { try CannotRunAlone.check(core, recovered, location: disk.location) }
        status = StatusCache(RaftStatus(id: configuration.id, configuration: configuration.founders))
        status.update { $0.encryption = transport.encryption }
        status.update { $0.stateLimitBytes = options.memoryLimit?.stateBytes }
        status.setLatestPlausibleTerm(core.latestPlausibleTerm)
        self.disk = DiskGauge()
        memoryLimit = options.memoryLimit
        usesAddresses = configuration.own?.peerAddress.isEmpty == false

        let actors = ServerActors(
            configuration: configuration,
            options: options,
            machine: machine,
            core: Handover(core),
            log: Handover(log),
            state: Handover(state),
            files: files,
            snapshot: recovered.snapshot,
            logEnd: LogPosition(index: core.lastIndex, term: core.term),
            checks: SharedPeerChecks(PeerChecks(storedIdentity: storedIdentity, core)),
            storedIdentity: storedIdentity,
            transport: transport,
            status: status,
            disk: self.disk,
            clock: clock,
            process: process
        )
        let started = Handover<ServerActors<Machine>.References>()
        // No child may restart: the transport must not, and the other five are linked to the node. See `RaftServer`.
        let supervision = SpawnOptions(intensity: RestartIntensity(0, per: .seconds(1)))
        node = try system.spawn("node", options: supervision.with(standby: configuration.hasStandby ? .tree : .none)) {
            Supervisor { context in started.put(try actors.start(under: context)) }
        }
        let references = started.take()
        consensus = references.consensus
        writer = references.writer
        applier = references.applier
        snapshots = references.snapshots
        reachesOtherHosts = transport.reachesOtherHosts
        hooks = configuration.hooks
        Self.report(failuresOf: node, in: system, to: configuration.onFailure)
    }

    /// The state machine's state as of the snapshot on the disk. Without a snapshot, it is empty.
    private static func restoredState(
        _ machine: Machine,
        _ recovered: Recovered,
        from files: SnapshotFiles,
        _ configuration: RaftServerConfiguration
    ) throws -> AppliedState<Machine> {
        guard let snapshot = recovered.snapshot else {
            var members = configuration.founders
            // A backup must name its data directory, also if the program ends before a heartbeat logs that.
            if configuration.runsAlone, members.voters == [configuration.id], let own = configuration.own {
                members = Configuration(voters: members.voters, records: [own])
            }
            return AppliedState(machine: machine, configuration: members)
        }
        return try AppliedState(machine, snapshot: snapshot, from: files)
    }

    /// - Parameter members: the configuration as of the snapshot on the disk.
    /// - Throws: `RestoreError`, or `LogError.noServerToRepairFrom` if the log is damaged and no other server has it.
    private static func restoredCore(
        _ configuration: RaftServerConfiguration,
        _ options: ConsensusOptions,
        _ recovered: Recovered,
        _ members: Configuration,
        isJoiner: Bool,
        seed: UInt64
    ) throws -> RaftCore {
        var restored = RestoredState(
            hardState: recovered.hardState,
            snapshot: recovered.snapshot.map { SnapshotMetadata(last: $0.position, configuration: members) },
            entries: recovered.intactEntries,
            lost: recovered.lost,
            lostTerm: recovered.lostTerm
        )
        configuration.hooks?.probe?.willRestore(&restored)
        try restored.check()
        let core = RaftCore(
            id: configuration.id,
            directory: DataDirectory(incarnation: recovered.identity.incarnation, isJoiner: isJoiner),
            configuration: configuration.founders,
            timing: options.timing,
            limits: options.limits,
            restored: restored,
            mayFound: configuration.isNewCluster,
            seed: seed
        )
        if core.isQuarantined, let corruption = recovered.corruptions.first, recovered.showsNoVoter(but: core) {
            throw LogError.noServerToRepairFrom(corruption)
        }
        return core
    }

    private static func report(
        failuresOf node: ActorRef<Never>,
        in system: ActorSystem,
        to onFailure: @escaping @Sendable (ExitReason) -> Void
    ) {
        system.onEvent { event in
            if case .restartIntensityExceeded("/node", let child) = event { onFailure(.failed(NodeGaveUp(on: child))) }
        }
        // Prefers the system's executor, because no other thread may take part in a simulation.
        Task(executorPreference: system.taskExecutor) {
            let reason = await node.terminatedRegardless()
            if !reason.isNormal { onFailure(reason) }
        }
    }

    /// Waits until the server has stopped, and returns the reason.
    package func terminated() async -> ExitReason { await node.terminatedRegardless() }

    /// Reports the end of each main actor. The first report has the cause of a failure.
    ///
    /// The log writer unlocks the storage when it ends. `node` may end later, because it waits for a snapshot's disk.
    package func monitorActors<Message>(
        from context: borrowing Context<Message>,
        _ ended: @escaping @Sendable (ExitReason) -> Message
    ) where Message: Sendable {
        context.monitor(writer) { ended($0) }
        context.monitor(consensus) { ended($0) }
        context.monitor(applier) { ended($0) }
        context.monitor(snapshots) { ended($0) }
    }

    /// Calls `ended` when the server has stopped taking part in its cluster. `node` may end later.
    func watchConsensus(_ ended: @escaping @Sendable () -> Void) { _ = ActorHandle(consensus).watch { _ in ended() } }

    /// Whether commands that add data may be refused. If so, do not batch them with commands that free space.
    package var isShortOfSpace: Bool {
        if disk.space != .ample { return true }
        guard let limit = memoryLimit?.stateBytes else { return false }
        return status.stateBytes > limit - limit / 8
    }

    /// Whether the state has nearly reached its memory limit.
    package var isNearMemoryLimit: Bool {
        guard let limit = memoryLimit?.stateBytes else { return false }
        return status.stateBytes > limit - limit / 32
    }

    /// The problems that this server knows of without a check. `checkHealth` may find others.
    package var knownProblems: [RaftHealth.Problem] {
        RaftHealth(status.current, space: disk.space, isNearMemoryLimit: isNearMemoryLimit).problems
    }

    /// Checks whether this server can serve a read and keep a write. Writes nothing. See `HealthChecks`.
    ///
    /// - Parameter reply: called once, within 2 s, on any thread. Must return quickly and never block.
    package func checkHealth(_ reply: @escaping @Sendable (RaftHealth) -> Void) { check(given: knownProblems, reply) }

    /// Like `checkHealth`, but a server that still stores deletions passes. All servers run short of space together,
    /// and their clients must then reach them to delete data. The same holds for snapshots that fail.
    package func checkReadiness(_ reply: @escaping @Sendable (Bool) -> Void) {
        check(given: knownProblems.filter(\.preventsServing)) { reply($0.isHealthy) }
    }

    private func check(given known: [RaftHealth.Problem], _ reply: @escaping @Sendable (RaftHealth) -> Void) {
        guard known.isEmpty else { return reply(RaftHealth(known)) }
        consensus.send(.health(.asked(EntryCompletion { reply((try? $0.get()) ?? RaftHealth([.stopped])) })))
    }

    /// Proposes a command. `completion` is called once, with the response or an error. Commands that do not free space
    /// fail with `diskFull` if the disk of this server or the leader is full, and with `outOfMemory` if the leader has
    /// reached its memory limit.
    package func propose(_ command: [UInt8], _ completion: CommandCompletion<Machine>) {
        consensus.send(.propose(.command, command, completion, version: Machine.storedVersion(of: command)))
    }

    /// Proposes a command of a session. It is applied once, even if it is repeated on any server.
    package func propose(_ label: SessionCommand, _ command: [UInt8], _ completion: CommandCompletion<Machine>) {
        submit([.command(label, command, version: Machine.storedVersion(of: command), completion)])
    }

    /// - Precondition: the completions are those of `Machine`.
    func submit(_ attempts: [ClientAttempt]) { consensus.send(.attempts(attempts)) }

    package func registerSession(_ completion: SessionCompletion) {
        consensus.send(.propose(.registerSession, [], completion))
    }

    package func keepAlive(_ session: SessionID, _ completion: SessionCompletion) {
        consensus.send(.propose(.keepSessionAlive(session), [], completion))
    }

    package func endSession(_ session: SessionID, _ completion: SessionCompletion) {
        consensus.send(.propose(.endSession(session), [], completion))
    }

    /// Sends an operator's request to the leader, through any server.
    package func administrate(_ command: AdminCommand, _ completion: AdminCompletion) {
        guard reachesOtherHosts || !command.addsOtherHost else { return completion.end(.failure(.refused(.noSecret))) }
        consensus.send(.membership(.asked(command, completion)))
    }

    /// Makes a change that was planned for `configuration`. Refuses it with `changeInProgress` if this server does not
    /// lead, has another configuration by now, or has other requests pending.
    package func change(_ step: ConfigurationStep, from configuration: Configuration, _ completion: AdminCompletion) {
        consensus.send(.membership(.planned(step, from: configuration, completion)))
    }

    /// Takes a snapshot on this server, so that its log can be truncated.
    package func takeSnapshot(_ completion: AdminCompletion) { writer.send(.snapshotWanted(completion)) }

    package func hashState(_ completion: StateHashCompletion) { applier.send(.hashState(completion)) }

    /// Reports the state of consensus.
    /// - Parameters:
    ///   - isTracing: whether to record elections and traffic until the next inspection.
    ///   - reply: called on the consensus actor, unless the server has stopped. Must return quickly and never block.
    package func inspect(isTracing: Bool, _ reply: @escaping @Sendable (ConsensusInspection) -> Void) {
        consensus.send(.inspect(isTracing: isTracing, reply))
    }

    /// Asks the leader how far its log is replicated.
    package func reportProgress(_ completion: ProgressCompletion) { consensus.send(.reportProgress(completion)) }

    /// At each event of `topic`, a leader tells its followers what is committed. See `RaftCore.announceCommit`.
    package func announceCommits(at topic: Topic<Void>) {
        topic.subscribe(consensus) { [status] in status.isLeader ? .announceCommit : nil }
    }

    /// Reports how long each other member has not answered, if this server leads.
    /// - Parameter reply: called at most once, on the consensus actor. Must return quickly and never block.
    package func reportSilence(_ reply: @escaping @Sendable (PeerSilence) -> Void) {
        consensus.send(.reportSilence(reply))
    }

    package func read(_ completion: QueryCompletion<Machine>) { consensus.send(.read(completion)) }

    /// The state machine, and the last entry that it has applied. Only for a simulation, between two of its steps.
    package var simulatedReplica: (machine: Machine, index: LogIndex)? {
        applier.simulatedState(as: Applier<Machine>.self).map { ($0.state.machine, $0.state.last.index) }
    }

    /// Answers from this server's own state, which may be out of date, once that includes the entry at `index`.
    package func readLocally(_ completion: QueryCompletion<Machine>, from index: LogIndex = .zero) {
        applier.send(.read([completion], at: index, deadline: .max))
    }

    /// Call this after closing the claim of a local read, which could otherwise wait forever.
    func discardAbandonedReads() { applier.send(.discardAbandonedReads) }

    package func read(_ barrier: ReadBarrier) { consensus.send(.read(barrier)) }
}

/// Why a server stopped although none of the linked actors failed.
struct NodeGaveUp: Error, CustomStringConvertible {
    let child: String

    init(on child: String) { self.child = child }

    var description: String { "\(child) failed too often" }
}

extension Handshake {
    fileprivate init(_ identity: LogIdentity, timing: LeaseTiming) {
        self.init(
            cluster: identity.cluster.number,
            node: identity.node,
            incarnation: identity.incarnation,
            timing: timing
        )
    }
}

extension SpawnOptions {
    package func with(standby: Standby) -> SpawnOptions {
        var options = self
        options.standby = standby
        return options
    }
}
