package import Conclave
import ConclaveNet
package import ConclaveRaftLog
package import RaftCore

package struct RaftServerConfiguration: Sendable {
    package var id: NodeID
    /// The initial configuration: the same on all founders, `unknown` on a joining server. A configuration in the log
    /// takes precedence.
    package var founders: Configuration
    /// Skips waiting for all founders to confirm that they have no data either (rule P28).
    package var isNewCluster = false
    /// This server's record, or nil to skip introductions. Has no address if the transport routes by id.
    package var own: MemberRecord?
    package var options = ConsensusOptions()
    /// The seed for randomised timeouts. Must differ between servers and between starts.
    package var seed: UInt64
    /// A random number for this start of the process.
    package var process: UInt64
    /// Compared with the other servers' clocks, unless the machine is a `CommandStamper` with a clock of its own.
    package var clock: AgreedClock?
    /// Whether the server's actors run even if other actors occupy all workers.
    package var hasStandby = true
    /// Called for each event. Must return quickly and never block.
    package var onEvent: @Sendable (RaftEvent) -> Void = { _ in }
    /// Called at the start and when this server's standing changes. Must return quickly and never block.
    package var onStanding: @Sendable (MemberStanding) -> Void = { _ in }

    package init(id: NodeID, founders: Configuration, seed: UInt64, process: UInt64) {
        self.id = id
        self.founders = founders
        self.seed = seed
        self.process = process
    }

    package init(id: NodeID, voters: [NodeID], seed: UInt64, process: UInt64) {
        self.init(id: id, founders: Configuration(voters: voters), seed: seed, process: process)
    }

    /// Throws if a sole founder has no data and `isNewCluster` is not set. Such a server would wait forever (rule P28).
    package func checkFounding(_ recovered: Recovered) throws(UnconfirmedFounder) {
        try UnconfirmedFounder.check(id, founders: founders.voters, isNewCluster: isNewCluster, recovered)
    }
}

/// The only founder of a cluster has no data, and no other server can confirm that the cluster is new.
///
/// Servers that were added later may have the data. If the founder started an empty cluster, its clients would use the
/// empty cluster instead.
package struct UnconfirmedFounder: Error, Hashable, CustomStringConvertible {
    package let id: NodeID

    static func check(_ id: NodeID, founders: [NodeID], isNewCluster: Bool, _ recovered: Recovered) throws(Self) {
        if !isNewCluster, founders == [id], recovered.isUnused { throw UnconfirmedFounder(id: id) }
    }

    package var description: String {
        """
        \(id) has no data and is the only founding member, so no other member can confirm that the cluster is new. If this is its \
        first start, set isNewCluster. If it is not, put the data back
        """
    }
}

