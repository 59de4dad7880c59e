internal import Conclave
internal import ConclaveLinearizability
internal import ConclaveNet
internal import ConclavePlantedBugs
internal import ConclaveRaft
internal import RaftCore
internal import Synchronization

/// Runs all checkers of a simulated cluster after each step of a server, unless nothing that they look at has changed.
///
/// `Checker` in RaftScenario repeats Raft's invariants for scripted scenarios, where it can read all cores and disks
/// after each step. The checkers here see only what running servers write, send and report. The two implementations are
/// independent, so that they do not share bugs.
final class RaftWatch: Sendable {
    /// What the checkers inspect. The last position stands for the whole log (log matching, Raft §5.3).
    fileprivate struct CheckedState: Equatable {
        let role: RaftRole
        let hardState: RaftHardState
        let commit: LogIndex
        let applied: LogIndex
        let persisted: LogIndex
        let logStart: LogPosition
        let last: LogPosition
        let snapshot: LogIndex
        let configuration: LogIndex
        let isQuarantined: Bool

        init(_ core: borrowing RaftCore, applied: LogIndex) {
            role = core.role
            hardState = core.hardState
            commit = core.commitIndex
            self.applied = applied
            persisted = core.persistedIndex
            logStart = core.logStart
            last = core.lastPosition
            snapshot = core.snapshotIndex
            configuration = core.configurationIndex
            isQuarantined = core.isQuarantined
        }
    }

    /// It is not copyable, because a debug build would copy it for each call.
    private struct Checkers: ~Copyable {
        var elections = ElectionSafetyChecker()
        var logs = LogMatchingChecker()
        var committed = CommittedEntriesChecker()
        var leaders = LeaderCommitChecker()
        var disks = DurabilityChecker()
        var promises = PromiseChecker()
        var membership = MembershipChecker()
        var progress = ProgressChecker()
        var leases = LeaseChecker()
        var applied = StateMachineSafetyChecker()
        var states = ReplicaStateChecker()
        var effects = AtMostOnceChecker()
        var oracle = ClientOracle()
        var identities = IdentityChecker()
        /// The first violation. Nothing is checked after it.
        var violation: String?
        /// The roles after the previous step, to notice elections.
        var roles = NumberedTable<NodeID, RaftRole>()
        /// What was last checked of each server. Removed when a checker has new information about the server.
        var lastChecked = NumberedTable<NodeID, CheckedState>()
        /// The latest configuration that a server has known as committed.
        var members = (index: LogIndex.zero, configuration: Configuration.unknown)
    }

    private let checkers = Mutex(Checkers())
    /// Maps each server with an unnoticed data loss to the only peer that it may exchange messages with.
    private let onlyPartners = Mutex<[NodeID: NodeID]>([:])
    private let onViolation: @Sendable (String) -> Void
    let faultInjection: FaultInjection
    private let story: RunStory?
    private let reusesIDs: Bool

    /// - Parameters:
    ///   - reusesIDs: whether the servers have the numbers of `Installation`.
    ///   - snapshot: the end of the snapshot from which the cluster was restored.
    init(
        faultInjection: FaultInjection,
        story: RunStory? = nil,
        reusesIDs: Bool = false,
        after snapshot: LogPosition = .start,
        onViolation: @escaping @Sendable (String) -> Void
    ) {
        self.reusesIDs = reusesIDs
        self.story = story
        self.faultInjection = faultInjection
        self.onViolation = onViolation
        checkers.withLock { $0.committed = CommittedEntriesChecker(after: snapshot) }
    }

    func probe(of id: NodeID, syncsInBackground: Bool = false) -> some ServerProbe {
        WatchedServer(id, self, syncsInBackground: syncsInBackground)
    }

    var isOver: Bool { checkers.withLock { $0.violation != nil } }

    var counts: (commits: Int, elections: Int) {
        checkers.withLock { ($0.applied.count, $0.elections.electionCount) }
    }

    var commitIndex: LogIndex { checkers.withLock { LogIndex(UInt64($0.committed.count)) } }
    var committedConfiguration: Configuration { checkers.withLock { $0.members.configuration } }

