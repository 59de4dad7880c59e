import Conclave
import ConclaveClusterState
import ConclaveRaft
import ConclaveRemote
import RaftCore

/// The membership actor's part in graceful stops: the steps of its own server, and the answers to other servers.
///
/// A server that stops *closes*: it tells its peers, whose routers then pause and report `drained`. That needs no
/// commit, and its durable actors keep running. If the queue to a peer has no space for that notice, the server also
/// commits `retire`, which pauses the routers too, but moves its durable actors at once.
struct Handover {
    /// What `GracefulStop` asks for, in this order.
    enum Step: Comparable, Sendable {
        /// Done when no peer's router sends to this server's singletons any more.
        case close
        /// Both are done when no singleton runs here.
        case endSingletons, hurry
        case leave
        case passLeadership
    }

    typealias MembershipContext = Context<MembershipActor.Message>

    private let local: LocalServer
    private let localStatus: LocalStatus
    private let replica: LocalReplica
    private let links: PeerLinks
    /// Nil until this server closes.
    private(set) var step: Step?
    private var reply: Reply<Void>?
    /// The peers whose queues had no space for the notice.
    private var uninformed: [ServerProcess] = []
    /// The peers that have not said in this association that they are open. Their notice could come too late.
    private var unconfirmed: Set<NodeID> = []
    /// The attempts to pass on the leadership.
    private var transfer = (count: 0, nextAt: Nanoseconds(0))
    /// The last epoch of this server that each server has drained.
    private var drainedBy: [NodeID: UInt64] = [:]
    /// The last epoch of each server that this one has drained, and reported in the current association.
    private var drainedFor: [NodeID: UInt64] = [:]

    init(_ local: LocalServer, _ localStatus: LocalStatus, _ replica: LocalReplica, _ links: PeerLinks) {
        self.local = local
        self.localStatus = localStatus
        self.replica = replica
        self.links = links
    }

    var isLeaving: Bool { step.map { $0 >= .leave } ?? false }

    var reachesUninformedPeer: Bool { uninformed.contains { localStatus.reaches($0.server, process: $0.process) } }

    /// Whether this server's routers may send to the member.
    ///
    /// Those to its own singletons pause last. A peer's router may wait for room in one that asks another.
    func isOpen(_ member: MembershipEntry) -> Bool {
        if member.holder == local.own, step == .close { return member.phase != .suspended }
        return localStatus.isOpen(member) && !unconfirmed.contains(member.server)
    }

    // MARK: Events

    mutating func take(_ step: Step, _ reply: Reply<Void>, _ singletons: Singletons) {
        let isFirst = exchange(&self.step, with: step) == nil
        self.reply = reply
        // A wait that is given up at once may not have begun its step.
        if isFirst { close() }
        switch step {
        case .close, .endSingletons, .passLeadership: break
        case .hurry: singletons.tellHosts(.hurry)
        case .leave: localStatus.shared.withLock { $0.lease.surrender() }
        }
    }

    private mutating func close() {
        recordClosing(local.own, epoch: localStatus.epoch ?? 0)
        for (server, process) in localStatus.shared.withLock({ $0.peers }).sorted(by: { $0.key < $1.key }) {
            announce(to: ServerProcess(server: server, process: process))
        }
    }

    /// Does nothing unless this server has closed. If the association has ended, the next one repeats the notice.
    private mutating func announce(to peer: ServerProcess) {
        guard let own = localStatus.shared.withLock({ $0.closing[local.id] }) else { return }
        let notice = PeerMessage.closing(server: local.id.rawValue, process: own.process, epoch: own.epoch)
        if links.remote.inbox(at: peer.server).offer(notice) != nil, !uninformed.contains(peer) {
            uninformed.append(peer)
        }
    }

    func recordClosing(_ process: ServerProcess, epoch: UInt64) {
        let earlier = localStatus.shared.withLock {
            $0.closing.updateValue((process.process, epoch), forKey: process.server)
        }
        if earlier == nil { local.log(.info, "\(process.server) is stopping", ["peer": "\(process.server)"]) }
    }

    mutating func recordDrained(by server: NodeID, epoch: UInt64) { drainedBy[server] = epoch }

    /// - Parameter process: nil if the association has ended.
    mutating func associationChanged(with server: NodeID, process: UInt64?, _ context: borrowing MembershipContext) {
        drainedFor[server] = nil
        unconfirmed.remove(server)
        guard let process else { return }
        unconfirmed.insert(server)
        confirm(server, context)
        localStatus.shared.withLock { if $0.closing[server]?.process != process { $0.closing[server] = nil } }
        announce(to: ServerProcess(server: server, process: process))
    }

