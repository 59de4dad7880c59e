internal import Conclave
internal import ConclavePlantedBugs
package import ConclaveText

/// An editable, replayable cluster run: a seed, its faults and the result. Uses the text format of `Scenario`.
///
///     # committed on a quorum: server n1 committed i7 of t2, …
///     > cluster 3 seed=17 milliseconds=4200
///     > at 1250 power-cut 2
///     > at 1300 restart 2
///     > run
///     committed on a quorum: server n1 committed i7 of t2, …
///
/// Everything between the faults follows from the seed. A scenario of bare cores lists each message instead.
package struct ClusterScenario: Hashable, Sendable {
    package var seed: UInt64
    package var nodes: Int
    package var faultPhase: Duration
    package var clients: Int
    /// See `RaftRunOptions.drawsSettings`. The text then has `settings=seed`.
    package var drawsSettings: Bool
    /// The profile of a run without a plan. The text then has `operators=` and its name, or `seed` for `operators`.
    package var life: FaultProfile?
    /// The text names it unless it is `register`.
    package var workload: WorkloadKind
    /// The name of the bug planted in the servers.
    package var planted: String?
    package var plan: FaultPlan
    /// The first line of the failure; nil if the run passed or has not happened yet.
    package var verdict: String?

    package init(seed: UInt64, _ options: RaftRunOptions, planted: String? = nil, verdict: String? = nil) {
        self.seed = seed
        nodes = options.nodes
        faultPhase = options.faultPhase
        clients = options.clients
        drawsSettings = options.drawsSettings
        life = options.profile.isLife ? options.profile : nil
        workload = options.workload.kind
        self.planted = planted
        plan = options.plan ?? RaftSimulation.plan(seed: seed, options)
        self.verdict = verdict
    }

    /// Options that repeat the run, without the workload and the planted bug.
    package var options: RaftRunOptions {
        var options = RaftRunOptions()
        options.nodes = nodes
        options.faultPhase = faultPhase
        options.clients = clients
        options.drawsSettings = drawsSettings
        if let life { options.profile = life }
        options.plan = plan
        return options
    }
}

// MARK: - Text

extension ClusterScenario: CustomStringConvertible {
    package var description: String {
        var text = verdict.map { "# \($0)\n" } ?? ""
        text += "> cluster \(nodes) seed=\(seed) milliseconds=\(faultPhase.milliseconds)"
        if drawsSettings { text += " settings=seed" }
        if let life { text += " operators=" + (life == .operators ? "seed" : life.rawValue) }
        text += (clients == RaftRunOptions().clients ? "" : " clients=\(clients)") + "\n"
        if workload != .register { text += "> workload \(workload.rawValue)\n" }
        if let planted { text += "> plant \(planted)\n" }
        for step in plan.steps { text += "> at \(step.time.milliseconds) \(step.fault)\n" }
        return text + "> run\n" + (verdict.map { "\($0)\n" } ?? "")
    }

    package init(text: String) throws(TextError) { try self.init(try TextLines.split(text.utf8, .faults)) }

    /// Parses the format of `description`. Ignores empty lines, and comments after a `#`.
    package init(_ lines: [TextLine]) throws(TextError) {
        self.init(seed: 0, RaftRunOptions())
        plan = FaultPlan()
        var hasCluster = false
        var isRun = false
        for (line, part) in Scenario(lines).numberedParts {
            switch part {
            case .text(let text):
                if !Scenario.isComment(text) { try readOutput(text, line: line, isRun: isRun) }
            case .command(let command, let output):
                let words = command.commandWords
                guard !isRun else { throw TextError(line: line, "a command after '> run'; move it up") }
                guard hasCluster != (words.first == "cluster") else {
                    throw TextError(line: line, "'> cluster' must be the first command, and appear once")
                }
                try readCommand(words, line: line)
                hasCluster = true
                isRun = words == ["run"]
                for (offset, text) in output.enumerated() {
                    try readOutput(text, line: line + 1 + offset, isRun: isRun)
                }
            }
        }
        guard isRun else { throw TextError(line: max(lines.count, 1), "the scenario ends without '> run'") }
    }

    private mutating func readCommand(_ words: [String], line: Int) throws(TextError) {
        switch (words.first, words.count) {
        case ("cluster", _): try readCluster(words.dropFirst(), line: line)
        case ("workload", 2) where workload == .register:
            guard let kind = WorkloadKind(rawValue: words[1]) else {
                throw TextError(line: line, "there is no workload '\(words[1].excerpt)'; use \(WorkloadKind.names)")
            }
            guard plan.steps.allSatisfy({ $0.fault.isPossible(in: kind) }) else {
                throw TextError(line: line, "the workload \(kind.rawValue) lacks a fault above it; remove that fault")
            }
            workload = kind
        case ("plant", 2) where planted == nil:
            planted = PlantedBug.allCases.first { $0.rawValue.folded == words[1] }?.rawValue ?? words[1]
        case ("at", _) where life != nil:
            throw TextError(line: line, "with operators=seed, the seed chooses all faults; remove this line")
        case ("at", 2...): try plan.append(Array(words.dropFirst()), line: line, for: options, workload)
        case ("run", 1): break
        default:
            let command = words.joined(separator: " ").excerpt
            throw TextError(
                line: line,
                "'> \(command)' is unknown or repeated; use 'at MS FAULT', 'plant BUG' or 'run'"
            )
        }
    }

