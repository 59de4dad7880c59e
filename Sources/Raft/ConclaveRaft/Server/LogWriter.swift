import Conclave
import ConclaveNet
import ConclaveRaftLog
import RaftCore

/// One output's entries and state, and the messages to send once they are durable.
struct LogWrite: Sendable {
    var hardState: RaftHardState?
    /// Replaces the log before `entries` are appended.
    var snapshot: SealedSnapshot?
    var entries: [LogEntry]
    var ticket: PersistTicket?
    var messages: [RaftMessage]
    /// See `RaftCore.directory`.
    var isJoiner: Bool
    /// Notified when the write is durable.
    var consensus: ActorRef<ConsensusMessage>
}

enum LogWriterMessage: RoutineMessage, Sendable {
    case write(LogWrite)
    case adopt(SealedSnapshot, SnapshotMetadata)
    /// The snapshot could not be written. The next attempt is made later.
    case snapshotFailed(SnapshotFailure)
    /// The pause after a failed snapshot is over.
    case retrySnapshot
    /// There was no space for a chunk of a leader's snapshot.
    case snapshotLacksSpace
    /// Consensus accepts no more data until there is a snapshot, even if the policy does not require one yet.
    case snapshotNeeded
    case snapshotWanted(AdminCompletion)
    case snapshotDamaged(LogPosition)
    case lookForSpace
    case reclaimSpace
    case checkFiles(consensus: ActorRef<ConsensusMessage>)
    /// The background sync has finished.
    case synced
}

/// Owns the write-ahead log.
///
/// With a `BackgroundSync` this actor runs on the workers, and declares each step that blocks. Without one, it has a
/// thread of its own. Either way, it handles no other message during a sync.
///
/// Group commit without timers: all writes that arrive during a sync form the next batch. If a sync fails, this actor
/// fails and the server stops. The content of the disk is then unknown, so nothing may be acknowledged (rule P32).
///
/// A full disk is not a failure: writes that do not fit wait, unacknowledged, until there is space. A segment is always
/// allocated in advance, so that a full disk is noticed while there is still space for deletions. If a snapshot runs
/// out of space, the spare segment is released, or else a part of the last one. Snapshots free more than they use, and
/// a follower may need one to catch up.
struct LogWriter: Behavior {
    typealias Message = LogWriterMessage

    /// The settings and actors that compact the log.
    struct Snapshots {
        var policy: SnapshotPolicy
        var tail: LogTail
        var service: ActorRef<SnapshotMessage>
        var sender: ActorRef<SnapshotSender.Message>
        var applier: ActorRef<ApplierMessage>
        /// Logs a failure.
        var warn: @Sendable (String) -> Void
    }

    private static let spaceInterval = Duration.milliseconds(250)
    /// How long to reserve space for a stalled snapshot. Each attempt briefly fills the disk.
    private static let snapshotTimeout = Duration.seconds(2)

    let log: WriteAheadLog
    private let background: BackgroundSync?
    private let outbox: Outbox
    private let snapshots: Snapshots
    private let status: StatusCache
    private let gauge: DiskGauge
    private var consensus: ActorRef<ConsensusMessage>?
    private var ticket: PersistTicket?
    private var messages: [RaftMessage] = []
    private var writes = 0
    /// How many messages stashed during the last sync are still unhandled. They all belong in the next batch.
    private var backlog = 0
    /// Writes that wait for space, in order. Invariant: the first one has a snapshot, or needs the joiner's mark.
    private var postponed: [LogWrite] = []
    private var isLookingForSpace = false
    /// A snapshot is being written or adopted.
    private var isSnapshotUnderWay = false
    /// Consensus waits for a snapshot. True until one is adopted.
    private var isSnapshotNeeded = false
    private var snapshotWaiters: [AdminCompletion] = []
    private var failures = SnapshotFailures()
    /// The applied index at the last snapshot taken to free space. A second snapshot at that index would free nothing.
    private var sparingUpTo = LogIndex.zero
    /// When a snapshot that is short of space last failed or grew, in nanoseconds of the actor's clock. Nil once a
    /// snapshot is adopted.
    private var snapshotLackedSpaceAt: UInt64?
    private var unfinishedSnapshotBytes = 0
    /// The state's memory when the last snapshot of this server began.
    private var stateBytesAtAttempt = 0
    private var reclamation: Reclamation
    /// The `ClusterIdentity` on the disk.
    private var storedIdentity: UInt64?
    /// Whether this process has synced the mark. One that it has found may not be durable.
    private var hasJoinerMark = false

