import Conclave
import ConclaveNet
import RaftCore

/// Delays the warning about a peer that has closed its link or refuses connections.
///
/// The servers of a healthy cluster start, stop and restart one after another. A pure value.
struct LinkOutages {
    enum Stage { case begins, lasts }

    private static let patience = Duration.seconds(5).nanoseconds

    /// The peers that are down and have had no warning, with the time of their first line.
    private var began: [NodeID: UInt64] = [:]

    /// Returns nil for other events.
    ///
    /// - Parameter isSelected: `LinkLogPolicy` has an entry for the event.
    mutating func stage(of event: NetworkEvent, isSelected: Bool, at now: UInt64) -> Stage? {
        switch event {
        case .linked(let peer, _): began[peer] = nil
        case .linkFailed(let peer, .closed, _) where isSelected, .linkFailed(let peer, .socket, _) where isSelected:
            began[peer] = now
            return .begins
        case .linkFailed(let peer, _, _) where !isSelected:
            guard let since = began[peer], now - since >= Self.patience else { return nil }
            began[peer] = nil
            return .lasts
        default: break
        }
        return nil
    }
}
