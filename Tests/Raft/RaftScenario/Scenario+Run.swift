package import ConclavePlantedBugs
package import ConclaveText

extension Scenario {
    /// Runs all commands. Returns the scenario with their actual output.
    ///
    /// - Throws: `ScenarioError` for an invalid command and for an `expect` that does not hold.
    package func run(faultInjection: FaultInjection = FaultInjection()) throws(ScenarioError) -> Scenario {
        var runner = ScenarioRunner(faultInjection: faultInjection)
        var result = self
        for (place, part) in parts.enumerated() {
            if case .text(let line) = part, !Self.isComment(line) {
                throw ScenarioError(command: line, reason: "this is neither a command, nor its output, nor a comment")
            }
            guard case .command(let command, _) = part else { continue }
            result.parts[place] = .command(command, output: try runner.run(command))
        }
        return result
    }
}

/// Why a scenario was stopped.
package struct ScenarioError: Error, CustomStringConvertible {
    /// The command that failed.
    package let command: String
    package let reason: String
    package var description: String { "> \(command): \(reason)" }
}
