package import ConclavePlantedBugs
package import ConclaveRaftLog

/// The faults of a run. `FaultKind` lists them.
package enum FaultProfile: String, CaseIterable, Sendable {
    case calm
    /// Faults of the network and of clocks, and paused machines.
    case net
    /// Crashes and disk faults.
    case disk
    /// All faults. Operators also replace and demote servers, and transfer leadership.
    case all
    /// No plan: operators follow the manual's procedures, and faults aim at those. See `ClusterLife`.
    case operators
    /// Like `operators`, under a `LastingSlowness` and with the default times and limits.
    case slow
    /// No plan, and a program of its own: operators stop and restart its servers. See `Deployments`.
    case deploy
    /// No plan, and a program of its own: callers overload a queue. See `Overloads`.
    case overload

    /// Whether operators or callers take the place of a plan.
    package var isLife: Bool { self == .operators || self == .slow || self == .deploy || self == .overload }
    var hasNetworkFaults: Bool { self == .net || self == .all }
    var hasDiskFaults: Bool { self == .disk || self == .all }
}

package struct RaftRunOptions: Sendable {
    /// The number of servers, which are all voters; 3 by default.
    package var nodes = 3
    package var workload: any SeededWorkload.Type = RegisterWorkload.self
    package var profile = FaultProfile.all
    /// What the profile `operators` draws from. A procedure that is listed twice is twice as likely.
    package var procedures = Procedure.usual
    /// Whether the servers of the profile `operators` have host names. With nil, they do in three of four seeds.
    package var usesNames: Bool?
    /// Overrides the faults derived from the seed.
    package var plan: FaultPlan?
    /// How long clients work under faults, in virtual time; 30 s by default.
    package var faultPhase = Duration.seconds(30)
    /// How long a delay may outlast the repair before a check. Seeds draw no longer one.
    package var maximumDelayAfterRepair = FaultKnobs().hangDisk.upperBound
    /// After all faults are repaired, a write must be acknowledged within this time; 10 s by default.
    package var livenessBound = Duration.seconds(10)
    /// Time allowed for log repairs and operator tasks after the write of `livenessBound`; 60 s by default.
    package var settlingBound = Duration.seconds(60)
    /// Whether all bounds count from the repair. By default, each starts after the last delay and the previous check.
    package var boundsStartAtRepair = false
    /// The time between two requests of the operators.
    package var operatorDelay: ClosedRange<Duration> = .milliseconds(50) ... .milliseconds(500)
    /// The number of clients, each with one open call; 4 by default. Every second one uses a session.
    package var clients = 4
    package var keys = 3
    /// Whether the seed chooses the read mode, the times (with `linkTimeout`) and the limits of Raft, as in a search.
    /// Actor clusters ignore it.
    package var drawsSettings = false
    /// Clock drift that lease reads tolerate, in percent. With nil, the default, only `drawsSettings` enables leases.
    package var leaseDriftPercent: Int?
    /// How fast each server's clock runs relative to true time, in ppm, by place; 0 if missing.
    package var clocksPartsPerMillion: [Int] = []
    /// Whether half of the seeds with network faults also get wrong times of day.
    package var hasWrongClocks = false
    /// False plants a bug: leaders trust their own time of day.
    package var comparesClocks = true
    /// Maximum time between leadership transfers to a random server. Nil, the default, disables them.
    package var transfersWithin: Duration?
    /// How long a server tolerates a silent peer before it closes the connection; 600 ms by default, as in production.
    package var linkTimeout = SimulatedNetwork.defaultLinkTimeout
    /// Whether each seed runs twice, and fails if the steps differ.
    package var isRepeated = false
    /// Whether the report has the story of the run.
    package var tellsStory = false
    /// How many of the last events the trace of a failure keeps; 0 by default.
    package var traceCapacity = 0
    package var wrapDisk: @Sendable (any Disk) -> any Disk = { $0 }
    package var faultInjection = FaultInjection()

    package init() {}
}

/// The result of a run without a failure.
package struct RaftRunReport: Sendable {
    package var seed: UInt64
    package var signature: UInt64
    package var virtualTime: Duration
    package var operations: Int
    package var answered: Int
    package var commits: Int
    package var elections: Int
    package var faults: Int
    /// Connections that a server refused, for example from a server that lost its data (rule P28).
    package var refusals: Int
    /// Servers that operators replaced one at a time.
    package var replacements = 0
    /// Changes that replaced two servers at once.
    package var swaps = 0
    /// Servers that operators demoted and promoted again.
    package var demotions = 0
    /// Damaged logs that were repaired (rule P34).
    package var repairs = 0
    /// Batches that were written to the wrong place.
    package var misdirections = 0
    package var rottenSnapshots = 0
    /// Damaged snapshots that a leader found and replaced when it was about to send them.
    package var replacedSnapshots = 0
    /// How often each fault or repair of the plan took place, by its first word.
    package var faultCounts: [String: Int] = [:]
    /// How often the operators of a `ClusterLife` ran each procedure and each of its variants.
    package var procedureCounts: [String: Int] = [:]
    package var skipped: [SkippedFault] = []
    /// The steps that took place when the clients had stopped.
    package var lateSteps: [FaultPlan.Step] = []
    /// Whether an operation was answered before the last repair. `answered` can include the checks after it.
    package var hasServedClients = true
    /// Empty without `RaftRunOptions.tellsStory`.
    package var story: [String] = []
}

package struct RaftRunFailure: Error, CustomStringConvertible {
    package enum Kind: Hashable, Sendable { case correctness, liveness, broken }

    package var kind: Kind
    package var seed: UInt64
    /// The checker's name, a colon, and what it found.
    package var violation: String
    /// Virtual time since the start.
    package var time: Duration
    package var trace: String
    /// An HTML page, if the history is not linearizable.
    package var timeline: String?

    package init(
        kind: Kind,
        seed: UInt64,
        violation: String,
        time: Duration,
        trace: String,
        timeline: String? = nil
    ) {
        self.kind = kind
        self.seed = seed
        self.violation = violation
        self.time = time
        self.trace = trace
        self.timeline = timeline
    }

    /// The first line of the violation's text, which ends a scenario.
    package var verdict: String { String(violation.prefix { $0 != "\n" }) }

    package var checker: String {
        if kind == .liveness { return "liveness phase" }
        return String(verdict.prefix { $0 != ":" })
    }

    package var description: String { "seed \(seed): \(violation)" }
}