    private func check(_ body: (inout Checkers) -> String?) {
        let violation = checkers.withLock { checkers -> String? in
            guard checkers.violation == nil else { return nil }
            checkers.violation = body(&checkers)
            return checkers.violation
        }
        if let violation { onViolation(violation) }
    }

    // MARK: Servers

    fileprivate func restored(_ state: RestoredState, by id: NodeID) {
        check { checkers in
            checkers.disks.restored(state, by: id)
            checkers.committed.restarted(id)
            checkers.leaders.restarted(id)
            checkers.progress.restarted(id)
            checkers.leases.restarted(id, state.hardState)
            checkers.roles[id] = .follower
            checkers.lastChecked[id] = nil
            return nil
        }
    }

    fileprivate func didStart(_ core: RaftCore, on id: NodeID) {
        let core = NumberedCore(core: core, id: id, reusesIDs: reusesIDs)
        check { checkers in
            checkers.membership.restarted(core)
            checkers.identities.look(at: core)
            return checkers.promises.look(at: core) ?? checkers.committed.look(at: core)
        }
    }

    func ended(_ id: NodeID) {
        check { checkers in
            checkers.disks.ended(id)
            return nil
        }
    }

    /// The server has lost its data and its promises. From now on, the others must refuse it (rule P28).
    func wiped(_ id: NodeID) {
        check { checkers in
            checkers.promises.released(id)
            checkers.disks.wiped(id)
            checkers.identities.wiped(id)
            checkers.lastChecked.removeAll()
            return nil
        }
    }

    /// The server's disk has lost a part of its promises, and only `leader` can detect the loss. Until `reachesAll`,
    /// the server exchanges messages with the leader only.
    func forgot(_ id: NodeID, talkingOnlyTo leader: NodeID) {
        onlyPartners.withLock { $0[id] = leader }
        check { checkers in
            checkers.promises.forgot(id)
            checkers.disks.wiped(id)
            checkers.lastChecked.removeAll()
            return nil
        }
    }

    func reachesAll(_ id: NodeID) { onlyPartners.withLock { $0[id] = nil } }

    fileprivate func lets(_ one: NodeID, talkTo other: NodeID) -> Bool {
        onlyPartners.withLock { partners in
            if let partner = partners[one], partner != other { return false }
            if let partner = partners[other], partner != one { return false }
            return true
        }
    }

    fileprivate func heard(_ sender: NodeID, by receiver: NodeID) {
        check { $0.identities.heard(sender, by: receiver) }
    }

    fileprivate func look(at core: borrowing RaftCore, on id: NodeID, applied: LogIndex) {
        let state = CheckedState(core, applied: applied)
        let isUnchanged = checkers.withLock { $0.violation != nil || $0.lastChecked[id] == state }
        if !isUnchanged { look(at: NumberedCore(core: copy core, id: id, reusesIDs: reusesIDs), state) }
    }

    private func look(at core: NumberedCore, _ state: CheckedState) {
        check { checkers in
            checkers.lastChecked[core.id] = state
            if state.configuration > checkers.members.index, state.configuration <= state.commit {
                checkers.members = (state.configuration, core.configuration)
            }
            if core.role != checkers.roles.updateValue(core.role, forKey: core.id), core.role == .leader {
                if let violation = checkers.elections.elected(core.id, in: core.term)
                    ?? checkers.committed.elected(core)
                {
                    return violation
                }
            }
            checkers.identities.look(at: core)
            return checkers.committed.look(at: core) ?? checkers.leaders.look(at: core)
                ?? checkers.disks.look(at: core) ?? checkers.promises.look(at: core)
                ?? checkers.membership.look(at: core) ?? checkers.progress.look(at: core, applied: state.applied)
        }
    }

