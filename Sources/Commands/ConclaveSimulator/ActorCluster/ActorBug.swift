package import ConclaveSimulation

/// Known bugs of an actor cluster, which the workloads' checkers must catch.
package enum ActorBug: String, CaseIterable, Sendable {
    case twiceAfterReconnect, lostMonitor, earlyEviction, ignoredGap
    case noEpochCheck, earlyReply, uncheckedRead, sendOutsideCommit
    case lateCall, ownClock, timerFirst, sharedRoom
    case earlyJob, secondOutcome, staleWatch

    package var workload: WorkloadKind {
        switch self {
        case .twiceAfterReconnect, .lostMonitor, .earlyEviction, .ignoredGap: .actors
        case .noEpochCheck, .earlyReply, .uncheckedRead, .sendOutsideCommit: .durable
        case .lateCall, .ownClock, .timerFirst, .sharedRoom: .durable
        case .earlyJob, .secondOutcome, .staleWatch: .durable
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
        case .earlyJob: "before its commit"
        case .secondOutcome: "must have one outcome"
        case .staleWatch: "lacks the last state"
        }
    }

    /// How many seeds `find` tries.
    package static let seedLimit: UInt64 = 300

    /// Plants the bug, and returns the first run that shows it. Nil if the checkers miss it.
    package func find() -> RaftRunFailure? {
        var options = RaftRunOptions()
        (options.workload, options.actorBug) = (workload.actorWorkload ?? options.workload, rawValue)
        for seed in 0..<Self.seedLimit {
            do { _ = try RaftSimulation.run(seed: seed, options) } catch {
                if error.complaint.contains(symptom) { return error }
            }
        }
        return nil
    }
}

extension WorkloadKind {
    /// Nil for the store and the registers.
    package var actorWorkload: (any SeededWorkload.Type)? {
        self == .actors ? RemoteWorkload.self : self == .durable ? DurableWorkload.self : nil
    }
}
