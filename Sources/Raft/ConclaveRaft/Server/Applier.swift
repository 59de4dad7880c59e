import Conclave
import ConclaveFaultSites
import ConclaveRaftLog
package import RaftCore

enum ApplierMessage: RoutineMessage, Sendable {
    /// `completions` holds each entry's waiting local client. `reportsTo` is notified once all are applied.
    case apply([LogEntry], completions: [Completion?], reportsTo: ActorRef<ConsensusMessage>?)
    /// Answer the queries once the entry at the given index is applied. Fail them at `deadline`, in ticks.
    case read([Completion], at: LogIndex, deadline: UInt64)
    /// Fail the queries whose deadline has passed. `now` is in ticks of the server's clock.
    case expireReads(now: UInt64)
    /// Release the waiting queries whose callers have given up.
    case discardAbandonedReads
    case takeSnapshot(writer: ActorRef<LogWriterMessage>)
    case hashState(StateHashCompletion)
    /// Pass a copy of the state to `snapshots`, for a backup.
    case copyState(BackupTarget)
    /// `snapshots` no longer reads the state machine that was lent to it, or a copy of the state was freed.
    case resume
    /// The time of a bounded wait is over. The wait itself may have ended earlier.
    case reserveWaitEnded
    /// A leader's snapshot will replace the state. Later messages wait for `restore`.
    case awaitRestore
    /// The announced snapshot is adopted. Restore the state from it.
    case restore(SnapshotInfo)

    /// Whether the message can be handled while another thread reads the state machine.
    fileprivate var onlyReads: Bool {
        switch self {
        case .read, .expireReads, .discardAbandonedReads, .reserveWaitEnded: true
        case .apply, .takeSnapshot, .hashState, .copyState, .resume, .awaitRestore, .restore: false
        }
    }
}

/// When a `StateObserver` is called.
package enum StateOccasion: Sendable {
    /// A batch was applied, or a snapshot restored.
    case applied
    /// `prepareSnapshot` has returned the machine.
    case prepared
    /// The prepared machine is about to be written.
    case writing
}

/// Receives a state machine, and the last entry that it should include.
package typealias StateObserver = @Sendable (any StateMachine, LogIndex, StateOccasion) -> Void

/// Owns the state machine. After each start of the server, applies every entry exactly once, in order.
struct Applier<Machine: StateMachine>: Behavior {
    typealias Message = ApplierMessage

    private struct WaitingReads {
        var completions: [Completion]
        var index: LogIndex
        var deadline: UInt64
    }

    /// A state that shrinks by less returns no memory.
    private static var leastReturnBytes: Int { 4 << 20 }

    private let fresh: Machine
    private(set) var state: AppliedState<Machine>
    private let files: SnapshotFiles
    private let snapshots: ActorRef<SnapshotMessage>
    private let status: StatusCache
    private let snapshotThread: SnapshotThread?
    private let hooks: ServerHooks?
    /// Nil if no command ever waits for the memory of a copy.
    let copies: StateCopies<Machine>?
    /// Whether `reserveWaitEnded` will arrive. Further waits share that timer, so that they do not add up.
    private var hasReserveTimer = false
    /// Whether the machine counts the bytes that it replaces.
    private var isCounting = false
    private var alarm: StateAlarm?
    private let onNearLimit: @Sendable (Int) -> Void
    private var lateReads: LateReads
    /// The largest size of the state since `MemoryReturn` last learned that it has shrunk.
    private var peakBytes = 0
    private var waiting: [WaitingReads] = []
    /// The number of `awaitRestore` messages whose `restore` has not arrived yet.
    private var restoresDue = 0
    /// Messages that wait for the last `restore`, in arrival order.
    private var postponed: [ApplierMessage] = []
    /// Whether `snapshots` reads the state machine itself, because that has made no copy, or whether the next change
    /// needs the memory of a copy.
    private var isPaused = false
    /// Messages that wait for `resume`, in arrival order.
    private var held: [ApplierMessage] = []

