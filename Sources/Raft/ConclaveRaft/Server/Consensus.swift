import Conclave
import ConclaveNet
import ConclaveRaftLog
import RaftCore

/// Owns the `RaftCore` and executes its output.
///
/// Handles a whole batch of messages, then executes the output once, so that entries and messages are written and sent
/// together. It does no I/O itself: the log writer, the links and the applier do.
struct Consensus: Behavior {
    typealias Message = ConsensusMessage

    var core: RaftCore
    /// Bytes of waiting proposals to resubmit per timer. During a transfer, the leader refuses them every time.
    private static let retriedBytes = 8 << 20
    /// Minimum time between attempts to replace a damaged snapshot. Each could exhaust a nearly full disk.
    private static let replacementInterval = Duration.seconds(5)

    let options: ConsensusOptions
    private let process: UInt64
    private let runsAlone: Bool
    let outbox: Outbox
    let applier: ActorRef<ApplierMessage>
    let writer: ActorRef<LogWriterMessage>
    private let snapshots: ActorRef<SnapshotMessage>
    private let snapshotSender: ActorRef<SnapshotSender.Message>
    let status: StatusCache
    let disk: DiskGauge
    let codec: RequestCodec
    private let stamper: (any CommandStamper)?
    private let onEvent: @Sendable (RaftEvent) -> Void
    private let onStanding: @Sendable (MemberStanding) -> Void

    private var ticking = Ticking()
    var space = Space()
    private var transfers = Transfers()
    private var observed = Observed()
    /// Ticks since the start, updated once per batch or, with leases, per message.
    private(set) var now: UInt64 = 0
    private var applierDeadline: UInt64 = 0
    private(set) var proposals = PendingProposals<Completion>()
    /// Commands wait for space in memory, see `obstacle(to:)`.
    private var isHoldingBack = false
    var remoteRequests: RemoteRequests<Completion>
    /// Queries that wait for a read index. All queries of a batch share one read of the core.
    private var reads = PendingReads<Completion>()
    private var leaderWait: LeaderWait<MembershipMessage>
    private(set) var links: OpenLinks
    var health = HealthChecks<EntryCompletion<RaftHealth>>()
    private var openWrites = 0
    private var membership: Membership
    var clocks: ClockExchange?
    /// False while commands need a stamp and the server has not compared its clock with a majority.
    var knowsTime = true
    var versions: VersionGate
    var unreadableLogs = UnreadableLogs()

    init(
        core: RaftCore,
        options: ConsensusOptions,
        process: UInt64,
        runsAlone: Bool,
        membership: Membership,
        outbox: Outbox,
        applier: ActorRef<ApplierMessage>,
        writer: ActorRef<LogWriterMessage>,
        snapshots: ActorRef<SnapshotMessage>,
        snapshotSender: ActorRef<SnapshotSender.Message>,
        status: StatusCache,
        disk: DiskGauge,
        codec: RequestCodec,
        stamper: (any CommandStamper)?,
        clock: AgreedClock?,
        onEvent: @escaping @Sendable (RaftEvent) -> Void,
        onStanding: @escaping @Sendable (MemberStanding) -> Void
    ) {
        self.core = core
        self.options = options
        self.process = process
        self.runsAlone = runsAlone
        remoteRequests = RemoteRequests(process: process)
        leaderWait = LeaderWait(ticks: options.leaderWaitTicks)
        links = OpenLinks(connectsOnSend: outbox.transport.connectsOnSend)
        versions = VersionGate(id: core.id, version: codec.machineVersion, baseline: codec.baselineVersion)
        self.membership = membership
        self.outbox = outbox
        self.applier = applier
        self.writer = writer
        self.snapshots = snapshots
        self.snapshotSender = snapshotSender
        self.status = status
        self.disk = disk
        self.codec = codec
        self.stamper = stamper
        clocks = (stamper?.clock ?? clock).map { ClockExchange(clock: $0, isStamped: stamper?.clock != nil) }
        self.onEvent = onEvent
        self.onStanding = onStanding
    }

    mutating func started(_ context: borrowing Context<ConsensusMessage>) {
        context.runAfterReadyActors()
        ticking.startedAt = context.now.nanoseconds
        membership.follow(core)
        followVoters()
        publishStatus()
        setTimer(context)
    }

