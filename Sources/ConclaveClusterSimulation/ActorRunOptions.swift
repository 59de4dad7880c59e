package import ConclaveSimulation

/// The programs that `ActorRun` runs on a simulated `ActorCluster`.
package enum ActorWorkloadKind: String, CaseIterable, Sendable {
    /// References, groups, names and singletons.
    case actors
    /// Durable actors, with sends, timers, request ids, overload and two builds.
    case durable

    package var bugs: [ActorBug] { ActorBug.allCases.filter { $0.workload == self } }
}

/// Known bugs of an actor cluster, which the workloads' checkers must catch.
package enum ActorBug: String, CaseIterable, Sendable {
    case twiceAfterReconnect, lostMonitor, earlyEviction, ignoredGap
    case noEpochCheck, earlyReply, uncheckedRead, sendOutsideCommit
    case lateCall, ownClock, timerFirst, sharedRoom

    package var workload: ActorWorkloadKind {
        switch self {
        case .twiceAfterReconnect, .lostMonitor, .earlyEviction, .ignoredGap: .actors
        case .noEpochCheck, .earlyReply, .uncheckedRead, .sendOutsideCommit: .durable
        case .lateCall, .ownClock, .timerFirst, .sharedRoom: .durable
        }
    }

    /// A part of the complaint that shows this bug. A bug may have other effects too.
    var symptom: String {
        switch self {
        case .twiceAfterReconnect: "at most once"
        case .lostMonitor: "a monitor of"
        case .earlyEviction: "one owner"
        case .ignoredGap: "no gap"
        case .noEpochCheck, .earlyReply, .uncheckedRead: "linearizability"
        case .sendOutsideCommit: "in all, not"
        case .lateCall: "late calls"
        case .ownClock: "fired early"
        case .timerFirst: "overtook"
        case .sharedRoom: "while another key hangs"
        }
    }
}

package struct ActorRunOptions: Sendable {
    package var workload: ActorWorkloadKind
    /// The number of founders. With the profile `all`, servers join and leave.
    package var servers = 3
    package var profile = FaultProfile.all
    /// How long faults and repairs alternate, in virtual time.
    package var faultPhase = Duration.seconds(30)
    /// Whether each seed runs twice, and fails if the steps differ.
    package var isRepeated = false
    package var bug: ActorBug?

    package init(_ workload: ActorWorkloadKind) { self.workload = workload }

    package init(planting bug: ActorBug) {
        workload = bug.workload
        self.bug = bug
    }
}
