import RaftCore
import Synchronization

/// Counts the open connections of a transport, to tell with which peers all traffic is encrypted.
final class LinkCensus: Sendable {
    private struct Counts: Equatable {
        /// Connections to the peer.
        var encrypted = 0
        /// Connections to or from the peer.
        var plain = 0
    }

    /// Invariant: only peers with a connection that counts have an entry.
    private let counts = Mutex<[NodeID: Counts]>([:])

    /// Adds 1 for a connection that has opened, or -1 for one that has closed.
    func add(_ change: Int, to peer: NodeID, isEncrypted: Bool) {
        counts.withLock { counts in
            var own = counts[peer] ?? Counts()
            if isEncrypted { own.encrypted += change } else { own.plain += change }
            counts[peer] = own == Counts() ? nil : own
        }
    }

    /// Like `add(_:to:isEncrypted:)`, for a connection that the peer has made.
    func add(_ change: Int, from peer: NodeID, isEncrypted: Bool) {
        if !isEncrypted { add(change, to: peer, isEncrypted: false) }
    }

    /// Whether the link to the peer is up and encrypted, and no plain connection from it is open.
    func isEncrypted(_ peer: NodeID) -> Bool {
        counts.withLock { $0[peer].map { $0.encrypted > 0 && $0.plain == 0 } ?? false }
    }
}