    /// - Parameters:
    ///   - fresh: a machine that has applied nothing, for restoring later snapshots.
    ///   - timeoutTicks: the time from a query's arrival at the server to its deadline.
    ///   - onNearLimit: called with the state's size when `alarm` is due.
    init(
        _ state: AppliedState<Machine>,
        fresh: Machine,
        files: SnapshotFiles,
        snapshots: ActorRef<SnapshotMessage>,
        status: StatusCache,
        snapshotThread: SnapshotThread? = nil,
        timeoutTicks: UInt64 = .max,
        copies: StateCopies<Machine>? = nil,
        alarm: StateAlarm? = nil,
        onNearLimit: @escaping @Sendable (Int) -> Void = { _ in },
        hooks: ServerHooks? = nil
    ) {
        self.state = state
        self.fresh = fresh
        self.files = files
        self.snapshots = snapshots
        self.status = status
        self.snapshotThread = snapshotThread
        lateReads = LateReads(timeout: timeoutTicks)
        self.copies = copies
        self.alarm = alarm
        self.onNearLimit = onNearLimit
        self.hooks = hooks
        self.state.onResponse = hooks?.onResponse
    }

    private var applied: LogIndex { state.last.index }

    mutating func started(_ context: borrowing Context<ApplierMessage>) {
        // The links and the log writer go first, so that the network and the disk work while entries are applied.
        context.runAfterReadyActors()
        publish()
        checkSize(context)
    }

    mutating func receive(_ message: consuming ApplierMessage, _ context: borrowing Context<ApplierMessage>) throws {
        if isPaused {
            try receiveWhilePaused(message, context)
        } else if restoresDue > 0 {
            try receiveBeforeRestore(message, context)
        } else {
            try handle(message, context)
        }
    }

    /// The log writer has stopped or is about to, so a snapshot in progress would be discarded.
    func stopping(_ reason: ExitReason, _ context: borrowing Context<ApplierMessage>) { snapshotThread?.abandon() }

    private mutating func receiveWhilePaused(_ message: ApplierMessage, _ context: borrowing Context<ApplierMessage>)
        throws
    {
        switch message {
        case .resume: break
        case .read(let completions, let index, _) where index > applied && completions.contains(where: \.isUrgent):
            try handle(message, context)
            guard copies?.cancelWait() == true else { return }
        case .reserveWaitEnded:
            try handle(message, context)
            guard copies?.cancelWait() == true else { return }
        case _ where message.onlyReads: return try handle(message, context)
        default: return held.append(message)
        }
        isPaused = false
        for message in exchange(&held, with: []) { try receive(message, context) }
    }

    private mutating func receiveBeforeRestore(
        _ message: consuming ApplierMessage,
        _ context: borrowing Context<ApplierMessage>
    ) throws {
        switch consume message {
        case .awaitRestore:
            restoresDue += 1
            // The last snapshot includes all earlier entries, but not their responses.
            postponed.removeAll { message in
                guard case .apply(_, let completions, _) = message else { return false }
                for completion in completions { completion?.fail(.unknown(.snapshotReceived)) }
                return true
            }
        case .restore(let info): try restore(info, context)
        // Queries must time out even if the disk never finishes installing the snapshot.
        case let read where read.onlyReads: try handle(read, context)
        case let other: postponed.append(other)
        }
    }

    private mutating func handle(_ message: consuming ApplierMessage, _ context: borrowing Context<ApplierMessage>)
        throws
    {
        switch consume message {
        case .apply(let entries, let completions, let consensus): try apply(entries, completions, consensus, context)
        case .read(let completions, let index, let deadline):
            if index <= applied {
                answer(completions, by: deadline)
            } else {
                waiting.append(WaitingReads(completions: completions, index: index, deadline: deadline))
            }
        case .expireReads(let now):
            let expired = waiting.filter { $0.deadline <= now }
            waiting.removeAll { $0.deadline <= now }
            for reads in expired { for completion in reads.completions { completion.fail(.noLeader) } }
        case .discardAbandonedReads: waiting.removeAll { $0.completions.allSatisfy(\.isAbandoned) }
        case .takeSnapshot(let writer): takeSnapshot(writer, context.myself)
        case .hashState(let completion): hashState(completion, context.myself)
        case .copyState(let target): copyState(to: target, context.myself)
        case .resume: preconditionFailure("the applier was resumed without a pause")
        case .reserveWaitEnded:
            hasReserveTimer = false
            copies?.reserveWaitEnded()
        case .awaitRestore:
            if urgentIndex <= applied, let wait = copies?.waitBeforeRestore(resume: Self.resumption(of: context.myself))
            {
                return pause(wait, before: .awaitRestore, context)
            }
            restoresDue = 1
        case .restore(let info): preconditionFailure("a snapshot at \(info.position) that was not announced")
        }
    }

