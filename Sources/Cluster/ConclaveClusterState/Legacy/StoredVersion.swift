/// A `machineVersion` that all members are known to have, and what it lets the table and the servers do.
///
/// Without an ability, each command does exactly what it does in the release that lacks it, because servers of that
/// release may be members. So old logs replay alike. Other files ask for an ability, or for a code's `lowestVersion`.
@usableFromInline
package enum StoredVersion: UInt8, StoredCode, Sendable {
    /// Release 0.2.0.
    case v0
    /// Release 0.3.0. The first `host` command with fields raises the table to it.
    case v1
    /// Release 0.4.0. The first command that `upgradesTable` raises the table to it.
    case v2
    /// Release 0.5.0. The first `upkeep` of this version raises the table to it.
    case v3
    /// The first `follow` raises the table to it. So a cluster that follows no kind can return to release 0.5.0.
    case v4

    package static let latest = v4
    /// The version to which the servers raise the table by themselves.
    package static let automatic = v3

    mutating func raise(to version: Self) { if !includes(version) { self = version } }

    @inlinable func includes(_ version: Self) -> Bool { rawValue >= version.rawValue }

    package var needsUpgrade: Bool { !includes(.automatic) }

    package var recordsFields: Bool { includes(.v1) }
    /// Sends and timers keep their times, and the log checks the order of their turns.
    var ordersInboxes: Bool { includes(.v1) }
    /// Cancelling a timer also removes it from the set-aside messages.
    var cancelsSetAsideTimers: Bool { includes(.v1) }
    /// A turn waits for capacity in a full inbox, instead of failing.
    var waitsForCapacity: Bool { includes(.v1) }
    /// Request ids have digests and deadlines, and shards record which ids they have forgotten.
    var guardsRequestIDs: Bool { includes(.v1) }
    var namesFailedOwners: Bool { includes(.v1) }
    @inlinable package var sendsTimesOfCalls: Bool { includes(.v1) }
    package var carriesOriginalErrors: Bool { includes(.v1) }
    /// A job that is stored as an actor may continue in a full cluster.
    var letsOldJobsGrow: Bool { includes(.v1) }

    /// Jobs are records in `JobTable`, not actors.
    @inlinable package var storesJobsAsRecords: Bool { includes(.v2) }
    package var hasUpkeep: Bool { includes(.v2) }
    /// See `LogTime`.
    @inlinable package var usesLogTime: Bool { includes(.v2) }
    var storesTraces: Bool { includes(.v2) }
    /// The table has the time of each key's last turn, and its last error.
    package var keepsKeyHistory: Bool { includes(.v2) }
    /// See `DurableTable.endedHosts`.
    var keepsLanesOfEndedHosts: Bool { includes(.v2) }
    /// The last request ids of an actor expire too, and so do the notes of forgotten ids.
    var expiresAllRequestIDs: Bool { includes(.v2) }

    /// The log refuses the turn of a call that has overtaken a send. See `Commit.afterSends`.
    @inlinable package var ordersCallsAfterSends: Bool { includes(.v3) }
    /// Jobs have a `JobHistory` and a `JobRateLimiter`, and starters share the slots.
    package var recordsJobEndings: Bool { includes(.v3) }
    /// In a full cluster, a turn may add as many bytes as it frees by cancelling jobs and timers.
    var creditsCancellations: Bool { includes(.v3) }
    /// A repair may have a `Repair.Guard`, and a part of an import its progress.
    package var checksPlans: Bool { includes(.v3) }
}