    /// Checks the promises behind leases.
    fileprivate func lookAtLease(of core: RaftCore, on id: NodeID, after input: CoreInput) {
        var isTransfer = false
        var isLeadersWord = false
        if case .message(let message) = input {
            switch message.kind {
            case .timeoutNow, .voteRequest(_, isTransfer: true): isTransfer = true
            case .appendEntries, .installSnapshot:
                isLeadersWord = message.term == core.term && message.from == core.leader
            default: break
            }
        }
        check { checkers in
            if isLeadersWord { checkers.leases.heard(id, at: core.now) }
            if core.role == .leader, core.holdsLease,
                let violation = checkers.leases.holdsLease(
                    id,
                    in: core.term,
                    lastCommitIn: checkers.committed.lastCommitTerm
                )
            {
                return violation
            }
            return checkers.leases.look(
                at: id,
                core.hardState,
                now: core.now,
                timeout: UInt64(core.timing.electionTicks.lowerBound),
                // A follower records its leader as its vote, which cannot elect another server.
                isTransfer: isTransfer || core.hardState.vote == core.leader
            )
        }
    }

    fileprivate func willWrite(_ snapshot: LogPosition?, _ entries: [LogEntry], by id: NodeID) {
        check { checkers in
            var violation: String?
            var logs = checkers.logs
            checkers.logs = LogMatchingChecker()
            checkers.disks.willWrite(snapshot: snapshot, entries, by: id) { entry, previousTerm in
                violation = violation ?? logs.written(entry, behind: previousTerm, by: id)
            }
            checkers.logs = logs
            return violation
        }
    }

    fileprivate func didWrite(_ id: NodeID) {
        check { checkers in
            if checkers.disks.didWrite(id) { checkers.lastChecked[id] = nil }
            return nil
        }
    }

    /// Records the vote or acknowledgement in a message when it leaves the server.
    func promised(_ message: RaftMessage, by server: NodeID? = nil) {
        let server = server ?? message.from
        story?.record(message)
        check { checkers in
            switch message.kind {
            case .voteResponse(granted: true):
                checkers.lastChecked[server] = nil
                return checkers.promises.voted(server, for: message.to, in: message.term)
            case .appendAccepted(let match, _, _):
                if checkers.promises.acknowledged(server, upTo: match, in: message.term) {
                    checkers.lastChecked[server] = nil
                }
                return nil
            default: return nil
            }
        }
    }

    // MARK: Clients

    func applied(_ applied: RegisterMachine.Applied, by id: NodeID) {
        check { checkers in
            let isFirst = applied.place == checkers.applied.count
            let violation = checkers.applied.applied(applied.command, at: applied.place, by: id)
            guard violation == nil, isFirst else { return violation }
            switch applied.call {
            case .write(let value), .compareAndSet(_, let value):
                checkers.oracle.written(value, to: applied.key, at: applied.place)
            case .read, .delete: break
            }
            return checkers.effects.applied(applied.command, at: applied.place)
        }
    }

    /// Records an applied command that need not be unique.
    func applied(_ command: ArraySlice<UInt8>, at place: Int, by id: NodeID) {
        check { $0.applied.applied(command, at: place, by: id) }
    }

    func has(stateHash: UInt64, after count: Int, of id: NodeID) {
        check { $0.states.look(at: stateHash, after: count, of: id) }
    }

    /// The place of the latest write that a read must see if it begins now.
    func floor(of key: String) -> Int { checkers.withLock { $0.oracle.floor(of: key) } }

    func answered(_ answer: RegisterModel.Answer, to call: RegisterModel.Call, of key: String, floor: Int) {
        check { checkers in
            switch (call, answer) {
            case (.read, .value(let value)): checkers.oracle.read(value, of: key, floor: floor)
            case (.write(let value), _), (.compareAndSet(_, let value), .swapped(true)):
                checkers.oracle.acknowledged(value, to: key)
            default: nil
            }
        }
    }
}

/// The probe for one start of a server. Also plants bugs.
private final class WatchedServer: ServerProbe {
    private let id: NodeID
    private let watch: RaftWatch
    private let faultInjection: FaultInjection
    private let before = Mutex<RaftCore?>(nil)
    let syncsInBackground: Bool

    init(_ id: NodeID, _ watch: RaftWatch, syncsInBackground: Bool) {
        self.id = id
        self.syncsInBackground = syncsInBackground
        self.watch = watch
        faultInjection = watch.faultInjection
    }

    var isOver: Bool { watch.isOver }
    var reportsWritesEarly: Bool { faultInjection.reportsWritesEarly }

    func sendsBeforePersist(_ message: RaftMessage) -> Bool { faultInjection.sendsBeforePersist(message) }