    // MARK: Snapshots

    private static func resumption(of myself: ActorRef<ApplierMessage>) -> StateCopies<Machine>.Resume {
        { myself.send(.resume) }
    }

    /// A wait takes at most the time to write a copy, because backups then give up their copies.
    private mutating func pause(
        _ wait: CopyBudget.Wait,
        before message: ApplierMessage,
        _ context: borrowing Context<ApplierMessage>
    ) {
        isPaused = true
        held.append(message)
        snapshots.send(.releaseCopies)
        guard wait == .bounded, !hasReserveTimer, let copies else { return }
        hasReserveTimer = true
        context.after(copies.reserveWait, send: .reserveWaitEnded)
    }

    /// Returns the state for another thread, which calls `release` when it has read it.
    /// - Parameter copy: the machine's `snapshotCopy`.
    private mutating func lend(_ copy: Machine?, _ myself: ActorRef<ApplierMessage>)
        -> (copy: StateCopy<Machine>, release: @Sendable () -> Void)
    {
        if NodeBug.snapshotsLiveState.fires { return (StateCopy(state.machine), {}) }
        guard let copy else {
            isPaused = true
            return (StateCopy(state.machine), Self.resumption(of: myself))
        }
        isCounting = copies != nil
        return (copies?.track(copy, of: &state.machine) ?? StateCopy(copy), {})
    }

    private mutating func makeJob(of copy: Machine?, _ myself: ActorRef<ApplierMessage>) -> SnapshotJob {
        let (copy, release) = lend(copy, myself)
        if let onState = hooks?.onState { copy.read { onState($0, applied, .prepared) } }
        return SnapshotJob(
            metadata: SnapshotMetadata(last: state.last, configuration: state.configuration),
            sessions: state.sessions.encoded(),
            writeState: { [hooks, applied] write in
                try copy.read { machine in
                    hooks?.onState?(machine, applied, .writing)
                    try machine.writeSnapshot(write)
                }
            },
            release: release
        )
    }

    private mutating func takeSnapshot(_ writer: ActorRef<LogWriterMessage>, _ myself: ActorRef<ApplierMessage>) {
        do {
            let job = makeJob(of: try state.machine.snapshotCopy(), myself)
            snapshots.send(.take(job, writer: writer))
        } catch {
            writer.send(.snapshotFailed(SnapshotFailure(error)))
        }
    }

    private mutating func copyState(to target: BackupTarget, _ myself: ActorRef<ApplierMessage>) {
        let reportedBytes = state.machine.memoryBytes
        let sizeBytes = reportedBytes > 0 ? reportedBytes : status.storedBytes
        guard sizeBytes >= BackupTarget.leastBytes else { return target.decline() }
        // Without a copy, commands would wait at the destination's pace. The caller takes a snapshot instead, which
        // also reports an error.
        guard !(Machine.self is AnyClass), let copy = try? state.machine.snapshotCopy() else { return target.decline() }
        let job = makeJob(of: copy, myself)
        snapshots.send(.backUp(job, target))
    }

    private mutating func hashState(_ completion: StateHashCompletion, _ myself: ActorRef<ApplierMessage>) {
        let last = state.last
        let prepared: Machine?
        do { prepared = try state.machine.snapshotCopy() } catch {
            return completion.end(StateHash(last: last, hash: nil))
        }
        let (copy, release) = lend(prepared, myself)
        snapshots.send(
            .run {
                completion.end(StateHash(last: last, hash: copy.read { $0.contentHash }))
                release()
            }
        )
    }

