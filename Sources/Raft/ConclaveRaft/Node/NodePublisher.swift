import Conclave
import ConclaveRaftLog
import RaftCore
import Synchronization

/// Publishes what happens in a node: as events, and as lines for `ActorSystem.onLog`.
final class NodePublisher: NodeObserver {
    let events = Topic<RaftNodeEvent>()
    private let id: NodeID
    private let lines: SystemLog
    private let hasAwaitedFounders = Atomic(false)
    private let links: LinkLog
    private let stalls: StallLog?

    init(_ id: NodeID, stalls: StallLog? = nil, in system: ActorSystem) {
        self.id = id
        self.stalls = stalls
        lines = system.logLines
        links = LinkLog(id, links: "the link", in: system)
    }

    func log(_ level: LogLine.Level, _ text: String) { lines.publish(line(level, text)) }

    func line(_ level: LogLine.Level, _ text: String) -> LogLine {
        LogLine(level, "\(id): \(text)", event: "raft", ["node": "\(id)"])
    }

    func publish(_ event: RaftNodeEvent) {
        log(event.level, "\(event)")
        events.publish(event)
    }

    func opened(_ recovered: Recovered) { for note in recovered.notes { log(.warning, note) } }

    func failed(_ reason: ExitReason) { log(.error, "the node has stopped and must be restarted: \(reason)") }

    /// Ends the work that subscribers do on the leader. `status` is the last one before the stop.
    func stopped(as status: RaftStatus) {
        guard status.role == .leader else { return }
        events.publish(.roleChanged(.follower, term: status.term))
        events.publish(.leaderChanged(nil, term: status.term))
    }

    func record(_ standing: MemberStanding) { publish(.standingChanged(standing)) }

    func record(_ event: RaftEvent) {
        if let event = RaftNodeEvent(event) { return publish(event) }
        if case .warning(let text) = event { log(.warning, text) }
        if case .error(let text) = event { log(.error, text) }
        if event == .diskStalled { stalls?.record { line(.warning, $0) } }
        // The core repeats this event, so log it only once. Relaxed: no other data depends on the flag.
        if event == .foundersAwaited, !hasAwaitedFounders.exchange(true, ordering: .relaxed) {
            log(.info, "the node has no data and waits for all founders. If the cluster is new, start the others")
        }
    }

    func record(_ event: NetworkEvent) {
        links.record(event)
        if let peer = event.refusedForIncarnation { publish(.refused(by: peer)) }
        if let peer = event.differsInTiming { publish(.timingDiffers(from: peer)) }
        if case .linked(let peer, hasConflictingTiming: true) = event { publish(.timingConflicts(with: peer)) }
    }
}

extension RaftNodeEvent: CustomStringConvertible {
    /// A sentence for people to read.
    public var description: String {
        switch self {
        case .roleChanged(let role, let term): "the node is \(role) in term \(term.rawValue)"
        case .leaderChanged(let leader?, let term): "the leader in term \(term.rawValue) is \(leader)"
        case .leaderChanged(nil, let term): "no leader is known in term \(term.rawValue)"
        case .entriesLost: "the storage has lost acknowledged entries. The other nodes repair it"
        case .repaired: "the log is repaired"
        case .snapshotDamaged(let reason): "the snapshot is unreadable, and the node takes a new one: \(reason)"
        case .standingChanged(let standing): "the node's standing is \(standing)"
        case .refused(let peer):
            "\(peer) knows this id from different storage. If this node was replaced, only stop it. If its storage "
                + "was lost, remove the node and add it again"
        case .timingDiffers(let peer): "\(peer) is refused: its timing or lease options differ from this node's"
        case .timingConflicts(let peer): "the timing of \(peer) causes needless elections. Use the same on all nodes"
        }
    }

    fileprivate var level: LogLine.Level {
        switch self {
        case .roleChanged, .leaderChanged, .repaired, .standingChanged: .info
        case .entriesLost, .snapshotDamaged, .timingConflicts: .warning
        case .refused, .timingDiffers: .error
        }
    }
}