    /// Only `run` has output, and only one line.
    private mutating func readOutput(_ text: String, line: Int, isRun: Bool) throws(TextError) {
        guard isRun, verdict == nil, text.commandWords.first != "at" else {
            throw TextError(line: line, "'\(text.excerpt)' is not a command; begin it with >, or with # for a comment")
        }
        verdict = text
    }

    /// `3 seed=17 milliseconds=4200 clients=8`, with the settings in any order.
    private mutating func readCluster(_ words: ArraySlice<String>, line: Int) throws(TextError) {
        var words = words.flatMap { $0.split(separator: "=").map(String.init) }[...]
        guard let count = words.popFirst().flatMap({ Int($0) }), (1...9).contains(count) else {
            throw TextError(line: line, "'> cluster' needs the number of servers, from 1 to 9")
        }
        nodes = count
        var seen: Set<String> = []
        while let name = words.popFirst() {
            let value = words.popFirst() ?? ""
            func number(in range: ClosedRange<UInt64>) throws(TextError) -> UInt64 {
                if let number = UInt64(value), range.contains(number) { return number }
                throw TextError(line: line, "\(name) must be a number from \(range.lowerBound) to \(range.upperBound)")
            }
            guard seen.insert(name).inserted else { throw TextError(line: line, "\(name) appears twice") }
            switch name {
            case "seed": seed = try number(in: 0...UInt64.max)
            case "milliseconds": faultPhase = .milliseconds(try number(in: 0...86_400_000))
            case "clients": clients = Int(try number(in: 1...100))
            case "settings":
                guard value == "seed" else { throw TextError(line: line, "write settings=seed, or leave it out") }
                drawsSettings = true
            case "operators":
                life = ["seed": .operators, "slow": .slow, "deploy": .deploy, "overload": .overload][String(value)]
                guard life != nil else {
                    throw TextError(
                        line: line,
                        "write operators=seed, operators=slow, operators=deploy or operators=overload, or leave it out"
                    )
                }
            default: throw TextError(line: line, "'> cluster' has no setting '\(name.excerpt)'")
            }
        }
        if let name = ["seed", "milliseconds"].first(where: { !seen.contains($0) }) {
            throw TextError(line: line, "'> cluster' needs \(name)=NUMBER")
        }
    }
}

// MARK: - Shrinking

extension ClusterScenario {
    /// Returns the smallest scenario found that fails the same checker. The run ends soon after the failure.
    ///
    /// - Parameters:
    ///   - budget: the maximum number of runs. With a large enough budget, every remaining fault is necessary.
    ///   - onTry: called before each run with its number of faults.
    ///   - goesOn: called before each run. Return false to stop with the smallest scenario so far.
    package static func shrunk(
        from failure: RaftRunFailure,
        _ options: RaftRunOptions,
        planted: String? = nil,
        budget: Int,
        onTry: @escaping (Int) -> Void = { _ in },
        goesOn: @escaping () -> Bool = { true }
    ) -> ClusterScenario {
        let original = options
        var options = options
        options.traceCapacity = 0
        var last = failure
        func cutShort() {
            // A shorter run is a prefix of the longer one.
            let end = Duration.milliseconds(Int64(last.time.milliseconds) + 1)
            if last.kind == .correctness, end < options.faultPhase { options.faultPhase = end }
        }
        cutShort()
        let plan = options.plan ?? RaftSimulation.plan(seed: failure.seed, options)
        options.plan = FaultPlan(plan.steps.filter { $0.time < options.faultPhase })
        if !goesOn() || !fails(&last, options, like: failure) {
            options.faultPhase = original.faultPhase
            options.plan = plan
        }
        var shrinker = Shrinker(budget: budget) { smaller in
            guard goesOn() else { return false }
            onTry(smaller.steps.count)
            options.plan = smaller
            return fails(&last, options, like: failure)
        }
        let small = shrinker.shrink(options.plan ?? plan)
        options.plan = small
        cutShort()
        return ClusterScenario(seed: failure.seed, options, planted: planted, verdict: last.verdict)
    }

    /// Whether a run with `options` fails in the same way as `failure`. If so, stores the new failure in `last`.
    private static func fails(
        _ last: inout RaftRunFailure,
        _ options: RaftRunOptions,
        like failure: RaftRunFailure
    ) -> Bool {
        do throws(RaftRunFailure) { _ = try RaftSimulation.run(seed: failure.seed, options) } catch {
            guard error.kind == failure.kind, error.checker == failure.checker else { return false }
            last = error
            return true
        }
        return false
    }
}