    func confirm(_ server: NodeID, _ context: borrowing MembershipContext) {
        guard unconfirmed.contains(server) else { return }
        context.ask(links.remote.inbox(at: server), timeout: .never, { .question(.hasClosed, to: server, $0) }) {
            .confirmed(server, hasClosed: try? $0.get())
        }
    }

    /// - Parameter hasClosed: nil if the queue to the peer was full, or the association has ended.
    mutating func confirmed(_ server: NodeID, hasClosed: Bool?, _ context: borrowing MembershipContext) {
        if hasClosed == nil { context.after(.nanoseconds(local.times.tick), send: .confirm(server)) }
        if hasClosed == false { unconfirmed.remove(server) }
    }

    // MARK: After each batch

    /// Tells the servers that stop that this one's routers are paused. The report follows their messages on the wire.
    mutating func reportDrained(
        _ ownership: Ownership,
        _ singletons: Singletons,
        _ context: borrowing MembershipContext
    ) {
        var stopping = localStatus.shared.withLock { $0.closing }
        for member in ownership.memberships where member.phase == .retiring {
            stopping[member.server] = (member.process, member.epoch)
        }
        for (server, (process, epoch)) in stopping.sorted(by: { $0.key < $1.key }) where drainedFor[server] != epoch {
            guard server != local.id, localStatus.reaches(server, process: process), singletons.areDrained(for: server)
            else { continue }
            drainedFor[server] = epoch
            // If this fails, the association has ended. The next one repeats the report.
            context.run { [inbox = links.remote.inbox(at: server), own = local.id.rawValue] in
                try await inbox.sendWhenRoom(.drained(server: own, epoch: epoch))
            } then: { _ in
                .check
            }
        }
    }

    /// Answers `GracefulStop` if the current step is done.
    mutating func advance(_ ownership: Ownership, _ singletons: Singletons, _ context: borrowing MembershipContext) {
        guard let step else { return }
        followPeers(ownership)
        if step > .close {
            let isLast = replica.raft.status.current.configuration.members.allSatisfy(localStatus.isClosing)
            singletons.discardWithoutSuccessor(ownership, isLast: isLast)
        }
        guard reply != nil else { return }
        let own = ownership.membership(of: local.own)
        let isDone =
            switch step {
            case .close: !singletons.isRunningAny || senders(in: ownership).allSatisfy { drainedBy[$0] == own?.epoch }
            case .endSingletons, .hurry: !singletons.isRunningAny
            case .leave: own == nil || !localStatus.hasMajority || localStatus.isStranded
            case .passLeadership: own != nil || !transferLeadership(ownership, context.myself)
            }
        if isDone { reply.take()?() }
    }

    /// Includes the peers that have left and still pass on what their last turns have sent.
    private func senders(in ownership: Ownership) -> [NodeID] {
        let members = ownership.memberships.filter { $0.phase != .suspended }.map(\.holder)
        let leavers = localStatus.shared.withLock { $0.closing }.filter { ownership.membership(of: $0.key) == nil }
            .map { ServerProcess(server: $0.key, process: $0.value.process) }
        return (members + leavers).filter { localStatus.reaches($0.server, process: $0.process) }.map(\.server)
            .filter { $0 != local.id }
    }

    private func followPeers(_ ownership: Ownership) {
        let voters = replica.raft.status.current.voters
        // A server that has retired runs no durable actors.
        let isRetired = ownership.membership(of: local.own)?.phase == .retiring
        let hasNoHost = isRetired && !ownership.memberships.contains { $0.phase == .active }
        localStatus.shared.withLock { shared in
            let stoppedCount = voters.count { $0 != local.id && shared.closing[$0] != nil && shared.peers[$0] == nil }
            shared.isStranded = hasNoHost || stoppedCount > 0 && 2 * stoppedCount >= voters.count
        }
    }

    /// Returns false unless this server leads, and another voter could.
    private mutating func transferLeadership(_ ownership: Ownership, _ myself: ActorRef<MembershipActor.Message>)
        -> Bool
    {
        let raft = replica.raft.status.current
        let successors = raft.voters.filter { ownership.membership(of: $0).map(localStatus.isActive) == true }
        guard raft.role == .leader, !successors.isEmpty else { return false }
        guard local.now >= transfer.nextAt else { return true }
        // Raft knows which voter has the longest log, but not which one stops too.
        let target = successors.count == raft.voters.count - 1 ? nil : successors[transfer.count % successors.count]
        transfer = (transfer.count + 1, local.now + local.times.proposalRetry)
        replica.raft.administrate(.transferLeadership(to: target), AdminCompletion { _ in myself.send(.check) })
        return true
    }
}