    func willRestore(_ state: inout RestoredState) {
        watch.restored(state, by: id)
        state = faultInjection.restored(state)
    }

    func didStart(_ core: RaftCore) { watch.didStart(core, on: id) }

    func willReceive(_ message: RaftMessage, _ core: RaftCore) -> RaftMessage? {
        faultInjection.changeMessage(message, core)
    }

    func willHandle(_ input: CoreInput, _ core: inout RaftCore) {
        guard faultInjection.afterInput != nil else { return }
        before.withLock { $0 = core }
        faultInjection.beforeInput(input, &core)
    }

    func didHandle(_ input: CoreInput, _ core: inout RaftCore, applied: LogIndex) {
        if let afterInput = faultInjection.afterInput {
            afterInput(input, before.withLock { $0.take() } ?? core, &core)
        }
        watch.look(at: core, on: id, applied: applied)
        if core.timing.leaseDriftPercent != nil { watch.lookAtLease(of: core, on: id, after: input) }
    }

    func willWrite(_ hardState: RaftHardState?, snapshot: LogPosition?, _ entries: [LogEntry]) {
        watch.willWrite(snapshot, entries, by: id)
    }

    func didWrite() { watch.didWrite(id) }
}

/// Records the votes and acknowledgements that a server sends.
final class WatchedTransport: Transport {
    private let id: NodeID
    private let transport: any Transport
    private let watch: RaftWatch

    init(of id: NodeID, _ transport: any Transport, _ watch: RaftWatch) {
        self.id = id
        self.transport = transport
        self.watch = watch
    }

    var connectsOnSend: Bool { transport.connectsOnSend }
    var reachesOtherHosts: Bool { transport.reachesOtherHosts }

    func start<Message>(under context: borrowing Context<Message>, sink: any TransportSink) throws {
        try transport.start(under: context, sink: WatchedSink(id: id, sink: sink, watch: watch))
    }

    func incarnation(of peer: NodeID) -> UInt64? { transport.incarnation(of: peer) }

    func setPeers(_ peers: [NodeID: HostAddress]) { transport.setPeers(peers) }
    func redial(_ peer: NodeID) -> Bool { transport.redial(peer) }

    func send(_ frame: [UInt8], to receiver: NodeID) {
        recordPromise(in: frame)
        transport.send(frame, to: receiver)
    }

    func sendUrgent(_ frame: [UInt8], to receiver: NodeID) {
        recordPromise(in: frame)
        transport.sendUrgent(frame, to: receiver)
    }

    private func recordPromise(in frame: [UInt8]) {
        if WireCodec.isPromise(frame),
            case .raft(let message)? = try? frame.withUnsafeBytes({ try WireCodec.decode($0) })
        {
            watch.promised(message, by: id)
        }
    }
}

/// Records whose votes and acknowledgements reach a server.
private struct WatchedSink: TransportSink {
    let id: NodeID
    let sink: any TransportSink
    let watch: RaftWatch

    func refusal(of handshake: Handshake, isInbound: Bool) -> Handshake.Refusal? {
        watch.faultInjection.admitsWipedServers ? nil : sink.refusal(of: handshake, isInbound: isInbound)
    }

    func interpret(_ refusal: Handshake.Refusal, by other: Handshake, isInbound: Bool) -> Handshake.Refusal {
        sink.interpret(refusal, by: other, isInbound: isInbound)
    }

    func trustsSource(of handshake: Handshake) -> Bool { sink.trustsSource(of: handshake) }
    func linkUp(_ peer: NodeID, incarnation: UInt64) { sink.linkUp(peer, incarnation: incarnation) }
    func linkDown(_ peer: NodeID, _ reason: LinkFailure) { sink.linkDown(peer, reason) }
    func bytesArrived(from peer: NodeID) { sink.bytesArrived(from: peer) }
    func bytesDelivered(to peer: NodeID) { sink.bytesDelivered(to: peer) }

    func received(_ frame: UnsafeRawBufferPointer, from peer: NodeID, incarnation: UInt64?) throws {
        guard watch.lets(peer, talkTo: id) else { return }
        if WireCodec.isPromise(frame) { watch.heard(peer, by: id) }
        try sink.received(frame, from: peer, incarnation: incarnation)
    }
}
