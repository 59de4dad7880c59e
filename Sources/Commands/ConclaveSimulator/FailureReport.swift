import ConclaveProgram
import ConclaveSimulation

struct FailureReport {
    let failure: RaftRunFailure
    /// The smallest scenario that still fails.
    let scenario: ClusterScenario
    let original: String

    private var name: String { "conclave-seed-\(failure.seed)" }

    var files: [(file: String, text: String)] {
        let scenario = ("\(name).scenario", scenario.fileText(foundBy: original, file: "\(name).scenario"))
        return [scenario] + failure.evidence(named: name)
    }

    var text: String {
        """

        seed:      \(failure.seed)
        invariant: \(failure.checker)
        scenario:  \(name).scenario (also written: \(files.dropFirst().map(\.file).joined(separator: ", ")))

        \(scenario)
        to repeat it: conclave sim --scenario \(name).scenario

        """
    }
}

extension ExitCode {
    init(_ kind: RaftRunFailure.Kind) {
        self =
            switch kind {
            case .correctness: .violation
            case .liveness: .noProgress
            case .broken: .software
            }
    }
}