    mutating func receive(_ message: consuming ConsensusMessage, _ context: borrowing Context<ConsensusMessage>) {
        if !ticking.isBatchOpen || grantsLeases { lookAtClock(context) }
        ticking.isStatusCurrent = false
        switch consume message {
        case .peer(let message):
            observed.trace?.record(received: message, at: context.now.nanoseconds)
            // A server that is low on disk space declines a leadership transfer.
            if case .timeoutNow = message.kind, disk.space != .ample { break }
            if unreadableLogs.ignores(message) { break }
            if case .appendEntries = message.kind, disk.space != .ample { reportFullDisk(to: message.from) }
            core.step(message)
            membership.handled(message, core)
        case .forwarded(let proposal, let peer): accept(proposal, from: peer)
        case .refused(let refused): wasRefused(refused)
        case .propose(let purpose, let command, let completion, let version):
            propose(purpose, command, version: version, completion)
        case .attempts(let attempts): for attempt in attempts { begin(attempt) }
        case .versions(let message): receive(message)
        case .clock(let reading, let peer): receive(reading, from: peer)
        case .diskFull(let peer, let takesDeletions): recordFullDisk(of: peer, takesDeletions: takesDeletions)
        case .read(let completion): read(completion)
        case .reportProgress(let completion): reportProgress(to: completion)
        case .reportSilence(let reply): if let silence { reply(silence) }
        case .persisted(let ticket, let writes):
            openWrites -= writes
            if let ticket { core.persisted(ticket) }
        case .hardStatePersisted(let term): core.hardStatePersisted(term)
        // The applied index is read at the end of the batch.
        case .applied: break
        case .announceCommit: core.announceCommit()
        case .snapshotTaken(let snapshot, let growth):
            core.snapshotTaken(snapshot, keeping: options.logTail, keptBytes: options.keptLogBytes(after: growth))
            space.hasAskedForSnapshot = false
            if isHoldingBack { submitWaiting() }
        case .chunkStored(let chunk, let sealed): chunkStored(chunk, sealed)
        case .chunkRefused(let chunk, let lacksSpace):
            core.chunkRefused(chunk)
            if lacksSpace { writer.send(.snapshotLacksSpace) }
        case .snapshotUnreadable(let request, let damage):
            core.snapshotUnreadable(request)
            if let damage { replaceSnapshot(request.snapshot.last, damage) }
        case .request(let id, let request, let peer): serve(request, id: id, for: peer)
        case .answer(let id, let answer): finish(id, answer)
        case .linkDown(let peer, let hasMoved):
            let wasLeader = peer == core.leader
            // A leader that moved to another address still runs, so its followers have no reason for an election.
            if !hasMoved || core.role == .leader { core.peerDisconnected(peer) }
            if options.callers == .repeating, peer == core.leader { timeOutForwarded() }
            if wasLeader { failForwardedQueries() }
            guard links.remove(peer) else { break }
            membership.linkDown(peer, hasMoved: hasMoved, core)
            renewVersion(of: peer, isLinked: false)
            publishStatus()
        case .membership(.linkUp(let peer, let incarnation)): linkUp(peer, incarnation: incarnation)
        case .membership(let message): passToMembership(message)
        case .bytesArrived(let peer): core.bytesArrived(from: peer)
        case .bytesDelivered(let peer): core.bytesDelivered(to: peer)
        case .health(let message): handle(message, context)
        case .report(let event): onEvent(event)
        case .timerFired: checkTimeouts()
        case .inspect(let isTracing, let reply): reply(inspect(isTracing: isTracing, at: context.now.nanoseconds))
        }
    }

    mutating func batchEnded(_ context: borrowing Context<ConsensusMessage>) {
        if reads.hasArrivals { startRead(reads.start(deadline: deadline)) }
        core.applied(status.appliedIndex)
        repeat {
            while core.hasOutput { perform(core.takeOutput(), context) }
            if membership.isIdle { break }
            membership.proceed(&core)
        } while core.hasOutput
        if !health.isEmpty { advanceHealthChecks(context) }
        if !transfers.received.isEmpty {
            for sealed in exchange(&transfers.received, with: []) { snapshots.send(.discard(sealed)) }
        }
        setTimer(context)
        ticking.isBatchOpen = false
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<ConsensusMessage>) {
        fail(reads.takeAll())
        for (completion, mayBeDone) in proposals.expire(at: .max) {
            completion.fail(mayBeDone ? .serverStopped : .noLeader)
        }
    }

