package import Conclave
import ConclaveNet
package import RaftCore
import Synchronization

/// Writes the events of one port's links to the system's log. Any thread may use it.
///
/// A link's event has the level `debug`, unless `LinkLogPolicy` selects it.
package final class LinkLog: Sendable {
    private let id: NodeID
    private let links: String
    private let clock: ActorClock
    private let lines: SystemLog
    private let policy = Mutex(LinkLogPolicy())
    private let outages = Mutex(LinkOutages())

    /// - Parameter links: what the lines call a link, such as "the link".
    package init(_ id: NodeID, links: String, in system: ActorSystem) {
        self.id = id
        self.links = links
        clock = system.clock
        lines = system.logLines
    }

    package func record(_ event: NetworkEvent) {
        let isSelected = updatePolicy(with: event)
        let now = clock.now.nanoseconds
        switch outages.withLock({ $0.stage(of: event, isSelected: isSelected, at: now) }) {
        case .begins: publish(event, .info)
        case .lasts: publish(event, .warning)
        case nil: publish(event, level(of: event, isSelected: isSelected))
        }
    }

    /// For a second port to the same peers, whose other events would repeat those of the first port.
    package func recordOnlyEncryption(_ event: NetworkEvent) {
        // The policy needs all events to know the state of each link.
        let isSelected = updatePolicy(with: event)
        switch event {
        case .linkFailed(_, .encryption, _), .peerConnectionEnded(_?, .encryption), .unencrypted:
            publish(event, level(of: event, isSelected: isSelected))
        default: break
        }
    }

    /// Returns whether the policy selects the event.
    private func updatePolicy(with event: NetworkEvent) -> Bool {
        let now = clock.now.nanoseconds
        return policy.withLock { $0.entry(for: event, at: now) } != nil
    }

    private func level(of event: NetworkEvent, isSelected: Bool) -> LogLine.Level {
        switch event {
        case .listener: .warning
        case _ where !isSelected: .debug
        case .linked: .info
        case .linkFailed(_, let failure, _) where failure.concernsSecret: .error
        default: .warning
        }
    }

    private func publish(_ event: NetworkEvent, _ level: LogLine.Level) {
        lines.publish(LogLine(level, "\(id): \(text(of: event))", event: "raft", ["node": "\(id)"]))
    }

    private func text(of event: NetworkEvent) -> String {
        switch event {
        case .linked(let peer, _): "\(links) to \(peer) is up"
        case .unencrypted(let peer, let cause): "\(links) to \(peer) is not encrypted: \(cause)"
        case .linkFailed(let peer, let failure, _): "\(links) to \(peer) failed: \(failure)"
        case .peerConnectionEnded(let peer?, let failure): "\(links) from \(peer) failed: \(failure)"
        case .peerConnectionEnded(nil, let failure): "a connection to this node ended: \(failure)"
        case .framesDropped(let peer, let total): "\(total) frames to \(peer) were discarded"
        case .addressOverridden(let change):
            "the node \(change). To reach it through a proxy, set `routes` in the options"
        case .listener(let event): "the listener for other nodes reports: \(event)"
        }
    }
}