    init(
        _ log: WriteAheadLog,
        storedIdentity: UInt64?,
        background: BackgroundSync?,
        outbox: Outbox,
        snapshots: Snapshots,
        status: StatusCache,
        gauge: DiskGauge
    ) {
        self.log = log
        self.storedIdentity = storedIdentity
        self.background = background
        self.outbox = outbox
        self.snapshots = snapshots
        self.status = status
        self.gauge = gauge
        reclamation = Reclamation(peakStateBytes: log.stateBytes)
    }

    mutating func started(_ context: borrowing Context<LogWriterMessage>) throws {
        // The leader must send its entries to its peers before the write starts.
        context.runAfterReadyActors()
        let myself = context.myself
        try background?.start { myself.send(.synced) }
        publish()
        try provideSpace(context)
    }

    mutating func receive(_ message: consuming LogWriterMessage, _ context: borrowing Context<LogWriterMessage>) throws
    {
        if backlog > 0 { backlog -= 1 }
        if case .write = message, !log.isSyncing { try storeIdentity() }
        switch consume message {
        case .synced: try finishSync(context)
        // No limit: these messages would otherwise wait in the mailbox.
        case let other where log.isSyncing: try context.stash(other)
        case .write(let write) where write.snapshot == nil: try append(write)
        case let other: try usingDisk { try handle(other, context) }
        }
    }

    private mutating func handle(_ message: LogWriterMessage, _ context: borrowing Context<LogWriterMessage>) throws {
        switch message {
        case .synced: preconditionFailure("the end of a sync does not use the disk")
        case .write(let write): try append(write)
        case .adopt(let sealed, let metadata):
            let freesSpares = reclamation.isUnderWay
            try adopt(sealed, metadata)
            if reclamation.isUnderWay {
                retryReclamation(context)
            } else if freesSpares {
                log.removeSpareSegments()
                try provideSpace(context)
            } else {
                // The state may have shrunk while the snapshot was written.
                reclaimSpaceLater(context)
            }
        case .snapshotFailed(let failure):
            let isRepeated = failures.needsRetry
            snapshotEnded(failure)
            if failure.lacksSpace, gauge.space != .ample, try log.freeSpace(forSnapshotBytes: status.stateBytes) {
                sparingUpTo = .zero
            }
            trySnapshotLater(after: failure, isRepeated: isRepeated, context)
            if reclamation.isUnderWay { retryReclamation(context) }
        case .retrySnapshot:
            failures.pauseEnded()
            if failures.needsRetry { takeSnapshot(context) }
        case .snapshotLacksSpace: leaveSpaceToSnapshot(context)
        case .snapshotNeeded:
            isSnapshotNeeded = true
            if isSnapshotDue { takeSnapshot(context) } else { lookForSpaceLater(context) }
        case .snapshotWanted(let completion):
            snapshotWaiters.append(completion)
            takeSnapshot(context)
        case .snapshotDamaged(let position): if log.snapshot?.position == position { takeSnapshot(context) }
        case .checkFiles(let consensus): consensus.send(.health(.filesChecked(missing: log.missingData())))
        case .reclaimSpace: try reclaimSpace(context)
        case .lookForSpace:
            isLookingForSpace = false
            try provideSpace(context)
            if snapshotLackedSpaceAt == nil, isSnapshotDue || failures.needsRetry { takeSnapshot(context) }
            // There are no applied entries to compact yet.
            if isSnapshotNeeded, !isSnapshotDue { lookForSpaceLater(context) }
        }
    }

    mutating func batchEnded(_ context: borrowing Context<LogWriterMessage>) throws {
        if log.isSyncing || backlog > 0 { return }
        if !postponed.isEmpty { try usingDisk { try appendPostponed() } }
        if postponed.isEmpty, ticket != nil, try log.startSync() { return }
        guard postponed.isEmpty, try sync() else {
            gauge.setSpace(.none)
            try usingDisk { try saveHardState() }
            return lookForSpaceLater(context)
        }
        if writes > 0 { try acknowledge(context) }
    }