    // MARK: Time

    /// Whether leaders may answer reads under a lease. If so, the clock is read for each message and not once per
    /// batch: a follower's promise must start no earlier than the message's arrival, even if the process was paused
    /// within the batch (rule P24).
    private var grantsLeases: Bool { options.timing.leaseDriftPercent != nil }

    /// Passes the elapsed time to the core. This must happen before the first message of a batch is handled.
    private mutating func lookAtClock(_ context: borrowing Context<ConsensusMessage>) {
        ticking.isBatchOpen = true
        let ticks = (context.now.nanoseconds - ticking.startedAt) / options.tick.nanoseconds
        guard ticks > now else { return }
        core.timePassed(ticks: ticks - now)
        now = ticks
        status.setTicks(ticks)
    }

    private mutating func checkTimeouts() {
        ticking.timer = nil
        core.checkTimeouts()
        if proposals.count > 0 { expireProposals() }
        retryHeld()
        // The leader does not announce a failed transfer, so followers resubmit on every timer.
        if core.leader != nil, core.role != .leader || isHoldingBack { submitWaiting() }
        handOverForSpace()
        compareClocks()
        if remoteRequests.count > 0 { expireRemoteRequests(at: now) }
        // Reads would hang on a leader that reaches a quorum but cannot commit its term's first entry.
        fail(reads.expire(at: now))
        if applierDeadline > 0 {
            applier.send(.expireReads(now: now))
            if applierDeadline <= now { applierDeadline = 0 }
        }
        membership.timePassed(&core, now: now)
        if !transfers.sent.isEmpty { endSending() }
        publishStatus()
        ticking.isStatusCurrent = true
    }

    private mutating func expireProposals() {
        let neverProposed: RaftError = core.leader == nil || lacksLinkToLeader ? .noLeader : .overloaded
        let transfer = core.leader.map { _ in (term: core.term, bytesPerTick: options.slowestBytesPerTick) }
        // On a full disk, a repetition learns that it is refused.
        let mayWait = disk.space == .ample
        var awaited = AwaitedCommands(core, process: process, callers: options.callers)
        let expired = proposals.expire(at: now, transfer: transfer) { mayWait && awaited.contains($0) }
        for (completion, mayBeDone) in expired {
            completion.fail(mayBeDone ? .timeout : neverProposed)
        }
    }

    private mutating func chunkStored(_ stored: ReceivedChunk, _ sealed: SealedSnapshot?) {
        if let sealed { transfers.received.append(sealed) }
        let chunk = stored.chunk
        if chunk.offset == 0, let info = try? SnapshotStream.info(in: chunk.bytes, at: chunk.snapshot.last) {
            transfers.incomingBytes = info.sizeBytes
        }
        core.chunkStored(stored)
        publishStatus()
    }

    private mutating func endSending() {
        let underWay = core.snapshotsUnderWay
        for position in transfers.sent where !underWay.contains(position) {
            snapshotSender.send(.sendingEnded(position))
        }
        transfers.sent.formIntersection(underWay)
    }

    /// Requests a replacement for a damaged snapshot. The applied state still has everything that the file had.
    private mutating func replaceSnapshot(_ position: LogPosition, _ damage: String) {
        guard now >= transfers.replacementDueAt else { return }
        transfers.replacementDueAt = now + Self.replacementInterval.nanoseconds / options.tick.nanoseconds
        writer.send(.snapshotDamaged(position))
        announce(.snapshotDamaged(index: position.index, reason: damage))
    }

    /// Sets the timer unless it is already due soon enough. An idle server wakes only for heartbeats and elections.
    private mutating func setTimer(_ context: borrowing Context<ConsensusMessage>) {
        let requests = proposals.count + reads.count + remoteRequests.count
        let clientsWait = requests > 0 || applierDeadline > 0 || !membership.isIdle || leaderWait.hasOrders
        if !clientsWait, needsNoHeartbeat { return }
        let isNewcomer = core.awaitsFounding && !core.configuration.voters.isEmpty
        let ticks = min(
            core.ticksUntilTimeout,
            clientsWait || isNewcomer ? options.deadlineCheckTicks : .max
        )
        let dueAt = now + ticks
        if let timer = ticking.timer {
            if timer.dueAt <= dueAt { return }
            context.cancel(timer.timer)
        }
        let due = ticking.startedAt + dueAt * options.tick.nanoseconds
        let nanoseconds = context.now.nanoseconds
        let delay = Duration.nanoseconds(Int64(clamping: due > nanoseconds ? due - nanoseconds : 0))
        ticking.timer = (context.after(delay, send: .timerFired), dueAt)
    }

