import Conclave
import ConclaveClusterState

/// Decides when the calls that a server had accepted at some moment have ended. Later calls do not delay that.
struct CallFlush {
    let reply: Reply<Void>
    /// Above the numbers of these calls. `.max` while a front may still hold one.
    var end = UInt64.max
    private let patience: Nanoseconds
    private var oldest: (number: UInt64, since: Nanoseconds)?

    /// - Parameter patience: how long one call may be the oldest. It may wait for a kind that no server hosts.
    init(_ reply: Reply<Void>, patience: Nanoseconds) {
        self.reply = reply
        self.patience = patience
    }

    /// - Parameter number: of the oldest call that has not ended.
    mutating func isOver(oldest number: UInt64?, at now: Nanoseconds) -> Bool {
        guard let number, number < end else { return end != .max }
        if let oldest, oldest.number == number { return now >= oldest.since + patience }
        oldest = (number, now)
        return false
    }
}