    private mutating func finishSync(_ context: borrowing Context<LogWriterMessage>) throws {
        background?.rearm()
        // If the disk is full, `batchEnded` tries again.
        if try unlessDiskIsFull({ () throws(LogError) in try log.finishSync() }) { try acknowledge(context) }
        backlog = context.stashCount
        context.unstash()
    }

    /// Reports all writes so far as durable.
    private mutating func acknowledge(_ context: borrowing Context<LogWriterMessage>) throws {
        for message in messages { outbox.send(message) }
        consensus?.send(.persisted(ticket, writes: writes))
        ticket = nil
        messages.removeAll(keepingCapacity: true)
        writes = 0
        // No client waits for the following steps.
        publish()
        log.stateBytes = status.stateBytes
        let isReserveLow = gauge.space == .low && !gauge.isReserveExhausted && log.isNearItsEnd
        if gauge.space == .none || isReserveLow || (log.needsSpareSegment && !isLookingForSpace) {
            try usingDisk { try provideSpace(context) }
        }
        if log.hasUnsyncedMark { try usingDisk { try log.syncMark() } }
        if isSnapshotDue { takeSnapshot(context) }
        reclamation.peakStateBytes = max(reclamation.peakStateBytes, log.stateBytes)
        reclaimSpaceLater(context)
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<LogWriterMessage>) {
        try? usingDisk { log.markEndAndClose() }
    }

    var isCaughtUp: Bool { writes == 0 && postponed.isEmpty }

    // MARK: Appending

    /// A full disk must still take votes and deletions. The configuration vouches for the server until a later attempt.
    private mutating func storeIdentity() throws {
        guard let identity = outbox.checks.state.withLock({ $0.identity }), identity != storedIdentity else { return }
        let fits = try usingDisk {
            try unlessDiskIsFull { () throws(LogError) in try log.storeClusterIdentity(identity) }
        }
        if fits { storedIdentity = identity }
    }

    private mutating func append(_ write: LogWrite) throws {
        guard postponed.isEmpty, try take(write) else {
            postponed.append(write)
            return
        }
        if let ticket = write.ticket { self.ticket = ticket }
        messages += write.messages
        consensus = write.consensus
        writes += 1
    }

    /// Returns false if the joiner's mark or a snapshot's record does not fit on the disk. Retrying is then safe.
    private mutating func take(_ write: LogWrite) throws -> Bool {
        if write.isJoiner, !hasJoinerMark {
            hasJoinerMark = try usingDisk { try unlessDiskIsFull { () throws(LogError) in try log.storeJoinerMark() } }
            guard hasJoinerMark else { return false }
        }
        guard let snapshot = write.snapshot else {
            try log.append(hardState: write.hardState, entries: write.entries)
            return true
        }
        // Earlier entries and the new term must be durable before the log is replaced.
        try log.append(hardState: write.hardState)
        let fits = try unlessDiskIsFull { () throws(LogError) in
            if log.hasPending { try log.sync() }
            try log.adopt(snapshot, replacingLog: true)
        }
        guard fits else { return false }
        announce(snapshot.info)
        record(nil)
        status.setStateBytesAtSnapshot(0)
        snapshots.applier.send(.restore(snapshot.info))
        try log.append(entries: write.entries)
        return true
    }

    private mutating func appendPostponed() throws {
        let waiting = postponed
        postponed = []
        for write in waiting { try append(write) }
    }

    /// Returns false if the appended entries do not fit on the disk.
    private func sync() throws -> Bool {
        guard ticket != nil else { return true }
        return try usingDisk { try unlessDiskIsFull { () throws(LogError) in try log.sync() } }
    }

    /// Saves the term even if the entries do not fit, so that the server can follow its leader and serve reads.
    private func saveHardState() throws {
        var isNew = false
        _ = try unlessDiskIsFull { () throws(LogError) in isNew = try log.syncHardState() }
        if isNew { consensus?.send(.hardStatePersisted(log.hardState.term)) }
    }

    private func unlessDiskIsFull(_ body: () throws(LogError) -> Void) throws(LogError) -> Bool {
        do throws(LogError) {
            try body()
            return true
        } catch {
            guard case .diskFull = error else { throw error }
            return false
        }
    }

    // MARK: Snapshots

    private var isSnapshotDue: Bool {
        let applied = status.appliedIndex
        if isSnapshotNeeded, applied > log.snapshot?.position.index ?? .zero { return true }
        return log.needsSnapshot(snapshots.policy, appliedUpTo: applied, state: stateSize)
    }