    /// Whether this server runs alone, and has nothing to do until its next message.
    private var needsNoHeartbeat: Bool {
        guard runsAlone, ticking.isStatusCurrent, openWrites == 0, health.isEmpty else { return false }
        return core.role == .leader && core.appliedIndex == core.lastIndex
    }

    var deadline: UInt64 { now + max(1, options.requestTimeout.nanoseconds / options.tick.nanoseconds) }

    // MARK: Waiting for a leader

    /// A server that cannot store entries would never see its held command applied.
    private mutating func mayHoldCommand() -> Bool { disk.space != .none && leaderWait.admits(at: now) }

    /// Whether this server knows its leader, but the transport would drop a request to it.
    var lacksLinkToLeader: Bool { core.leader.map { $0 != core.id && !links.reaches($0) } ?? false }

    private mutating func linkUp(_ peer: NodeID, incarnation: UInt64) {
        let wasAwaited = peer == core.leader && lacksLinkToLeader
        links.add(peer)
        renewVersion(of: peer, isLinked: true)
        askForTime(peer)
        passToMembership(.linkUp(peer, incarnation: incarnation))
        if wasAwaited { leaderFound() }
        publishStatus()
    }

    /// Spares the proposed commands of sessions, because their client repeats them and may need the first answer.
    /// A server with a full disk times out all requests that it has forwarded, because their answers need the link.
    private mutating func timeOutForwarded() {
        let lost = proposals.takeSubmitted { (try? ProposalHeader.decode($0))?.header.purpose == .command }
        for completion in lost { completion.fail(.timeout) }
        expireRemoteRequests(at: .max)
    }

    private mutating func leaderFound() {
        leaderWait.reset()
        retryHeld()
        for sequence in proposals.waiting() { submit(sequence) }
    }

    private mutating func passToMembership(_ message: MembershipMessage) {
        if case .asked(_, let completion) = message, core.leader == nil || lacksLinkToLeader {
            if leaderWait.hold(order: message, at: now) { return }
            if lacksLinkToLeader { return completion.end(.failure(.request(.noLeader))) }
        }
        membership.receive(message, &core, deadline: deadline)
    }

    private mutating func startRead(_ id: ReadID) { if lacksLinkToLeader { readFailed(id) } else { core.read(id) } }

    private mutating func readFailed(_ id: ReadID) {
        health.readEnded(id, at: nil)
        guard reads.contains(id), !leaderWait.hold(read: id, at: now), let waiting = reads.take(id) else { return }
        fail(waiting.completions)
    }

    /// Held requests succeed, are held again, or fail because the wait is over.
    private mutating func retryHeld() {
        let held = leaderWait.takeHeld()
        for id in held.reads { startRead(id) }
        for order in held.orders { passToMembership(order) }
        guard core.leader == nil, leaderWait.isOver(at: now) else { return }
        for sequence in proposals.waiting() { proposals.complete(sequence)?.fail(.noLeader) }
    }

    // MARK: Commands

    private mutating func begin(_ attempt: ClientAttempt) {
        switch attempt {
        case .command(let label, let command, let version, let completion):
            propose(.sessionCommand(label), command, version: version, completion)
        case .query(let completion): read(completion)
        }
    }

    mutating func submitWaiting() {
        isHoldingBack = false
        guard proposals.count > 0 else { return }
        let waiting = proposals.waiting()
        let sequences = proposals.prefix(of: waiting, upToBytes: Self.retriedBytes)
        // A leader's timer submits the rest only if this is set.
        isHoldingBack = sequences.count < waiting.count
        for sequence in sequences { submit(sequence) }
    }

