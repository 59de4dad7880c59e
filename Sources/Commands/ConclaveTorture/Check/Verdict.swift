import ConclaveLinearizability
package import ConclaveProgram
import ConclaveText

/// The conclusion of `conclave torture` or `conclave check`. Later cases take precedence.
package enum Verdict: Comparable {
    case passed
    /// A check could not be completed, or has not tested what it was asked to.
    case undecided
    /// The cluster did not work although no fault was active.
    case unavailable
    /// A server exited by itself, or sent a reply that does not fit the command.
    case serverFailed
    /// The history is not linearizable, or servers have different states.
    case violation

    package var exitCode: ExitCode {
        switch self {
        case .passed: .success
        case .undecided: .unknownOutcome
        case .unavailable: .noProgress
        case .serverFailed: .errorReply
        case .violation: .violation
        }
    }

    package var title: String {
        switch self {
        case .passed: "PASSED"
        case .undecided: "UNDECIDED"
        case .unavailable: "UNAVAILABLE"
        case .serverFailed: "SERVER FAILED"
        case .violation: "VIOLATION"
        }
    }
}

/// The result of one check.
package struct Finding: Error, Equatable {
    package var verdict: Verdict
    var text: String

    package init(_ verdict: Verdict, _ text: String) {
        self.verdict = verdict
        self.text = text
    }
}

extension [Finding] {
    package var verdict: Verdict { map(\.verdict).max() ?? .undecided }

    /// The verdict and its reasons, the worst first.
    package var report: String { report(skipped: []) }

    /// - Parameter skipped: a text for each line of a plan that did not take place. The first 20 are shown.
    func report(skipped: [String]) -> String {
        let shown = skipped.prefix(20)
        var skips = shown.map { "  ?     skipped \($0)\n" }.joined()
        if shown.count < skipped.count { skips += "  ?     and \(skipped.count - shown.count) more\n" }
        let reasons = sorted { $0.verdict > $1.verdict }.map { finding in
            let mark = finding.verdict == .passed ? "ok" : finding.verdict == .undecided ? "?" : "FAIL"
            let lines = finding.text.split(separator: "\n").map { $0.count > 200 ? "\($0.prefix(200))…" : "\($0)" }
            return "  \(padded(mark, to: 6))\(lines.joined(separator: "\n        "))\n"
        }
        return "verdict: \(verdict.title)\n" + reasons.joined() + skips
    }
}

extension Judgement {
    package var finding: Finding {
        if let violation { return Finding(.violation, violation) }
        if let undecidedKey {
            return Finding(
                .undecided,
                "the search reached its limit: too many calls on key \(undecidedKey.excerpt) overlap"
            )
        }
        guard answered > 0 else { return Finding(.undecided, "no operation was answered") }
        guard evidence.isSufficient else { return Finding(.undecided, HistoryEvidence.lack) }
        return Finding(.passed, "the history is linearizable")
    }

    package var counts: String {
        "operations: \(answered) answered, \(failed) without effect, \(unknown) with unknown outcome; keys: \(keys)"
    }
}
