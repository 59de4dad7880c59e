internal import ConclaveSystem

extension Simulation {
    /// Runs `body` in many simulations, each with another seed and another way to order the steps, until one fails.
    ///
    /// ```swift
    /// try Simulation.explore(seeds: 20) { simulation in
    ///     let bank = try simulation.machine("bank") { machine in
    ///         try machine.system.registry.register("alice", machine.system.spawn("alice") { Account() })
    ///     }
    ///     bank.injectFaults(for: .seconds(30))
    ///     try simulation.eventually("the account answers", within: .seconds(1)) {
    ///         let alice = bank.system.registry.lookup("alice", of: Account.Message.self)
    ///         return try await alice?.ask { .balance($0) } != nil
    ///     }
    /// }
    /// ```
    ///
    /// The runs vary the order of actors and tasks, the size of batches, and how late actors are for their timers. They
    /// also let other steps run between the sends of one handler or task. A run fails if `body` throws, if a property
    /// does not hold, if an actor fails, if a durable message is set aside, or if a handler or a job waits for real
    /// time. <doc:TestingActors> has an example, and <doc:SimulationRules> the limits.
    ///
    /// Without a limit, the search ends after 10,000 seeds or 10 s. Progress goes to standard error every 15 s, and
    /// so does a line with what was tested. That line warns if the time ran out after fewer than 20 seeds.
    ///
    /// A nightly job can cover new seeds:
    ///
    /// ```swift
    /// try Simulation.explore(for: .seconds(600), startingAt: 50_000, twoTellers)
    /// ```
    ///
    /// - Parameters:
    ///   - seeds: the maximum number of runs, at least 1. With only this limit, the result is the same on any machine,
    ///     unless a single step takes half a second.
    ///   - time: the real time after which no further seed begins.
    ///   - first: the first seed. `body` always runs with seed 0 first, because the length of that run determines the
    ///     others.
    ///   - body: sets up and runs one simulation. It must start from the same state each time. All machines crash when
    ///     it returns, so actors and closures may hold the simulation.
    /// - Returns: the number of runs.
    /// - Throws: `ExplorationFailure`, after it has removed the faults and reorderings that the failure does not need.
    @discardableResult
    public static func explore(
        seeds: Int? = nil,
        for time: Duration? = nil,
        startingAt first: UInt64 = 0,
        _ body: (Simulation) throws -> Void
    ) throws(ExplorationFailure) -> Int {
        let coverage = try cover(seeds: seeds, for: time, startingAt: first, body)
        printNotice(coverage.passLine)
        return coverage.runs
    }

    /// Like `explore`, but returns what it has tested. `realWait` is `Exploration.realWait`.
    package static func cover(
        seeds: Int?,
        for time: Duration? = nil,
        startingAt first: UInt64 = 0,
        realWait: Duration = .seconds(30),
        _ body: (Simulation) throws -> Void
    ) throws(ExplorationFailure) -> Coverage {
        precondition(seeds ?? 1 > 0, "an exploration needs at least 1 seed, not \(seeds ?? 0)")
        let hasNoLimit = seeds == nil && time == nil
        let limit = (seeds: hasNoLimit ? 10_000 : seeds ?? .max, time: hasNoLimit ? .seconds(10) : time)
        var seed = first
        var coverage = try explore(body) { (exploration) throws(ExplorationFailure) -> Coverage in
            exploration.realWait = realWait
            if first != 0 { exploration.measure() }
            let start = ContinuousClock.now
            var runs = 0
            var nextNotice = noticeInterval
            while true {
                if try exploration.search(seed: seed, earlierRuns: runs) { runs += 1 }
                let elapsed = start.duration(to: .now) - exploration.waited
                if runs >= limit.seeds || limit.time.map({ elapsed >= $0 }) == true { return exploration.coverage }
                seed &+= 1
                guard elapsed >= nextNotice else { continue }
                printNotice("\(runs) runs in \(elapsed.components.seconds) s, and no failure")
                nextNotice = elapsed + noticeInterval
            }
        }
        coverage.seeds = (first, seed)
        coverage.isOutOfTime = coverage.runs < limit.seeds
        guard coverage.unreached.isEmpty else { throw ExplorationFailure(missing: coverage) }
        return coverage
    }

    /// Runs `body` exactly once, as in the run that a report tells. A breakpoint or a `print` sees only that run.
    ///
    /// ```swift
    /// try Simulation.explore(replaying: code, twoTellers)
    /// ```
    ///
    /// A replay never passes, because its recording has failed. If it takes other steps, or ends without a failure, it
    /// reports that it did not repeat the recording. So check a fix with ``explore(seeds:for:startingAt:_:)``.
    ///
    /// - Parameters:
    ///   - code: the `replayCode` of an `ExplorationFailure`, which is in the last line of its report.
    ///   - body: the same as in the exploration.
    /// - Throws: `ExplorationFailure`, always. Its `cause` is that of the run, or `SimulationError.notRepeatable` if
    ///   the run did not repeat the recording.
    public static func explore(replaying code: String, _ body: (Simulation) throws -> Void) throws(ExplorationFailure) {
        guard let replay = Replay(code) else { throw ExplorationFailure(invalidCode: code) }
        try explore(body) { (exploration) throws(ExplorationFailure) in throw exploration.run(replay) }
    }

    /// Repeats the search with one seed of an exploration, and shrinks its failure again.
    ///
    /// ```swift
    /// try Simulation.explore(repeating: 17, twoTellers)
    /// ```
    ///
    /// It runs `body` many times, first with seed 0. For a single run, call ``explore(replaying:_:)``.
    /// A seed has no recording to compare with. If it passes, a line on standard error says that this proves no fix.
    ///
    /// - Parameters:
    ///   - seed: the seed of an `ExplorationFailure`.
    ///   - body: the same as in the exploration.
    /// - Throws: `ExplorationFailure`, with the same story as before.
    public static func explore(repeating seed: UInt64, _ body: (Simulation) throws -> Void) throws(ExplorationFailure) {
        try explore(body) { (exploration) throws(ExplorationFailure) -> Void in
            if seed != 0 { exploration.measure() }
            guard try exploration.search(seed: seed, earlierRuns: 0) else {
                return printNotice("seed \(seed) has no result, because a step waited for a lock or took too long")
            }
            printNotice(
                "seed \(seed) has passed. Changed code, the order of a Set or a Dictionary, random numbers or a real "
                    + "clock can lead it to another run, so check a fix with Simulation.explore(seeds:)"
            )
        }
    }

    /// The quick size of this package's tests turns it off, to report a failure as it was found.
    @TaskLocal package static var shrinksFailures = true

    private static let noticeInterval = Duration.seconds(15)

    private static func explore<Value>(
        _ body: (Simulation) throws -> Void,
        _ search: (inout Exploration) throws(ExplorationFailure) -> Value
    ) throws(ExplorationFailure) -> Value {
        try withoutActuallyEscaping(body) { body -> Result<Value, ExplorationFailure> in
            var exploration = Exploration(body)
            do throws(ExplorationFailure) { return .success(try search(&exploration)) } catch { return .failure(error) }
        }.get()
    }
}

func printNotice(_ text: String) {
    let line = "Simulation.explore: \(text)\n"
    try? FileDescriptor.standardError.writeAll(Array(line.utf8))
}
