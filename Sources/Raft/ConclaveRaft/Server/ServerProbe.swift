import Conclave
import ConclaveRaftLog
package import RaftCore

/// Observes the messages to a server's actors and may change them, for example to plant a bug.
///
/// Only simulations use a probe: the server then wraps its consensus and its log writer in the two actors below. A
/// server without a probe does not use this file.
package protocol ServerProbe: Sendable {
    /// The run is over: the actors ignore all further messages.
    var isOver: Bool { get }
    func willRestore(_ state: inout RestoredState)
    func didStart(_ core: RaftCore)
    /// Called before the core gets a peer's message. Returns the message for the core, or nil to drop it.
    func willReceive(_ message: RaftMessage, _ core: RaftCore) -> RaftMessage?
    func willHandle(_ input: CoreInput, _ core: inout RaftCore)
    /// Called after the core has handled an input. `applied` is the state machine's last applied entry.
    func didHandle(_ input: CoreInput, _ core: inout RaftCore, applied: LogIndex)
    /// Called before the log writer writes. `snapshot` replaces the whole log, before `entries` are appended.
    func willWrite(_ hardState: RaftHardState?, snapshot: LogPosition?, _ entries: [LogEntry])
    func didWrite()
    /// Whether to send a message before the data that it promises is durable.
    func sendsBeforePersist(_ message: RaftMessage) -> Bool
    /// Whether to report writes as durable before they are.
    var reportsWritesEarly: Bool { get }
    /// Whether the log syncs in two steps, as with a `BackgroundSync`.
    var syncsInBackground: Bool { get }
}

struct ProbedConsensus: Behavior {
    typealias Message = ConsensusMessage

    private var inner: Consensus
    private let probe: any ServerProbe

    init(_ inner: Consensus, _ probe: any ServerProbe) {
        self.inner = inner
        self.probe = probe
    }

    mutating func started(_ context: borrowing Context<ConsensusMessage>) {
        inner.started(context)
        probe.didStart(inner.core)
    }

    mutating func receive(_ message: consuming ConsensusMessage, _ context: borrowing Context<ConsensusMessage>) {
        guard !probe.isOver else { return }
        switch consume message {
        case .peer(let message):
            guard let received = probe.willReceive(message, inner.core) else { return }
            take(.peer(received), as: .message(received), context)
        case .persisted(let ticket?, let writes):
            take(.persisted(ticket, writes: writes), as: .persisted(ticket), context)
        case .membership(.asked(let command, let completion)):
            take(.membership(.asked(command, completion)), as: .change, context)
        case .membership(.planned(let step, let configuration, let completion)):
            take(.membership(.planned(step, from: configuration, completion)), as: .change, context)
        case .membership(.passedOn(let command, let request, let peer)):
            take(.membership(.passedOn(command, request: request, from: peer)), as: .change, context)
        case let other: take(other, as: .other, context)
        }
    }

    private mutating func take(
        _ message: ConsensusMessage,
        as input: CoreInput,
        _ context: borrowing Context<ConsensusMessage>
    ) {
        probe.willHandle(input, &inner.core)
        inner.receive(message, context)
        probe.didHandle(input, &inner.core, applied: inner.status.appliedIndex)
    }

    mutating func batchEnded(_ context: borrowing Context<ConsensusMessage>) {
        guard !probe.isOver else { return }
        inner.batchEnded(context)
        probe.didHandle(.other, &inner.core, applied: inner.status.appliedIndex)
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<ConsensusMessage>) {
        inner.stopping(reason, context)
    }
}

struct ProbedLogWriter: Behavior {
    typealias Message = LogWriterMessage

    private var inner: LogWriter
    private let outbox: Outbox
    private let probe: any ServerProbe
    private let slowSync: SlowSync?
    /// The messages that a slow sync covers, and those that have arrived since it began.
    private var syncing: [LogWriterMessage] = []
    private var waiting: [LogWriterMessage] = []

    init(_ inner: LogWriter, _ outbox: Outbox, _ probe: any ServerProbe, slowSync: SlowSync?) {
        self.inner = inner
        self.outbox = outbox
        self.probe = probe
        self.slowSync = slowSync
    }

    mutating func started(_ context: borrowing Context<LogWriterMessage>) throws {
        let myself = context.myself
        if probe.syncsInBackground { inner.log.use(DeferredWriter(inner.log.disk) { myself.send(.synced) }) }
        try inner.started(context)
    }

    mutating func receive(_ message: consuming LogWriterMessage, _ context: borrowing Context<LogWriterMessage>) throws
    {
        guard !probe.isOver else { return }
        switch consume message {
        // The end of a sync in the background, which takes no time.
        case .synced where inner.log.isSyncing: return try pass(.synced, context)
        case .synced: for held in exchange(&syncing, with: []) { try pass(held, context) }
        // It follows the messages that `inner` has stashed.
        case let other where syncing.isEmpty && inner.log.isSyncing: return try pass(other, context)
        case let other: waiting.append(other)
        }
        guard syncing.isEmpty else { return }
        let batch = exchange(&waiting, with: [])
        if batch.contains(where: Self.needsSync), beginsSlowSync(context.myself) {
            syncing = batch
        } else {
            for held in batch { try pass(held, context) }
        }
    }

    private func beginsSlowSync(_ myself: ActorRef<LogWriterMessage>) -> Bool {
        let writer = ActorHandle(myself)
        return slowSync?(writer) { if !writer.isKnownToHaveEnded { myself.send(.synced) } } ?? false
    }

    private static func needsSync(_ message: LogWriterMessage) -> Bool {
        guard case .write(let write) = message else { return false }
        return write.ticket != nil
    }

    private mutating func pass(_ message: LogWriterMessage, _ context: borrowing Context<LogWriterMessage>) throws {
        if inner.log.isSyncing {
            try inner.receive(message, context)
            if inner.isCaughtUp { probe.didWrite() }
            return
        }
        guard case .write(var write) = message else { return try inner.receive(message, context) }
        probe.willWrite(write.hardState, snapshot: write.snapshot?.info.position, write.entries)
        for message in write.messages where probe.sendsBeforePersist(message) { outbox.send(message) }
        if probe.reportsWritesEarly, let ticket = write.ticket { write.consensus.send(.persisted(ticket, writes: 0)) }
        write.messages.removeAll(where: probe.sendsBeforePersist)
        try inner.receive(.write(write), context)
    }

    mutating func batchEnded(_ context: borrowing Context<LogWriterMessage>) throws {
        guard !probe.isOver else { return }
        try inner.batchEnded(context)
        if inner.isCaughtUp { probe.didWrite() }
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<LogWriterMessage>) {
        inner.stopping(reason, context)
    }
}
