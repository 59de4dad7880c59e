package import Conclave
import ConclaveNet
package import RaftCore
import Synchronization

/// Writes the TLS failures of one port's links to the system's log. Any thread may use it.
///
/// A failure may be an attack, so it is a warning even if the link has recovered, once a minute for each peer and kind.
package final class TLSFailureLog: Sendable {
    private struct Subject: Hashable {
        let peer: NodeID
        let isInbound: Bool
        /// A peer that stops causes this kind, which must not hide the others.
        let isUnanswered: Bool
    }

    private let id: NodeID
    private let links: String
    private let clock: ActorClock
    private let lines: Topic<LogLine>
    /// Only peers that were dialled or have authenticated add entries.
    private let warnings = Mutex<[Subject: WarningLimit]>([:])

    /// - Parameter links: what the lines call a link, such as "the link".
    package init(_ id: NodeID, links: String, in system: ActorSystem) {
        self.id = id
        self.links = links
        clock = system.clock
        lines = system.logLines
    }

    /// Returns false for other events.
    @discardableResult
    package func note(_ event: NetworkEvent) -> Bool {
        switch event {
        case .linkFailed(let peer, .encryption(let error), _): log(error, of: peer, isInbound: false)
        case .peerConnectionEnded(let peer?, .encryption(let error)): log(error, of: peer, isInbound: true)
        default: return false
        }
        return true
    }

    private func log(_ error: TLSError, of peer: NodeID, isInbound: Bool) {
        let subject = Subject(peer: peer, isInbound: isInbound, isUnanswered: error == .unanswered)
        let now = clock.now.nanoseconds
        let isNews = warnings.withLock { $0[subject, default: WarningLimit()].allows(at: now, every: 60_000_000_000) }
        let text = "\(id): \(links) \(isInbound ? "from" : "to") \(peer) failed: \(error)"
        lines.publish(LogLine(isNews ? .warning : .debug, text, event: "raft", ["node": "\(id)"]))
    }
}
