import ConclavePlantedBugs
import ConclaveSimulation

enum PlantedTable {
    static let header = line("bug", "rule", "seeds", "bound", "lines", "caught by")

    static func line(_ trial: PlantedTrial, _ outcome: PlantedTrial.Outcome) -> String? {
        let bound = "\(trial.seedBound)"
        let rule = trial.bug.rule ?? "-"
        switch outcome {
        case .stopped: return nil
        case .missed: return line(trial.bug.rawValue, rule, "-", bound, "-", "NOT CAUGHT")
        case .caught(let found):
            return line(
                trial.bug.rawValue,
                rule,
                "\(found.seeds)",
                bound,
                found.shrunk.map { "\($0.lines)" } ?? "-",
                found.failure.checker + (found.shrunk?.isReplayed == false ? ", BUT NOT PLAYED AGAIN" : "")
            )
        }
    }

    private static func line(
        _ bug: String,
        _ rule: String,
        _ seeds: String,
        _ bound: String,
        _ lines: String,
        _ by: String
    ) -> String {
        left(bug, 34) + left(rule, 7) + right(seeds, 6) + right(bound, 7) + right(lines, 7) + "  " + by
    }

    private static func left(_ text: String, _ width: Int) -> String {
        text + String(repeating: " ", count: max(0, width - text.count))
    }

    private static func right(_ text: String, _ width: Int) -> String {
        String(repeating: " ", count: max(0, width - text.count)) + text
    }
}
