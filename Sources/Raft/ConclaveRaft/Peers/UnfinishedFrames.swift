import Conclave
import RaftCore

/// Limits the memory of the unfinished frames at the peers' port.
///
/// The connections of each peer share one limit, and those of all strangers another, so no stranger can close a peer's
/// link. One frame of any length always fits. A connection beyond the limit is closed and does not wait, because the
/// others may never finish their frames.
final class UnfinishedFrames: Sendable {
    /// A frame may grow while the others of its group take at most this much.
    static let limitBytes = 16 << 20

    /// By peer; nil for the strangers. Invariant: no value is 0.
    private let bytes = Guarded<[NodeID?: Int]>([:])

    /// See `AcceptedPeer.holdsUnfinished`.
    func add(_ addedBytes: Int, ownBytes: Int, of peer: NodeID?) -> Bool {
        bytes.withLock { bytes in
            let total = bytes[peer, default: 0] + addedBytes
            bytes[peer] = total > 0 ? total : nil
            return addedBytes < 0 || total - ownBytes <= Self.limitBytes
        }
    }
}
