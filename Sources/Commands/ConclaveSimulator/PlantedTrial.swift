import ConclavePlantedBugs
import ConclaveSimulation
import RaftCore

/// A planted bug, the number of seeds within which it must be caught, and the options of its runs.
struct PlantedTrial: Sendable {
    /// Maximum lines in a readable scenario.
    static let longestScenario = 60
    /// Maximum runs for shrinking a scenario, and for a second pass if it is still too long.
    private static let shrinkingBudgets = [100, 500]

    let bug: PlantedBug
    /// Maximum number of seeds to run, starting at 0.
    var seedBound: UInt64 = 300
    private var seedStep: UInt64 = 1
    private var options = RaftRunOptions()
    /// The kinds and frequencies of faults. Nil lets the seed choose.
    private var knobs: FaultKnobs?
    /// How many of a thousand messages arrive a second time, much later. Only used with `knobs`.
    private var stragglersPerMille = 0

    struct Catch: Sendable {
        let failure: RaftRunFailure
        let seeds: UInt64
        /// Nil for an actor cluster, whose runs take too long to repeat them hundreds of times.
        let shrunk: Shrunk?
    }

    struct Shrunk: Sendable {
        /// The smallest scenario that still fails.
        let scenario: ClusterScenario
        let isReplayed: Bool
        var lines: Int { scenario.description.split(separator: "\n").count }
        var isShort: Bool { isReplayed && lines <= PlantedTrial.longestScenario }
    }

    /// Bugs that random cluster faults do not reveal. Catching them takes a scripted test or many more messages.
    private static let forBareCores: Set<PlantedBug> = [
        .asksForVotesBeforeDisk, .forgetsVote, .countsItselfWhenRemoved,
    ]

    static let all: [PlantedTrial] = PlantedBug.allCases.filter { !forBareCores.contains($0) }.map { PlantedTrial($0) }

    /// The trials of `conclave sim --planted --workload`. The bugs of Raft and of the store run together.
    static func trials(of workload: WorkloadKind) -> [PlantedTrial] { all.filter { $0.bug.isListed(under: workload) } }

    init(_ bug: PlantedBug) {
        self.bug = bug
        options.faultInjection = bug.faultInjection
        options.use(bug.workload)
        if !bug.workload.isActorCluster { options.faultPhase = .seconds(20) }
        switch bug {
        case .changesTooEarly:
            // Frequent changes of leader while operators replace servers.
            knobs = Self.knobs(every: 100...1_000, [.replace: 4, .isolate: 4, .cut: 4, .heal: 3])
            stragglersPerMille = 300
        case .trustsLateCompletions:
            // Leaders are deposed while writes are in progress.
            seedStep = RaftSimulation.oneMessageSeeds
            knobs = Self.knobs(every: 50...600, [.slowDisk: 3, .isolate: 5, .heal: 6], slowDisk: 0...500)
        case .countsOldAcknowledgements:
            // A leader with a slow disk loses power and forgets entries that followers have acknowledged. When it leads
            // again under heavy writes, duplicates of the old acknowledgements arrive.
            seedStep = RaftSimulation.oneMessageSeeds
            knobs = Self.knobs(
                every: 100...600,
                [.slowDisk: 5, .powerCut: 4, .kill: 2, .restart: 7],
                slowDisk: 0...250
            )
            stragglersPerMille = 1_000
            options.clients = 8
        case .confirmsAnyRound:
            // Leaders that can receive only from one other server, including its old messages, and cannot send.
            seedStep = RaftSimulation.oneMessageSeeds
            knobs = Self.knobs(every: 100...600, [.cut: 6, .heal: 2])
            stragglersPerMille = 1_000
        case .ignoresOutgoingVoters:
            // Changes of two members at once, while some servers are slower than others.
            knobs = Self.knobs(every: 100...1_500, [.swap: 4, .slowLink: 3, .isolate: 1, .heal: 1])
        default: break
        }
    }

    private static func knobs(
        every milliseconds: ClosedRange<Int64>,
        _ weights: [FaultKind: Int],
        slowDisk: ClosedRange<Int64>? = nil
    ) -> FaultKnobs {
        func duration(_ range: ClosedRange<Int64>) -> ClosedRange<Duration> {
            .milliseconds(range.lowerBound) ... .milliseconds(range.upperBound)
        }
        var knobs = FaultKnobs()
        knobs.interval = duration(milliseconds)
        knobs.weights = weights
        if let slowDisk { knobs.slowDisk = duration(slowDisk) }
        return knobs
    }

