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
        /// The smallest scenario that still fails.
        let scenario: ClusterScenario
        let isReplayed: Bool
        let seeds: UInt64
        var lines: Int { scenario.description.split(separator: "\n").count }
        var isShort: Bool { isReplayed && lines <= PlantedTrial.longestScenario }
    }

    /// Bugs that random cluster faults do not reveal. Catching them takes a scripted test or many more messages.
    private static let forBareCores: Set<PlantedBug> = [
        .asksForVotesBeforeDisk, .forgetsVote, .countsItselfWhenRemoved,
    ]

    static let all: [PlantedTrial] = PlantedBug.allCases.filter { !forBareCores.contains($0) }.map { PlantedTrial($0) }

    init(_ bug: PlantedBug) {
        self.bug = bug
        options.faultInjection = bug.faultInjection
        options.faultPhase = .seconds(20)
        if bug.isInStore { options.use(.store) }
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
                // A failure of the simulation itself does not count as caught.
                if error.kind != .broken { return .caught(shrink(error, options, number + 1, goesOn, onStep)) }
            }
        }
        return .missed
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
        _ seeds: UInt64,
        _ goesOn: @escaping () -> Bool,
        _ onStep: @escaping (Step) -> Void
    ) -> Catch {
        var options = options
        var found: Catch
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
            found = Catch(failure: failure, scenario: scenario, isReplayed: read?.isConfirmed == true, seeds: seeds)
            options.plan = scenario.plan
        } while !found.isShort && !budgets.isEmpty && goesOn()
        return found
    }
}