    /// Throws if the snapshot has become unreadable since it arrived. The server must then be restarted.
    private mutating func restore(_ info: SnapshotInfo, _ context: borrowing Context<ApplierMessage>) throws {
        restoresDue -= 1
        // If another snapshot follows, this state would not be used.
        guard restoresDue == 0 else { return }
        // Release the old state first, because two states may not fit in memory. Both steps are slow.
        try context.blocking {
            state = AppliedState(machine: fresh, configuration: state.configuration)
            state = try AppliedState(fresh, snapshot: info, from: files)
        }
        state.onResponse = hooks?.onResponse
        publish()
        checkSize(context)
        let messages = postponed
        postponed = []
        for message in messages { try receive(message, context) }
        if !waiting.isEmpty { answerWaiting() }
    }

    private func publish() {
        status.setApplied(applied, sizeBytes: state.memoryBytes)
        status.setStateBytesAtSnapshot(state.memoryBytes)
        status.setLogTime(state.sessions.time)
        status.setVersionInUse(state.sessions.versionInUse)
        hooks?.onReplicaChange?()
        if applied > .zero { hooks?.onState?(state.machine, applied, .applied) }
    }

    private mutating func checkSize(_ context: borrowing Context<ApplierMessage>) {
        let bytes = status.stateBytes
        reportShrinking(to: bytes)
        guard alarm != nil else { return }
        let last = state.last
        let system = context.system
        if alarm?.isDue(sizeBytes: bytes, after: last, at: system.clock.steadyNow) == true { onNearLimit(bytes) }
    }

    /// The allocator keeps the pages of deleted data until it is asked to return them.
    private mutating func reportShrinking(to bytes: Int) {
        peakBytes = max(peakBytes, bytes)
        guard peakBytes - bytes >= max(Self.leastReturnBytes, peakBytes / 8) else { return }
        MemoryReturn.recordFreed(bytes: peakBytes - bytes)
        peakBytes = bytes
    }

    // MARK: Entries

    /// Ends the batch before an entry that must wait for memory.
    private mutating func apply(
        _ entries: [LogEntry],
        _ completions: [Completion?],
        _ consensus: ActorRef<ConsensusMessage>?,
        _ context: borrowing Context<ApplierMessage>
    ) throws {
        if isCounting, copies?.endCounting(of: &state.machine) == true { isCounting = false }
        let resume = isCounting && copies?.canExceedLimit == true ? Self.resumption(of: context.myself) : nil
        let urgentIndex = resume == nil ? .zero : self.urgentIndex
        for position in entries.indices {
            if let resume, entries[position].kind == .command, entries[position].index > urgentIndex,
                let wait = copies?.wait(before: entries[position].payload, on: state.machine, resume: resume)
            {
                let rest = ApplierMessage.apply(
                    Array(entries[position...]),
                    completions: Array(completions[position...]),
                    reportsTo: consensus
                )
                pause(wait, before: rest, context)
                if position == 0 { return }
                break
            }
            try state.apply(entries[position], completions[position], status)
        }
        try state.machine.batchEnded()
        status.setApplied(applied, sizeBytes: state.memoryBytes)
        checkSize(context)
        hooks?.onReplicaChange?()
        hooks?.onState?(state.machine, applied, .applied)
        consensus?.send(.applied)
        if !waiting.isEmpty { answerWaiting() }
    }

    // MARK: Queries

    /// The last entry that an urgent query waits for.
    private var urgentIndex: LogIndex {
        waiting.reduce(.zero) { $1.completions.contains(where: \.isUrgent) ? max($0, $1.index) : $0 }
    }

    private mutating func answerWaiting() {
        let applied = applied
        let ready = waiting.filter { $0.index <= applied }
        waiting.removeAll { $0.index <= applied }
        for reads in ready { answer(reads.completions, by: reads.deadline) }
    }

    private mutating func answer(_ completions: [Completion], by deadline: UInt64) {
        let machine = state.machine  // otherwise copied for each query
        for completion in completions {
            let start = status.ticks
            if type(of: completion) == ReadBarrier.self {
                unsafeDowncast(completion, to: ReadBarrier.self).end.succeed(())
            } else if lateReads.allows(deadline: deadline, at: start) || completion.isUrgent {
                unsafeDowncast(completion, to: QueryCompletion<Machine>.self).answer(from: machine)
                lateReads.recordEnd(deadline: deadline, from: start, to: status.ticks)
            } else {
                completion.fail(.overloaded)
            }
        }
    }
}