    mutating func propose(_ purpose: ProposalPurpose, _ command: [UInt8], version: UInt32, _ completion: Completion) {
        if let refusal = refusal(of: purpose, command) { return completion.fail(.notDone(refusal)) }
        if passOn(purpose, command, version: version, completion) { return }
        guard core.leader != nil || mayHoldCommand() else { return completion.fail(.noLeader) }
        let headerBytes = ProposalHeader.maximumSizeBytes + (version > 0 ? ProposalHeader.versionSizeBytes : 0)
        guard command.count <= WriteAheadLog.maximumPayloadBytes - headerBytes else {
            return completion.fail(.tooLarge)
        }
        guard proposals.count < options.pendingProposals, !hasTooMuchUncommitted,
            proposals.count == 0 || proposals.payloadBytes + command.count <= options.pendingBytes
        else { return completion.fail(.overloaded) }
        let sequence = proposals.nextSequence
        let id = ProposalID(process: process, sequence: sequence)
        let payload = ProposalHeader(id: id, purpose: purpose, version: version).payload(command)
        proposals.add(.init(payload: payload, completion: completion, term: nil, deadline: deadline))
        submit(sequence)
    }

    /// Appends a command to the log, or forwards it to the leader. Without a leader or a link to it, it waits.
    private mutating func submit(_ sequence: UInt64) {
        guard !lacksLinkToLeader else {
            if mayHoldCommand() {
                proposals.setTerm(sequence, nil)
            } else {
                proposals.complete(sequence)?.fail(.noLeader)
            }
            return
        }
        if core.role == .leader {
            guard knowsTime else {
                isHoldingBack = true
                return proposals.setTerm(sequence, nil)
            }
            let stamp = stamp
            proposals.changePayload(sequence) { stamp.write(into: &$0) }
        }
        guard let payload = proposals.payload(sequence) else { return }
        if let gap = gap(toVersion: ProposalHeader.version(of: payload)) {
            proposals.complete(sequence)?.fail(.notAdmitted(gap))
            return
        }
        switch obstacle(to: payload) {
        case nil: break
        case .refusal(let refusal):
            proposals.complete(sequence)?.fail(.notDone(refusal))
            return
        case .wait:
            isHoldingBack = true
            return proposals.setTerm(sequence, nil)
        }
        switch core.propose(payload) {
        case .appended(_, let term): proposals.setTerm(sequence, term)
        case .notLeader(let leader?) where leader != core.id:
            proposals.setTerm(sequence, core.term)
            outbox.forward(ForwardedProposal(term: core.term, payload: payload), to: leader)
        case .notLeader, .refused(.transferring): proposals.setTerm(sequence, nil)
        case .refused(.tooMuchUncommitted), .refused(.tooMuchUnapplied): proposals.complete(sequence)?.fail(.overloaded)
        }
    }

    private mutating func accept(_ proposal: consuming ForwardedProposal, from peer: NodeID) {
        guard core.role == .leader, proposal.term == core.term else { return refuse(proposal, .notLeading, from: peer) }
        // The follower tries again.
        guard knowsTime else { return refuse(proposal, .notLeading, from: peer) }
        guard !hasTooMuchUncommitted else { return refuse(proposal, .overloaded, from: peer) }
        if let gap = gap(toVersion: ProposalHeader.version(of: proposal.payload)) {
            return refuse(proposal, gap, from: peer)
        }
        if let reason = refusal(ofForwarded: proposal.payload) { return refuse(proposal, reason, from: peer) }
        stamp.write(into: &proposal.payload)
        switch core.propose(proposal.payload) {
        case .appended(let index, _): core.awaitCommit(of: index, for: peer)
        case .notLeader, .refused(.transferring): refuse(proposal, .notLeading, from: peer)
        case .refused(.tooMuchUncommitted), .refused(.tooMuchUnapplied): refuse(proposal, .overloaded, from: peer)
        }
    }

    private func refuse(_ proposal: ForwardedProposal, _ reason: RefusedProposal.Reason, from peer: NodeID) {
        guard let id = ProposalHeader.id(of: proposal.payload) else { return }
        outbox.send(.proposalRefused(RefusedProposal(id: id, term: proposal.term, reason: reason)), to: peer)
    }

    /// Handles the refusal of a forwarded command. Fails the command, unless a later leader may accept it.
    private mutating func wasRefused(_ refused: RefusedProposal) {
        guard refused.id.process == process, proposals.isProposed(refused.id.sequence, in: refused.term) else { return }
        switch refused.reason {
        case .overloaded: proposals.complete(refused.id.sequence)?.fail(.overloaded)
        case .diskFull: proposals.complete(refused.id.sequence)?.fail(.diskFull)
        case .outOfMemory: proposals.complete(refused.id.sequence)?.fail(.outOfMemory)
        case .notLeading:
            proposals.setTerm(refused.id.sequence, nil)
            if core.leader != nil, core.term > refused.term { submit(refused.id.sequence) }
        }
    }

