import ConclaveClusterState
import RaftCore

/// Decides which memberships the leader suspends and evicts. A pure value; times are this server's nanoseconds.
///
/// Only the wait before an eviction matters for safety. A wrong suspension kills the server's named actors, and
/// moves its singletons and shards.
struct LeaderWatch {
    private let id: NodeID
    private let times: LeaseTimes
    /// When this process first saw each suspension applied, by epoch. The commit was earlier, whichever server led.
    private var suspendedAt: [UInt64: Nanoseconds] = [:]
    /// The reports that have arrived without a gap. After an election or a pause, earlier silence proves nothing.
    private var reports: (first: Nanoseconds, last: Nanoseconds)?
    /// The latest time at which the previous leader may have been in contact.
    private var formerLeader: (id: NodeID, heardAt: Nanoseconds)?

    init(id: NodeID, times: LeaseTimes) {
        self.id = id
        self.times = times
    }

    /// `leader` has confirmed a renewal.
    mutating func heard(from leader: NodeID, at now: Nanoseconds) {
        if leader != id { formerLeader = (leader, now + times.renewal) }
    }

    /// The epochs to suspend. Call it at each tick while this server leads.
    /// - Parameter silence: see `PeerSilence.outOfDate`.
    mutating func suspects(in memberships: [MembershipEntry], silence: [NodeID: Nanoseconds], at now: Nanoseconds)
        -> [UInt64]
    {
        let first = reports.flatMap { now - $0.last <= 3 * times.tick ? $0.first : nil } ?? now
        reports = (first, now)
        let watched = now - first
        return memberships.filter { membership in
            guard membership.phase != .suspended, membership.server != id else { return false }
            // A server without a report was removed.
            guard let silent = silence[membership.server] else { return true }
            if min(silent, watched) >= times.operationTimeout { return true }
            // The silence of a failed leader began before the election. It gets three heartbeats to answer.
            guard let formerLeader, formerLeader.id == membership.server else { return false }
            return watched >= 3 * times.tick && silent >= watched
                && now >= formerLeader.heardAt + times.operationTimeout
                && first < formerLeader.heardAt + times.lease
        }.map(\.epoch)
    }

    /// The epochs whose leases are certainly over, and when the next one will be. Call it after each change.
    mutating func evictions(in memberships: [MembershipEntry], at now: Nanoseconds) -> (
        due: [UInt64], next: Nanoseconds?
    ) {
        var seen = [UInt64: Nanoseconds]()
        var due = [UInt64]()
        var next: Nanoseconds?
        for membership in memberships where membership.phase == .suspended {
            let since = suspendedAt[membership.epoch] ?? now
            seen[membership.epoch] = since
            let wait = membership.leaseNanoseconds + LeaseTimes(lease: membership.leaseNanoseconds).margin
            if now >= since + wait {
                due.append(membership.epoch)
            } else {
                next = min(next ?? .max, since + wait)
            }
        }
        suspendedAt = seen
        return (due, next)
    }
}