    private var stateSize: StateSize {
        StateSize(
            snapshotBytes: log.snapshot?.sizeBytes ?? 0,
            memoryBytesAtSnapshot: status.stateBytesAtSnapshot,
            memoryBytes: status.stateBytes
        )
    }

    /// Schedules a retry on a timer. There may be no next batch, because commands may be waiting for the snapshot.
    private mutating func trySnapshotLater(
        after failure: SnapshotFailure,
        isRepeated: Bool,
        _ context: borrowing Context<LogWriterMessage>
    ) {
        if failure.lacksSpace {
            if isSnapshotDue { leaveSpaceToSnapshot(context) }
        } else if isSnapshotDue, !isRepeated {
            // One failure may be chance, so the next batch may try again at once.
            _ = context.after(Self.snapshotTimeout, send: .lookForSpace)
        } else if let pause = failures.beginPause() {
            _ = context.after(pause, send: .retrySnapshot)
        }
    }

    private mutating func takeSnapshot(_ context: borrowing Context<LogWriterMessage>) {
        guard !isSnapshotUnderWay, !failures.isPausing || !snapshotWaiters.isEmpty else { return }
        isSnapshotUnderWay = true
        stateBytesAtAttempt = status.stateBytes
        reclamation.peakStateBytes = stateBytesAtAttempt
        snapshots.applier.send(.takeSnapshot(writer: context.myself))
    }

    private mutating func adopt(_ sealed: SealedSnapshot, _ metadata: SnapshotMetadata) throws {
        // Discard this snapshot if a leader's snapshot has superseded it or is about to. Adopt it if it has the same
        // position as the current snapshot, whose file may be damaged.
        guard sealed.info.position.index >= log.snapshot?.position.index ?? .zero,
            sealed.info.position.index > .zero, postponed.isEmpty
        else {
            log.discard(sealed)
            return snapshotEnded(nil)
        }
        let growth = log.growth(appliedUpTo: sealed.info.position.index)
        let fits = try unlessDiskIsFull { () throws(LogError) in
            if log.hasPending { try log.sync() }
            try log.adopt(sealed, replacingLog: false)
        }
        guard fits else {
            log.discard(sealed)
            return snapshotEnded(SnapshotFailure(cause: "the disk is full", lacksSpace: true))
        }
        announce(sealed.info)
        isSnapshotNeeded = false
        status.setStateBytesAtSnapshot(stateBytesAtAttempt)
        consensus?.send(.snapshotTaken(metadata, after: growth))
        try log.removeOldSegments(keeping: gauge.space == .ample && !reclamation.isUnderWay ? snapshots.tail : .none)
        publish()
        snapshotEnded(nil)
    }

    private mutating func snapshotEnded(_ failure: SnapshotFailure?) {
        isSnapshotUnderWay = false
        record(failure)
        if failure == nil, reclamation.isUnderWay { reclamation.end() }
        let result: AdminResult = failure == nil ? .success(()) : .failure(.refused(.snapshotFailed))
        let waiters = snapshotWaiters
        snapshotWaiters = []
        for waiter in waiters { waiter.end(result) }
        forgetLackOfSpace()
    }

    /// A snapshot that was not due is not repeated, so no success would end the report of its failure.
    private mutating func forgetLackOfSpace() {
        if failures.last?.lacksSpace == true, gauge.space == .ample, !isSnapshotDue { record(nil) }
    }

    /// Nil means that a snapshot has succeeded, or that none is needed.
    private mutating func record(_ failure: SnapshotFailure?) {
        status.update { $0.lastSnapshotFailure = failure }
        guard let failure else { return failures.succeeded() }
        if failures.add(failure) { snapshots.warn(failure.warning) }
    }

    private func publish() {
        let index = log.snapshot?.position.index ?? .zero
        status.setLog(sizeBytes: log.sizeBytes, snapshot: index, snapshotBytes: log.snapshot?.sizeBytes ?? 0)
    }

    private mutating func announce(_ info: SnapshotInfo) {
        snapshotLackedSpaceAt = nil
        snapshots.service.send(.adopted(info))
        snapshots.sender.send(.adopted(info))
    }

    // MARK: Space