    /// Fails a command that the leader of `term` has refused, unless it was proposed again since.
    mutating func failForwarded(_ id: ProposalID, in term: Term, _ error: RaftError) {
        guard id.process == process, proposals.isProposed(id.sequence, in: term) else { return }
        proposals.complete(id.sequence)?.fail(error)
    }

    /// The timestamp for new entries: the log time at this leader's election, plus the monotonic time elapsed since
    /// then. This is like LogCabin's cluster time, and never uses the wall clock (rule P40).
    private var logTime: UInt64 {
        ticking.leadership.logTime + (now - ticking.leadership.since) * options.tick.nanoseconds
    }

    private var stamp: LeaderStamp { LeaderStamp(logTime: logTime, stamper: stamper, memoryLimit: options.memoryLimit) }

    private var hasTooMuchUncommitted: Bool {
        core.role == .leader && core.lastIndex - core.commitIndex >= options.uncommittedEntries
    }

    // MARK: Queries

    mutating func read(_ completion: Completion) {
        guard reads.count < options.pendingReads else { return completion.fail(.overloaded) }
        // `passOn` tests the disk too. This test spares each other read the computation of its deadline.
        if disk.space == .none, passOn(query: completion, deadline: deadline) { return }
        reads.add(completion)
    }

    /// Passes a query to the applier, which answers it when it has applied the read's index.
    ///
    /// Under a lease, the clock is read again after the index is known, because the process may have been paused and
    /// another leader elected in between. After that, delays do not matter: a linearizable answer only needs an index
    /// that was current at some time after the query started.
    private mutating func answer(_ read: ReadyRead, _ context: borrowing Context<ConsensusMessage>) {
        if let end = read.validUntil {
            lookAtClock(context)
            guard now < end else { return core.read(read.id) }
        }
        guard let waiting = reads.take(read.id) else { return health.readEnded(read.id, at: read.index) }
        leaderWait.reset()
        var completions = waiting.completions
        // The disk may have become full, or the leader known, since these queries arrived.
        if disk.space == .none, read.index > status.appliedIndex {
            completions.removeAll { passOn(query: $0, deadline: waiting.deadline) }
            if completions.isEmpty { return }
        }
        // Only a query that waits for the applier can miss its deadline there.
        if read.index > status.appliedIndex { applierDeadline = max(applierDeadline, waiting.deadline) }
        applier.send(.read(completions, at: read.index, deadline: waiting.deadline))
    }

    private func fail(_ completions: [Completion]) { for completion in completions { completion.fail(.noLeader) } }

    // MARK: Obligations

    private mutating func perform(_ output: RaftOutput, _ context: borrowing Context<ConsensusMessage>) {
        let myself = context.myself
        observed.trace?.record(output, at: context.now.nanoseconds)
        if !output.events.isEmpty { membership.follow(core) }
        for message in output.messages { outbox.send(message) }
        if output.snapshotToInstall != nil { beginInstall() }
        write(output, myself)
        if !output.committed.isEmpty { apply(output.committed, myself) }
        for read in output.readsReady { answer(read, context) }
        for id in output.readsFailed { readFailed(id) }
        for request in output.chunksToSend {
            transfers.sent.insert(request.snapshot.last)
            snapshotSender.send(.send(request, consensus: myself))
        }
        for chunk in output.chunksToStore { snapshots.send(.store(chunk, consensus: myself)) }
        for event in output.events { announce(event) }
    }

    private mutating func write(_ output: RaftOutput, _ myself: ActorRef<ConsensusMessage>) {
        if output.ticket == nil, output.snapshotToInstall == nil {
            if output.messagesAfterPersist.isEmpty { return }
            if openWrites == 0 {
                // All earlier outputs are already durable.
                for message in output.messagesAfterPersist { outbox.send(message) }
                return
            }
        }
        openWrites += 1
        let write = LogWrite(
            hardState: output.hardState,
            snapshot: output.snapshotToInstall.map { takeReceived($0.last) },
            entries: output.entriesToAppend,
            ticket: output.ticket,
            messages: output.messagesAfterPersist,
            isJoiner: core.directory.isJoiner,
            consensus: myself
        )
        writer.send(.write(write))
    }

