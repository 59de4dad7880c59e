import ConclaveClusterState

// What `OwnerCore` knows about its server.

/// Fixed for the life of a process.
struct OwnerSettings {
    let own: ServerProcess
    let times: LeaseTimes
    /// Whether the server runs alone. No caller then learns of a send before the owner, so the log need not check.
    var isOnlyReplica: Bool
    /// Nil if no call is too old for its request id.
    var retention: RequestRetention?
    /// See `DurableOptions` for these three.
    var gateLimit: Int
    var inboxLimit: Int
    var idleTicks: Int
}

/// One reading of the server's clocks.
struct OwnerTime {
    /// Inbox items are due by this time. A server hosts nothing until it has compared its clock with the others'.
    var logTime: Microseconds = 0
    var timeOfDay: Microseconds = 0
    /// Read after `logTime`, so that a pause between the two makes calls seem older, not younger.
    var now: Nanoseconds = 0
}

/// The replica and the server at one moment.
struct OwnerView {
    var content = ReplicaView.Content()
    var members = MemberStatus()
    /// Whether the server has compared its clock with a majority.
    var hasAgreedTime = false
    /// See `SteadyClock.isSettled`.
    var isClockSettled = false
    var stateBytes = 0
    /// See `SizeGauges.deletionBytes`.
    var deletionBytes = 0
    var stateLimitBytes: Int?
}