/// A running server of `Machine`.
///
/// Its actors start in this order: snapshots, applier, log writer, consensus, transport. If one of the first four
/// fails, the whole server stops and must be restarted from its disk. An applier without its state or a core that has
/// forgotten its vote must not continue.
package final class RaftServer<Machine: StateMachine>: Sendable {
    private let consensus: ActorRef<ConsensusMessage>
    /// The supervisor of the server's actors. Stop it to stop the server.
    package let node: ActorRef<Never>
    private let writer: ActorRef<LogWriterMessage>
    private let applier: ActorRef<ApplierMessage>
    let snapshots: ActorRef<SnapshotMessage>
    private let reachesOtherHosts: Bool
    package let status: StatusBoard
    package let disk: DiskGauge
    /// Nil means no limit.
    package let memoryLimit: MemoryLimit?
    /// Whether servers are found by the addresses in their records, and not by id.
    package let usesAddresses: Bool

    /// Starts a server below the root of `system`.
    ///
    /// - Parameters:
    /// - log: an open log with its recovered content. The server takes ownership.
    /// - probe: observes and may change the messages to the server's actors. Only for tests.
    /// - onFailure: called once if the server stops because one of its actors failed.
    /// - Throws: errors of starting its actors; `RestoreError` and `LogError` for invalid data on the disk. Damage that
    ///   another server can repair is not an error: the server then starts in quarantine (rule P34).
    package init(
        _ configuration: RaftServerConfiguration,
        machine: Machine,
        log: sending WriteAheadLog,
        recovered: Recovered,
        transport: any Transport,
        in system: ActorSystem,
        probe: (any ServerProbe)? = nil,
        onFailure: @escaping @Sendable (ExitReason) -> Void
    ) throws {
        let options = configuration.options.withinMemory
        let files = log.snapshotFiles
        let state = try Self.restoredState(machine, recovered, from: files, configuration)
        let core = try Self.restoredCore(configuration, options, recovered, state.configuration, probe)
        status = StatusBoard(RaftStatus(id: configuration.id, configuration: configuration.founders))
        status.update { $0.encryption = transport.encryption }
        status.setLatestPlausibleTerm(core.latestPlausibleTerm)
        disk = DiskGauge()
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
            incarnations: KnownIncarnations(core.configuration),
            transport: transport,
            status: status,
            disk: disk,
            probe: probe
        )
        let started = Handover<ServerActors<Machine>.References>()
        // No child may restart: the transport must not, and the other four are linked to the node. See `RaftServer`.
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
        Self.report(failuresOf: node, in: system, to: onFailure)
    }

    /// The state machine's state as of the snapshot on the disk. Without a snapshot, it is empty.
    private static func restoredState(
        _ machine: Machine,
        _ recovered: Recovered,
        from files: SnapshotFiles,
        _ configuration: RaftServerConfiguration
    ) throws -> AppliedState<Machine> {
        guard let snapshot = recovered.snapshot else {
            return AppliedState(machine: machine, configuration: configuration.founders)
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
        _ probe: (any ServerProbe)?
    ) throws -> RaftCore {
        var restored = RestoredState(
            hardState: recovered.hardState,
            snapshot: recovered.snapshot.map { SnapshotMetadata(last: $0.position, configuration: members) },
            entries: recovered.intactEntries,
            lost: recovered.lost,
            lostTerm: recovered.lostTerm
        )
        probe?.willRestore(&restored)
        try restored.check()
        let core = RaftCore(
            id: configuration.id,
            configuration: configuration.founders,
            timing: options.timing,
            limits: options.limits,
            restored: restored,
            mayFound: configuration.isNewCluster,
            seed: configuration.seed
        )
        // No voters means that the configuration was lost too. In that case a leader will contact this server.
        let voters = core.configuration.voters + core.configuration.outgoing
        if core.isQuarantined, let corruption = recovered.corruptions.first, !voters.isEmpty,
            voters.allSatisfy({ $0 == configuration.id })
        {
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
    /// and their clients must then reach them to delete data.
    package func checkReadiness(_ reply: @escaping @Sendable (Bool) -> Void) {
        check(given: knownProblems.filter { $0 != .memoryFull && $0 != .diskNearlyFull }) { reply($0.isHealthy) }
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

    /// Reports for how many nanoseconds each other member has not answered, if this server leads.
    /// - Parameter reply: called at most once, on the consensus actor. Must return quickly and never block.
    package func reportSilence(_ reply: @escaping @Sendable ([NodeID: UInt64]) -> Void) {
        consensus.send(.reportSilence(reply))
    }

    package func read(_ completion: QueryCompletion<Machine>) { consensus.send(.read(completion)) }

    /// Answers from this server's state as it is, which may be out of date.
    package func readLocally(_ completion: QueryCompletion<Machine>) {
        applier.send(.read([completion], at: .zero, deadline: .max))
    }

    package func read(_ barrier: ReadBarrier) { consensus.send(.read(barrier)) }
}

/// Why a server stopped although none of the linked actors failed.
private struct NodeGaveUp: Error, CustomStringConvertible {
    let child: String

    init(on child: String) { self.child = child }

    var description: String { "\(child) failed too often" }
}

extension SpawnOptions {
    package func with(standby: Standby) -> SpawnOptions {
        var options = self
        options.standby = standby
        return options
    }
}