    /// Prepares for a leader's snapshot. Submitted commands fail with an unknown outcome, because the snapshot does not
    /// reveal which of them it includes.
    private mutating func beginInstall() {
        applier.send(.awaitRestore)
        for completion in proposals.takeSubmitted() { completion.fail(.unknown(.snapshotReceived)) }
    }

    private mutating func takeReceived(_ position: LogPosition) -> SealedSnapshot {
        guard let place = transfers.received.firstIndex(where: { $0.info.position == position }) else {
            preconditionFailure("a snapshot is installed that has not arrived: \(position)")
        }
        return transfers.received.remove(at: place)
    }

    private mutating func apply(_ entries: [LogEntry], _ myself: ActorRef<ConsensusMessage>) {
        var completions: [Completion?] = []
        completions.reserveCapacity(entries.count)
        for entry in entries { completions.append(completion(of: entry)) }
        let lastTerm = entries[entries.count - 1].term
        // Usually no notification is needed, because the applied index is read with the next batch.
        let reportsTo = core.isHalfUnapplied ? myself : nil
        applier.send(.apply(entries, completions: completions, reportsTo: reportsTo))
        for sequence in proposals.lostCommands(committed: lastTerm) { submit(sequence) }
    }

    private mutating func completion(of entry: LogEntry) -> Completion? {
        guard entry.kind == .command, let id = ProposalHeader.id(of: entry.payload), id.process == process else {
            return nil
        }
        return proposals.complete(id.sequence)
    }

    func warn(_ text: String) { onEvent(.warning(text)) }

    private mutating func announce(_ event: RaftEvent) {
        if case .roleChanged(.leader, _) = event { ticking.leadership = (status.logTime, now) }
        publishStatus()
        onEvent(event)
        switch event {
        case .leaderChanged(let leader?, let term):
            if term == observed.leaders.term, let other = observed.leader, other != leader {
                onEvent(.secondLeader(leader, after: other, in: term))
            }
            observed.leader = leader
            if term > observed.leaders.term { observed.leaders = (observed.leaders.count + 1, term) }
            membership.leaderChanged(to: leader)
            leaderFound()
        case .transferAborted:
            membership.transferAborted()
            for sequence in proposals.waiting() { submit(sequence) }
        case .configurationChanged: followVoters()
        case .leaderChanged(nil, _): leaderWait.reset()
        case .roleChanged, .diskStalled, .lossFound, .quarantineOver, .foundersAwaited,
            .snapshotDamaged, .warning, .error:
            break
        }
    }

    private mutating func inspect(isTracing: Bool, at nanoseconds: UInt64) -> ConsensusInspection {
        observed.trace = isTracing ? observed.trace ?? ConsensusTrace(isLeading: core.role == .leader) : nil
        var inspection = ConsensusInspection(core, applied: status.appliedIndex)
        inspection.catchUp = status.current.catchUp?.description
        inspection.leaderChanges = observed.leaders.count
        inspection.pendingProposals = proposals.count
        inspection.clock = nanoseconds / 1000
        inspection.trace = observed.trace
        observed.trace?.steps = []
        return inspection
    }

    /// Nil unless this server leads.
    private var silence: PeerSilence? {
        guard core.role == .leader else { return nil }
        let tick = options.tick.nanoseconds
        var silence = PeerSilence()
        for peer in core.peerStatus {
            silence.unanswered[peer.id] = UInt64(peer.silentTicks) * tick
            silence.outOfDate[peer.id] = UInt64(max(peer.silentTicks, peer.snapshotTicks)) * tick
        }
        return silence
    }

    private mutating func publishStatus() {
        let standing = core.standing
        let unlinked = core.configuration.members.filter { $0 != core.id && !links.reaches($0) }
        let transport = outbox.transport
        let encrypted = transport.encryption == .off ? [] : core.configuration.members.filter(transport.isEncrypted)
        status.update {
            $0.follow(core, standing)
            $0.incomingSnapshotBytes = transfers.incomingBytes
            $0.encryptedPeers = encrypted
            $0.unlinked = unlinked
        }
        status.setLatestPlausibleTerm(core.latestPlausibleTerm)
        guard standing != observed.standing else { return }
        observed.standing = standing
        onStanding(standing)
    }
}
