/// What the runs of an exploration have tested. A pure value.
package struct Coverage: CustomStringConvertible {
    /// With fewer runs than this, a search that has run out of time says so.
    private static let fewRuns = 20

    package var runs = 0
    /// Whether the time has ended the search before its limit of seeds.
    package var isOutOfTime = false
    /// The first seed and the last.
    package var seeds: (first: UInt64, last: UInt64) = (0, 0)
    /// The faults of `injectFaults`, by kind.
    package var faults: [String: Int] = [:]
    /// The faults that were aimed at the user's work, by kind.
    package var surprises: [String: Int] = [:]
    /// The connections that have opened.
    package var connections = 0
    package var turns = 0
    package var attempts = 0
    /// For each condition of `sometimes`, the number of runs in which it has held.
    package var reached: [String: Int] = [:]

    /// The conditions of `sometimes` that have held in no run, sorted.
    var unreached: [String] { reached.filter { $0.value == 0 }.keys.sorted() }

    mutating func add(_ work: (turns: Int, attempts: Int)) {
        turns += work.turns
        attempts += work.attempts
    }

    mutating func add(run: Coverage) {
        runs += 1
        connections += run.connections
        add((run.turns, run.attempts))
        faults.merge(run.faults, uniquingKeysWith: +)
        surprises.merge(run.surprises, uniquingKeysWith: +)
        reached.merge(run.reached, uniquingKeysWith: +)
    }

    package var description: String {
        func list(_ counts: [String: Int]) -> String {
            let kinds = counts.sorted { $0.key < $1.key }.map { "\($0.key) \($0.value)" }
            return kinds.isEmpty ? "none" : kinds.joined(separator: ", ")
        }
        var parts = [
            "runs: \(runs), with the seeds \(seeds.first) to \(seeds.last)",
            "random faults: " + list(faults),
        ]
        if connections > 0 { parts.append("connections: \(connections)") }
        if connections > 0, turns + attempts == 0 {
            parts.append("surprises: " + list(surprises))
        } else if turns > 0 || attempts > 0 || !surprises.isEmpty {
            parts += ["surprises: " + list(surprises), "durable turns: \(turns)", "attempts of jobs: \(attempts)"]
        }
        parts += reached.sorted { $0.key < $1.key }.map { "runs in which \($0.key.debugDescription): \($0.value)" }
        return parts.joined(separator: "; ")
    }

    /// The line of an exploration that has found no failure.
    package var passLine: String {
        guard isOutOfTime, runs < Self.fewRuns else { return "passed; \(self)" }
        return "passed, but the time ran out after only \(runs) \(runs == 1 ? "seed" : "seeds"). For more, simulate "
            + "one server, build with -c release, or pass a longer time to explore(for:); \(self)"
    }
}
