import Conclave

/// Decides when to report that a transfer makes progress: only if it takes long, and then several times per timeout.
package struct ProgressNotice: Sendable {
    private let intervalNanoseconds: UInt64
    /// When the transfer was first seen or last reported. Nil without a transfer.
    private var since: UInt64?

    /// - Parameter peerTimeout: see `PeerLink.Configuration.peerTimeout`.
    package init(peerTimeout: Duration) { intervalNanoseconds = (peerTimeout / 16).nanoseconds }

    /// Call this whenever bytes have moved. `isTransferring` says whether more are to follow.
    package mutating func isDue(isTransferring: Bool, at nanoseconds: UInt64) -> Bool {
        let isDue = since.map { nanoseconds - $0 >= intervalNanoseconds } ?? false
        if !isTransferring { since = nil } else if isDue || since == nil { since = nanoseconds }
        return isDue
    }
}
