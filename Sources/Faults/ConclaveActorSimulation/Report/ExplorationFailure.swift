import ConclaveText

/// A failure that `Simulation.explore` has found, with the story of the run.
public struct ExplorationFailure: Error, CustomStringConvertible {
    /// The seed to pass to ``Simulation/explore(repeating:_:)``.
    public let seed: UInt64
    /// What the body threw, or the `SimulationError` that ended the run.
    public let cause: any Error
    private let runs: Int
    private let story: Story?
    private let isRepeatable: Bool

    init(seed: UInt64, cause: any Error, runs: Int, story: Story?, isRepeatable: Bool) {
        self.seed = seed
        self.cause = cause
        self.runs = runs
        self.story = story
        self.isRepeatable = isRepeatable
    }

    /// The report, in at most 30 lines: the cause, who sent what to whom, the faults, and how to repeat the run.
    ///
    /// It is for people, and its form may change. Control characters in names and messages are escaped.
    public var description: String {
        ([headline] + (story?.text(lineLimit: 28) ?? []) + [advice]).joined(separator: "\n")
    }

    /// The report as a web page with a sequence diagram of at most 200 lines. It has no scripts and loads nothing.
    public var html: String {
        """
        <!DOCTYPE html>
        <html lang="en">
        <meta charset="utf-8">
        <meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
        <title>Failure with seed \(seed)</title>
        <style>
        body { font: 15px system-ui, sans-serif; margin: 2em; color: #111; background: #fff }
        svg { overflow: visible }
        h1 { font-size: 1.2em }
        text { font-size: 13px; paint-order: stroke; stroke: #fff; stroke-width: 3px }
        .name { font-weight: bold; text-anchor: middle }
        .time { fill: #666 }
        .event { font-style: italic }
        .fault { fill: #b00020; font-weight: bold }
        .life { stroke: #ccc }
        .arrow { fill: none; stroke: #111; marker-end: url(#tip) }
        </style>
        <h1>\(headline.htmlEscaped)</h1>
        <p>\(advice.htmlEscaped)</p>
        \(story?.sequenceDiagram ?? "")
        </html>

        """
    }

    private var headline: String {
        let text = if case .violation(let complaint) = cause as? SimulationError { complaint } else { "\(cause)" }
        return "Run \(runs) failed: " + text.printable(limitBytes: 1_000)
    }

    private var advice: String {
        isRepeatable
            ? "To repeat it, call Simulation.explore(repeating: \(seed)) with the same body."
            : "Seed \(seed) does not repeat this run. Look for real clocks, random numbers, the order of a Set or a "
                + "Dictionary, and state that outlives a run."
    }
}

extension ExplorationFailure: CustomReflectable {
    /// Shows no state, because the description has all of it.
    public var customMirror: Mirror { Mirror(self, children: [:]) }
}