    /// Preallocates the next segment. On a full disk, takes a snapshot to free old segments and rechecks later.
    private mutating func provideSpace(_ context: borrowing Context<LogWriterMessage>) throws {
        if gauge.space != .ample {
            // A snapshot may need the space that the log would take.
            gauge.setReserveExhausted(isSnapshotUnderWay ? log.isNearItsEnd : try !log.extendAhead())
        }
        // The disk stays full until the waiting writes fit. `acknowledge` then calls this again.
        let staysFull = gauge.space == .none && !isCaughtUp
        if isSpaceLeftToSnapshot(context) {
            if !staysFull { gauge.setSpace(.low) }
            return lookForSpaceLater(context)
        }
        try log.allocateSpareSegment()
        if gauge.space != .ample, !log.isLowOnSpace { reclaimSpaceLater(context) }
        if !staysFull { gauge.setSpace(log.isLowOnSpace ? .low : .ample) }
        forgetLackOfSpace()
        guard log.isLowOnSpace else { return gauge.setReserveExhausted(false) }
        lookForSpaceLater(context)
        let applied = status.appliedIndex
        guard log.segmentCount > 1, applied > max(sparingUpTo, log.snapshot?.position.index ?? .zero) else { return }
        sparingUpTo = applied
        takeSnapshot(context)
    }

    private mutating func leaveSpaceToSnapshot(_ context: borrowing Context<LogWriterMessage>) {
        snapshotLackedSpaceAt = context.now.nanoseconds
        log.removeSpareSegments()
        if gauge.space == .ample { gauge.setSpace(.low) }
        lookForSpaceLater(context)
    }

    /// Whether the free space is reserved for a snapshot. Also retries this server's own snapshot if it is due.
    private mutating func isSpaceLeftToSnapshot(_ context: borrowing Context<LogWriterMessage>) -> Bool {
        guard let since = snapshotLackedSpaceAt else { return false }
        let bytes = log.snapshotFiles.unfinishedBytes
        if bytes != unfinishedSnapshotBytes {
            unfinishedSnapshotBytes = bytes
            snapshotLackedSpaceAt = context.now.nanoseconds
            return true
        }
        if context.now.nanoseconds - since < Self.snapshotTimeout.nanoseconds || isSnapshotUnderWay { return true }
        guard isSnapshotDue else {
            snapshotLackedSpaceAt = nil
            return false
        }
        takeSnapshot(context)
        return true
    }

    private mutating func lookForSpaceLater(_ context: borrowing Context<LogWriterMessage>) {
        guard !isLookingForSpace else { return }
        isLookingForSpace = true
        _ = context.after(Self.spaceInterval, send: .lookForSpace)
    }

    /// A write, a snapshot or new free space starts the timer. Retries are limited, so an idle server stays asleep.
    private mutating func reclaimSpaceLater(
        _ context: borrowing Context<LogWriterMessage>,
        after delay: Duration = Reclamation.interval
    ) {
        guard reclamation.waitingSinceBytes == nil, Reclamation.mayBecomeDue(in: log) else { return }
        reclamation.waitingSinceBytes = log.writtenBytes
        _ = context.after(delay, send: .reclaimSpace)
    }

    private mutating func retryReclamation(_ context: borrowing Context<LogWriterMessage>) {
        if let delay = reclamation.nextRetry() { reclaimSpaceLater(context, after: delay) }
    }

    private mutating func reclaimSpace(_ context: borrowing Context<LogWriterMessage>) throws {
        let isQuiet = reclamation.isQuiet(writtenBytes: log.writtenBytes)
        reclamation.waitingSinceBytes = nil
        guard isQuiet else { return reclaimSpaceLater(context) }
        // The snapshot must cover the whole log.
        guard status.appliedIndex >= log.lastIndex, !isSnapshotUnderWay, gauge.space != .none else {
            return retryReclamation(context)
        }
        if !reclamation.isUnderWay {
            log.stateBytes = status.stateBytes
            guard reclamation.isDue(in: log, stateSize) else { return reclamation.end() }
            guard try unlessDiskIsFull({ () throws(LogError) in try log.startFittedSegment() }) else {
                retryReclamation(context)
                // The attempt has removed the spare segments.
                return try provideSpace(context)
            }
            reclamation.isUnderWay = true
        }
        takeSnapshot(context)
    }
}

/// Runs blocking disk I/O. Another thread replaces this worker meanwhile.
private func usingDisk<Result>(_ body: () throws -> Result) throws -> Result { try runBlocking(body) }
