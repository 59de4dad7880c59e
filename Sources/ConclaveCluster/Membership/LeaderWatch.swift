import RaftCore

/// Decides which tenures the leader suspends and evicts. A pure value; times are nanoseconds of this server's clock.
///
/// Only the wait before an eviction matters for safety. A wrong suspension costs a move.
struct LeaderWatch {
    private let id: NodeID
    private let times: LeaseTimes
    private let evictsEarly: Bool
    /// When this process first saw each suspension applied, by epoch. The commit was earlier, whichever server led.
    private var suspendedAt: [UInt64: UInt64] = [:]
    /// The reports that have arrived without a gap. After an election or a pause, earlier silence proves nothing.
    private var reports: (first: UInt64, last: UInt64)?
    /// The latest time at which the previous leader may have been in contact.
    private var formerLeader: (id: NodeID, heardAt: UInt64)?

    /// `evictsEarly` plants a bug.
    init(id: NodeID, times: LeaseTimes, evictsEarly: Bool = false) {
        self.id = id
        self.times = times
        self.evictsEarly = evictsEarly
    }

    /// `leader` has confirmed a renewal.
    mutating func heard(from leader: NodeID, at now: UInt64) {
        if leader != id { formerLeader = (leader, now + times.renewal) }
    }

    /// The epochs to suspend. Call it at each tick while this server leads.
    /// - Parameter silence: how long each other member of Raft has not answered.
    mutating func suspects(in tenures: [Tenure], silence: [NodeID: UInt64], at now: UInt64) -> [UInt64] {
        let first = reports.flatMap { now - $0.last <= 3 * times.tick ? $0.first : nil } ?? now
        reports = (first, now)
        let watched = now - first
        return tenures.filter { tenure in
            guard tenure.phase != .suspended, tenure.server != id else { return false }
            // A server without a report was removed.
            guard let silent = silence[tenure.server] else { return true }
            if min(silent, watched) >= times.patience { return true }
            // The silence of a failed leader began before the election. It gets three heartbeats to answer.
            guard let formerLeader, formerLeader.id == tenure.server else { return false }
            return watched >= 3 * times.tick && silent >= watched && now >= formerLeader.heardAt + times.patience
                && first < formerLeader.heardAt + times.lease
        }.map(\.epoch)
    }

    /// The epochs whose leases are certainly over, and when the next one will be. Call it whenever `tenures` changes.
    mutating func evictions(in tenures: [Tenure], at now: UInt64) -> (due: [UInt64], next: UInt64?) {
        var (seen, due, next) = ([UInt64: UInt64](), [UInt64](), UInt64?.none)
        for tenure in tenures where tenure.phase == .suspended {
            let since = suspendedAt[tenure.epoch] ?? now
            seen[tenure.epoch] = since
            let wait = tenure.leaseNanoseconds + LeaseTimes(lease: tenure.leaseNanoseconds).margin
            if evictsEarly || now >= since + wait {
                due.append(tenure.epoch)
            } else {
                next = min(next ?? .max, since + wait)
            }
        }
        suspendedAt = seen
        return (due, next)
    }
}