    enum Outcome: Sendable {
        case caught(Catch)
        case missed
        case stopped
    }

    enum Step: Sendable {
        case runs(seed: UInt64)
        /// The bug is caught. The scenario still has this many faults.
        case shrinks(faults: Int)
    }

    var faultPhase: Duration { options.faultPhase }

    /// Runs seeds until one fails, then shrinks its scenario. Calls both closures before each run. If `goesOn` returns
    /// false, stops with the smallest scenario so far, if any.
    func run(goesOn: @escaping () -> Bool = { true }, onStep: @escaping (Step) -> Void = { _ in }) -> Outcome {
        for number in 0..<seedBound {
            let seed = number * seedStep
            guard goesOn() else { return .stopped }
            onStep(.runs(seed: seed))
            let options = options(seed)
            do throws(RaftRunFailure) { _ = try RaftSimulation.run(seed: seed, options) } catch {
                guard isCatch(error) else { continue }
                let shrunk = bug.workload.isActorCluster ? nil : shrink(error, options, goesOn, onStep)
                return .caught(Catch(failure: error, seeds: number + 1, shrunk: shrunk))
            }
        }
        return .missed
    }

    /// A failure of the simulation itself does not count, and neither does a side effect of the bug.
    private func isCatch(_ failure: RaftRunFailure) -> Bool {
        guard failure.kind != .broken else { return false }
        return bug.symptom.map { failure.violation.contains($0) } ?? true
    }

    private func options(_ seed: UInt64) -> RaftRunOptions {
        guard let knobs else { return options }
        var options = options
        var random = SimulationRandom(seed: ~seed)
        let nodes = (1...options.nodes).map { NodeID(UInt64($0)) }
        var plan = FaultPlan(knobs, nodes: nodes, until: options.faultPhase, using: &random)
        var network = NetworkFaults()
        network.stragglersPerMille = stragglersPerMille
        plan.steps.insert(FaultPlan.Step(time: .zero, fault: .network(network)), at: 0)
        options.plan = plan
        return options
    }

    private func shrink(
        _ failure: RaftRunFailure,
        _ options: RaftRunOptions,
        _ goesOn: @escaping () -> Bool,
        _ onStep: @escaping (Step) -> Void
    ) -> Shrunk {
        var options = options
        var found: Shrunk
        var budgets = Self.shrinkingBudgets[...]
        repeat {
            let scenario = ClusterScenario.shrunk(
                from: failure,
                options,
                planted: bug.rawValue,
                budget: budgets.removeFirst(),
                onTry: { onStep(.shrinks(faults: $0)) },
                goesOn: goesOn
            )
            // Parse the text, to check that the file will work.
            let read = try? ClusterScenario(text: scenario.description)
            found = Shrunk(scenario: scenario, isReplayed: read?.isConfirmed == true)
            options.plan = scenario.plan
        } while !found.isShort && !budgets.isEmpty && goesOn()
        return found
    }
}

extension PlantedBug {
    /// The workload whose checkers must catch the bug.
    var workload: WorkloadKind {
        switch part {
        case .raft: .register
        case .store: .store
        case .actors: .actors
        case .durable: .durable
        }
    }

    func isListed(under other: WorkloadKind) -> Bool {
        workload == other || !workload.isActorCluster && !other.isActorCluster
    }

    /// A part of the violation's text that shows this bug. Nil if any violation does.
    fileprivate var symptom: String? {
        switch self {
        case .mixesClusters: "cluster identity"
        case .twiceAfterReconnect: "at most once"
        case .lostMonitor: "a monitor of"
        case .earlyEviction: "one owner"
        case .ignoredGap: "no gap"
        case .noEpochCheck, .earlyReply, .uncheckedRead: "linearizability"
        case .sendOutsideCommit: "in all, not"
        case .lateCall: "late calls"
        case .ownClock: "fired early"
        case .askFirst: "has not received the send"
        case .skippedSend: "has skipped the send"
        case .timerFirst: "overtook"
        case .sharedRoom: "while another key hangs"
        case .earlyJob: "before its commit"
        case .secondOutcome: "must have one outcome"
        case .staleWatch: "lacks the last state"
        case .staleIndex: "queries"
        case .missedDeletion: "changes:"
        case .blindMigration: "has lost a turn"
        case .unfairJobs: "only job has waited"
        case .stickyRetry: "a retry has returned"
        case .lostCheckpoint: "has lost steps"
        default: nil
        }
    }
}
