package import RaftCore

/// Whether a node can answer a query and keep a command. See `RaftNode.checkHealth()`.
public struct RaftHealth: Hashable, Sendable {
    package enum Problem: Hashable, Sendable {
        case stopped
        case removed
        case waitsToBeAdded
        /// The server was added, but has not yet received the entry that says so.
        case joining(CatchUpProgress)
        case awaitsFounders
        case noLeader
        /// The server knows a leader, which has not confirmed a read.
        case leaderUnreachable
        /// The server leads, but no majority has confirmed a read or stored its entries.
        case noMajority
        /// The server has synced and applied the entries up to `reached`. The cluster has committed `wanted`.
        case catchingUp(reached: LogIndex, wanted: LogIndex)
        /// A restart would not find the server's data. The text says what is missing.
        case dataMissing(String)
        case diskNearlyFull
        case diskFull
        case diskStalled
        case memoryFull
        /// The log cannot be compacted. The text is the cause.
        case snapshotsFail(String)
        /// The state machine has applied all entries, but was too busy to answer within the time of the check.
        case machineBusy
        case quarantined(hasLeader: Bool)
        /// Too many checks are in progress.
        case overloaded
    }

    /// Empty if the server is healthy.
    package var problems: [Problem]

    /// Whether the check found no problem.
    public var isHealthy: Bool { problems.isEmpty }

    init(_ problems: [Problem]) { self.problems = problems }

    /// The problems that a server knows of without a check.
    package init(_ status: RaftStatus, space: DiskGauge.Space = .ample, isNearMemoryLimit: Bool = false) {
        problems = status.hasStopped ? [.stopped] : []
        guard !status.hasStopped else { return }
        switch status.standing {
        case .removed: problems.append(.removed)
        case .waiting: problems.append(status.catchUp.map { .joining($0) } ?? .waitsToBeAdded)
        case .voter where status.awaitsFounding: problems.append(.awaitsFounders)
        case .voter, .learner: if status.leader == nil { problems.append(.noLeader) }
        }
        switch space {
        // A full disk also stalls writes, so report a stall only if there is space.
        case .ample: if status.isDiskStalled { problems.append(.diskStalled) }
        case .low: problems.append(.diskNearlyFull)
        case .none: problems.append(.diskFull)
        }
        if isNearMemoryLimit { problems.append(.memoryFull) }
        if let failure = status.lastSnapshotFailure, !failure.lacksSpace {
            problems.append(.snapshotsFail(failure.cause))
        }
        if status.isQuarantined { problems.append(.quarantined(hasLeader: status.leader != nil)) }
    }
}

extension RaftHealth.Problem {
    /// False if the server still answers reads and stores deletions.
    var preventsServing: Bool {
        switch self {
        case .memoryFull, .diskNearlyFull, .snapshotsFail: false
        default: true
        }
    }
}

extension RaftHealth: CustomStringConvertible {
    /// `healthy`, or the problems in words for people.
    public var description: String { isHealthy ? "healthy" : problems.map(\.description).joined(separator: "; ") }
}

extension RaftHealth.Problem: CustomStringConvertible {
    package var description: String {
        switch self {
        case .stopped: "the server has stopped"
        case .removed: "removed from the cluster"
        case .waitsToBeAdded: "waiting to be added to a cluster"
        case .joining(let progress): "catching up: \(progress)"
        case .awaitsFounders: "has no data; waiting until all servers of the new cluster are running"
        case .noLeader: "no leader is known"
        case .leaderUnreachable: "the leader does not answer, so reads and writes fail"
        case .noMajority: "leads, but no majority answers and stores new entries"
        case .catchingUp(let reached, let wanted): "catching up: at entry \(reached.rawValue) of \(wanted.rawValue)"
        case .dataMissing(let what): "a restart would not find the data: \(what)"
        case .diskNearlyFull: "the disk is nearly full: only reads and deletions are accepted"
        case .diskFull: "the disk is full: the server stores nothing and falls behind"
        case .diskStalled: "the disk does not respond"
        case .memoryFull: "the memory limit is reached: only reads and deletions are accepted"
        case .snapshotsFail(let cause): "snapshots fail, so the log grows: \(cause)"
        case .machineBusy: "the state machine does not answer: it is busy with slow commands or queries"
        case .quarantined(hasLeader: true): "the log is damaged and being repaired"
        case .quarantined(hasLeader: false): "the log has lost acknowledged entries; waiting for a server that has them"
        case .overloaded: "too many health checks are in progress"
        }
    }
}
