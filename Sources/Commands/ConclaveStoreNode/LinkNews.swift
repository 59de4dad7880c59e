import Conclave
import ConclaveNet
import ConclaveRaft
import RaftCore

/// Logs changes of a server's links to other servers: each change once, even if the link keeps retrying.
struct LinkNews {
    private enum Standing: Equatable {
        case linked
        /// The link is down, but logging is deferred: the peer was never connected, or a recent loss was already
        /// logged.
        case awaited(since: Duration)
        case lost
        case refused(String)
    }

    /// Failures are not logged during this grace period, because peers may still be starting.
    private static let startingTime = Duration.seconds(1)
    /// A flapping link is logged once per interval.
    private static let unrest = Duration.seconds(10).nanoseconds
    /// A refusal or invalid frame is logged once per peer and interval.
    private static let repetition = Duration.seconds(60).nanoseconds
    /// Maximum complaints logged per `repetition`, because a hostile program can connect under any id.
    static let complaintLimit = 20

    private let id: NodeID
    private var links: [NodeID: Standing] = [:]
    private var losses: [NodeID: WarningLimit] = [:]
    /// Recent refusals and invalid frames, by peer and kind. Invariant: at most `complaintLimit`.
    private var complaints: [String: WarningLimit] = [:]

    init(of id: NodeID) { self.id = id }

    private var own: String { "server \(id.rawValue)" }

    /// Returns the line to log, if any. `now` can come from any monotonic clock.
    mutating func line(for event: NetworkEvent, at now: Duration) -> String? {
        switch event {
        case .linked(let peer, let hasConflictingTiming): return linked(peer, hasConflictingTiming, now)
        case .linkFailed(let peer, let failure, _): return failed(peer, failure, now)
        case .peerConnectionEnded(let peer, let failure): return ended(peer, failure, now)
        case .addressOverridden(let change):
            return "warning: \(own) \(change) from --peers. To reach it through a proxy, pass --routes"
        case .framesDropped, .listener: return nil
        }
    }

    private mutating func linked(_ peer: NodeID, _ hasConflictingTiming: Bool, _ now: Duration) -> String? {
        let before = links.updateValue(.linked, forKey: peer)
        if hasConflictingTiming {
            let text = """
                \(own) and server \(peer.rawValue) have times that contradict each other: the election timeout of one is shorter than two \
                heartbeats of the other, so a healthy leader is taken for dead. Start all servers with the same --heartbeat and \
                --election-timeout
                """
            return complain(text, text, now)
        }
        switch before {
        case .lost, .refused: return "\(own) is linked to server \(peer.rawValue) again"
        case .linked, .awaited, nil: return nil
        }
    }

    private mutating func failed(_ peer: NodeID, _ failure: LinkFailure, _ now: Duration) -> String? {
        let before = links[peer] ?? .awaited(since: now)
        switch failure {
        case .refused(let refusal): return change(peer, to: .refused(text(of: refusal, of: peer)))
        case .refusedByPeer(let refusal): return change(peer, to: .refused(text(of: refusal, by: peer)))
        case .moved, .stopped: return nil
        case .encryption(let error) where error != .unanswered:
            // This may be an attack, so it is logged even if the link's loss already was.
            let line = complain("TLS to \(peer)", "\(own) has no link to server \(peer.rawValue): \(error)", now)
            if line != nil { links[peer] = .lost } else if before == .linked { links[peer] = .awaited(since: now) }
            return line
        case .closed, .socket, .unresolved, .badFrame, .badPayload, .timeout, .silent, .unexpectedBytes, .encryption:
            break
        }
        switch before {
        case .linked:
            guard losses[peer, default: WarningLimit()].allows(at: now.nanoseconds, every: Self.unrest) else {
                links[peer] = .awaited(since: now)
                return nil
            }
            links[peer] = .lost
            return "\(own) has lost its link to server \(peer.rawValue) and tries again: \(failure)"
        case .awaited(let since):
            guard now - since >= Self.startingTime else {
                links[peer] = before
                return nil
            }
            links[peer] = .lost
            return "\(own) cannot reach server \(peer.rawValue) and tries again: \(failure)"
        case .lost, .refused: return nil
        }
    }

    private mutating func change(_ peer: NodeID, to standing: Standing) -> String? {
        guard links.updateValue(standing, forKey: peer) != standing, case .refused(let text) = standing else {
            return nil
        }
        return text
    }

    /// Handles a closed inbound connection. A normal close is not logged, because the outbound link notices it too.
    private mutating func ended(_ peer: NodeID?, _ failure: LinkFailure, _ now: Duration) -> String? {
        switch failure {
        case .refused(let refusal):
            let text = text(of: refusal, of: peer)
            return complain(text, text, now)
        case .refusedByPeer(let refusal):
            let text = text(of: refusal, by: peer)
            return complain(text, text, now)
        case .encryption:
            let sender = name(of: peer)
            return complain("\(sender) TLS", "\(own) closed a connection of \(sender): \(failure)", now)
        case .badFrame, .badPayload, .unexpectedBytes:
            let sender = name(of: peer)
            return complain("\(sender) frame", "\(own) closed a connection of \(sender): \(failure)", now)
        case .closed, .socket, .unresolved, .timeout, .silent, .moved, .stopped: return nil
        }
    }

    private mutating func complain(_ key: String, _ text: String, _ now: Duration) -> String? {
        complaints = complaints.filter { $0.value.isQuiet(at: now.nanoseconds) }
        guard complaints.count < Self.complaintLimit else { return nil }
        return complaints[key, default: WarningLimit()].allows(at: now.nanoseconds, every: Self.repetition) ? text : nil
    }

    // MARK: Texts

    private func name(of peer: NodeID?) -> String { peer.map { "server \($0.rawValue)" } ?? "an unknown program" }

    private func text(of refusal: LinkRefusal, of peer: NodeID?) -> String {
        refusal == .timing ? timingText(peer) : "\(own) refuses \(name(of: peer)): \(reason(refusal))"
    }

    private func text(of refusal: LinkRefusal, by peer: NodeID?) -> String {
        switch refusal {
        case .timing: timingText(peer)
        case .incarnation:
            """
            \(own) is refused by \(name(of: peer)): this id belonged to another data directory. If that one is lost, remove the \
            server and add it again: 'conclave remove \(id.rawValue)', start it with --join and an empty directory, \
            'conclave add \(id.rawValue) …'
            """
        default: "\(name(of: peer)) refuses \(own): \(reason(refusal))"
        }
    }

    private func reason(_ refusal: LinkRefusal) -> String {
        switch refusal {
        case .wrongSecret, .secretMissing: "\(refusal) with --cluster-secret-file"
        case .incarnation:
            "\(refusal). But if that server is healthy, this one has another cluster's data: move its directory away"
        case .encryptionMissing: "\(refusal) with --encryption"
        default: "\(refusal)"
        }
    }

    private func timingText(_ peer: NodeID?) -> String {
        """
        \(own) and \(name(of: peer)) refuse each other: one of them uses --lease-reads, and their times differ. Start all \
        servers with the same --lease-reads, --heartbeat and --election-timeout
        """
    }
}
