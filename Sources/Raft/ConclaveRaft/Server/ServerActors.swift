import Conclave
import ConclaveNet
import ConclaveRaftLog
import ConclaveSystem
import RaftCore

/// Starts the actors of a server. `RaftServer` says why they are not restarted individually.
struct ServerActors<Machine: StateMachine>: Sendable {
    struct References: Sendable {
        let consensus: ActorRef<ConsensusMessage>
        let writer: ActorRef<LogWriterMessage>
        let applier: ActorRef<ApplierMessage>
        let snapshots: ActorRef<SnapshotMessage>
    }

    let configuration: RaftServerConfiguration
    /// The options of `configuration`, adapted to the memory limit.
    let options: ConsensusOptions
    /// A state machine that has not applied any command.
    let machine: Machine
    let core: Handover<RaftCore>
    let log: Handover<WriteAheadLog>
    let state: Handover<AppliedState<Machine>>
    let files: SnapshotFiles
    let snapshot: SnapshotInfo?
    /// The last index and the server's term at the start.
    let logEnd: LogPosition
    let checks: SharedPeerChecks
    let storedIdentity: UInt64?
    let transport: any Transport
    let status: StatusCache
    let disk: DiskGauge
    let clock: AgreedClock?
    /// A random number for this start of the server.
    let process: UInt64

    /// A stop discards their queues. That loses no acknowledged write, and a backlog would only delay the stop.
    private static var common: SpawnOptions { SpawnOptions(restart: .temporary, onStop: .cancelHandler) }

    /// The options of actors that write to the disk. No time limit for stopping: a write that hangs must not overlap
    /// with the next server on the same files.
    private static var blocking: SpawnOptions {
        var options = common
        options.shutdown = .infinite
        options.runsOn = .ownThread
        return options
    }

    private var warn: @Sendable (String) -> Void { { [onEvent = configuration.onEvent] in onEvent(.warning($0)) } }

    func start(under node: borrowing Context<Never>) throws -> References {
        let outbox = Outbox(transport: transport, checks: checks)
        let isSimulated = configuration.hooks?.writesSnapshotsInline == true
        let thread = SnapshotThread(runsInline: isSimulated)
        let snapshotService = try node.spawn("snapshots", options: Self.blocking) {
            [files, snapshot, warn, delay = configuration.hooks?.snapshotDelay] in
            SnapshotService(files, current: snapshot, thread: thread, delay: delay, warn: warn)
        }
        let sender = try node.spawn("snapshot-sender", options: Self.common) { [files, snapshot] in
            SnapshotSender(files, current: snapshot, outbox: outbox)
        }
        let onChange = configuration.hooks?.onReplicaChange
        // A server that runs alone renews no lease, so near the limit it would wait until the copy is written.
        let copyLimit = configuration.runsAlone ? nil : options.memoryLimit
        let applier = try node.spawn("applier", options: Self.common) { [self] in
            Applier(
                state.take(),
                fresh: machine,
                files: files,
                snapshots: snapshotService,
                status: status,
                snapshotThread: thread,
                timeoutTicks: max(1, options.requestTimeout.nanoseconds / options.tick.nanoseconds),
                copies: StateCopies(
                    of: machine,
                    limit: copyLimit,
                    reserveWait: CopyBudget.reserveWait(requestTimeout: options.requestTimeout),
                    residentBytes: { isSimulated ? nil : MemorySize.residentBytes }
                ),
                alarm: options.memoryLimit.map { StateAlarm(limitBytes: $0.stateBytes, replaying: logEnd) },
                onNearLimit: configuration.onNearStateLimit,
                hooks: configuration.hooks
            )
        }
        if let onChange { ActorHandle(applier).watch { _ in onChange() } }
        let writer = try startLogWriter(under: node, outbox, snapshotService, sender, applier)
        let consensus = try startConsensus(under: node, outbox, snapshotService, sender, applier, writer)
        node.link(snapshotService)
        node.link(sender)
        node.link(applier)
        node.link(writer)
        node.link(consensus)
        try transport.start(
            under: node,
            sink: ConsensusSink(
                consensus: consensus,
                id: configuration.id,
                checks: checks,
                status: status,
                version: Machine.storedVersion,
                canApply: Machine.canApply
            )
        )
        return References(consensus: consensus, writer: writer, applier: applier, snapshots: snapshotService)
    }

    private func startLogWriter(
        under node: borrowing Context<Never>,
        _ outbox: Outbox,
        _ snapshotService: ActorRef<SnapshotMessage>,
        _ sender: ActorRef<SnapshotSender.Message>,
        _ applier: ActorRef<ApplierMessage>
    ) throws -> ActorRef<LogWriterMessage> {
        let snapshots = LogWriter.Snapshots(
            policy: self.options.snapshotPolicy,
            tail: self.options.logTail,
            service: snapshotService,
            sender: sender,
            applier: applier,
            warn: warn
        )
        let log = log.take()
        let background = BackgroundSync(of: log, in: node.system)
        var options = Self.blocking
        if background != nil { options.runsOn = .workers }
        let writer = Handover(
            LogWriter(
                log,
                storedIdentity: storedIdentity,
                background: background,
                outbox: outbox,
                snapshots: snapshots,
                status: status,
                gauge: disk
            )
        )
        guard let probe = configuration.hooks?.probe else {
            return try node.spawn("log", options: options) { writer.take() }
        }
        let slowSync = configuration.hooks?.slowSync
        return try node.spawn("log", options: options) {
            ProbedLogWriter(writer.take(), outbox, probe, slowSync: slowSync)
        }
    }

    private func startConsensus(
        under node: borrowing Context<Never>,
        _ outbox: Outbox,
        _ snapshotService: ActorRef<SnapshotMessage>,
        _ sender: ActorRef<SnapshotSender.Message>,
        _ applier: ActorRef<ApplierMessage>,
        _ writer: ActorRef<LogWriterMessage>
    ) throws -> ActorRef<ConsensusMessage> {
        let make = { @Sendable [self] in
            Consensus(
                core: core.take(),
                options: options,
                process: process,
                runsAlone: configuration.runsAlone,
                membership: Membership(
                    own: configuration.own,
                    operatorRecords: configuration.founders.records,
                    process: process,
                    timeout: 2 * UInt64(options.timing.electionTicks.upperBound),
                    outbox: outbox,
                    memberLimit: options.memberLimit
                ),
                outbox: outbox,
                applier: applier,
                writer: writer,
                snapshots: snapshotService,
                snapshotSender: sender,
                status: status,
                disk: disk,
                codec: RequestCodec(Machine.self),
                stamper: machine as? any CommandStamper,
                clock: clock,
                onEvent: configuration.onEvent,
                onStanding: configuration.onStanding
            )
        }
        guard let probe = configuration.hooks?.probe else {
            return try node.spawn("consensus", options: Self.common, make)
        }
        return try node.spawn("consensus", options: Self.common) { ProbedConsensus(make(), probe) }
    }
}
