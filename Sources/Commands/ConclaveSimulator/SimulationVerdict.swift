import ConclaveProgram
import ConclaveSimulation

/// Says what the seeds that passed have tested, and which faults of a plan did not take place. They pass only
/// if they have tested what the user asked for.
///
/// Scripts add up each number that precedes a word of `SimulationTally.line`. So here the numbers follow their words.
struct SimulationVerdict {
    /// Further skipped or late faults are only counted.
    private static let lineLimit = 20

    private let plan: FaultPlan?
    private let wantedRuns: Int?
    private var runs = 0
    private var calls = 0
    private var answered = 0
    /// The runs in which no call was answered before the last repair.
    private var silentRuns = 0
    private var skippedCount = 0
    private var faultCounts: [String: Int] = [:]
    private var procedureCounts: [String: Int] = [:]
    /// Only for a plan.
    private var skipped: [SkippedFault: Int] = [:]
    private var lateSteps: Set<FaultPlan.Step> = []

    /// - Parameters:
    ///   - plan: nil unless the user has chosen the faults.
    ///   - runs: the number of seeds that must finish. Nil if the user ends the run.
    init(plan: FaultPlan?, runs: Int?) {
        self.plan = plan
        wantedRuns = runs
    }

    private var hasPlan: Bool { plan != nil }

    /// The exit code of a run without a failure.
    var exitCode: ExitCode { shortfalls.isEmpty ? .success : .unknownOutcome }

    mutating func add(_ report: RaftRunReport) {
        runs += 1
        calls += report.operations
        answered += report.answered
        if !report.hasServedClients { silentRuns += 1 }
        skippedCount += report.skipped.count
        faultCounts.merge(report.faultCounts, uniquingKeysWith: +)
        procedureCounts.merge(report.procedureCounts, uniquingKeysWith: +)
        lateSteps.formUnion(report.lateSteps)
        if hasPlan { for fault in Set(report.skipped) { skipped[fault, default: 0] += 1 } }
    }

    /// The verdict's text for a run without a failure.
    var text: String {
        guard runs > 0 else { return heading }
        var text = heading
        text += "  ok    Raft's invariants and the workload's checks held, and the cluster worked after the repair\n"
        let answers = "; answered: \(grouped(answered))"
        text +=
            "  \(silentRuns < runs ? "ok" : "? ")    seeds: \(grouped(runs)); operations: \(grouped(calls))\(answers)\n"
        for (title, counts) in [("took place", faultCounts), ("procedures", procedureCounts)] {
            guard !hasPlan, !counts.isEmpty else { continue }
            let counts = counts.sorted { $0.key < $1.key }.map { "\($0.key) \(grouped($0.value))" }
            text += "  ok    \(title): \(counts.joined(separator: "; "))\n"
        }
        if silentRuns > 0 {
            text += "  ?     seeds without an answer before the last repair: \(grouped(silentRuns))\n"
        }
        return text + skips
    }

    /// The verdict, and a line for each reason why it is undecided.
    var heading: String {
        "verdict: \(shortfalls.isEmpty ? "PASSED" : "UNDECIDED")\n" + shortfalls.map { "  ?     \($0)\n" }.joined()
    }

    private var shortfalls: [String] {
        guard runs > 0 else { return ["no seed was finished"] }
        var found: [String] = []
        if let wantedRuns, runs < wantedRuns { found.append("the run was interrupted") }
        if let plan, plan.steps.allSatisfy(\.fault.isHarmless) { found.append("the plan has no fault") }
        if !skipped.isEmpty { found.append("not all of the plan took place") }
        if !lateSteps.isEmpty { found.append("the clients stopped before the plan ended") }
        if silentRuns == runs { found.append("no operation was answered before the last repair") }
        return found
    }

    /// One line for each skipped or late fault of a plan, or else their number.
    var skips: String {
        guard hasPlan else {
            return skippedCount == 0
                ? "" : "  ?     skipped as impossible or not survivable: \(grouped(skippedCount))\n"
        }
        func quoted(_ step: FaultPlan.Step) -> String { "'\(Int(step.time / .milliseconds(1))) ms \(step.fault)'" }
        var lines = skipped.map { fault, count in
            let share = runs == 1 ? "" : " (runs: \(grouped(count)) of \(grouped(runs)))"
            return (fault.step.time, "  ?     skipped \(quoted(fault.step)): \(fault.reason)\(share)\n")
        }
        lines += lateSteps.map {
            ($0.time, "  ?     \(quoted($0)) came after the clients stopped; make the run longer\n")
        }
        let rest = lines.count > Self.lineLimit ? "  ?     and \(grouped(lines.count - Self.lineLimit)) more\n" : ""
        return lines.sorted { $0 < $1 }.prefix(Self.lineLimit).map(\.1).joined() + rest
    }
}

extension RaftRunReport {
    /// Empty if the story was not asked for.
    var storyText: String {
        story.isEmpty ? "" : "The story of seed \(seed). Lines with > are faults.\n\(story.joined(separator: "\n"))\n\n"
    }
}

extension RaftRunFailure.Kind {
    var title: String {
        switch self {
        case .correctness: "VIOLATION"
        case .liveness: "UNAVAILABLE"
        case .broken: "UNDECIDED"
        }
    }
}
