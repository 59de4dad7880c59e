import ConclaveText

/// A failure that `Simulation.explore` has found, with the story of the run.
///
/// ```swift
/// do {
///     try Simulation.explore(seeds: 200, twoTellers)
/// } catch {
///     print(error)  // the story of the run, and its replay code
/// }
/// ```
public struct ExplorationFailure: Error, CustomStringConvertible {
    /// The seed to pass to ``Simulation/explore(repeating:_:)``.
    public let seed: UInt64
    /// What the body threw, or the `SimulationError` that ended the run.
    ///
    /// It is ``SimulationError/notRepeatable`` if a replay did not repeat its recording.
    public let cause: any Error
    /// The code to pass to ``Simulation/explore(replaying:_:)``. Nil if no single run shows the failure.
    public let replayCode: String?
    private static let detailLimit = 12

    private let headline: String
    /// The further lines of a cause that has line breaks.
    private var details: [String] = []
    private let story: Story?
    private let advice: String

    /// - Parameter suspect: the code that was cancelled in a wait that the simulation does not know.
    init(
        seed: UInt64,
        cause: any Error,
        runs: Int,
        story: Story?,
        replay: Replay?,
        suspect: String? = nil,
        isRepeatable: Bool = true
    ) {
        self.seed = seed
        self.cause = cause
        self.story = story
        let lines = Self.lines(of: cause)
        let text = lines.first ?? ""
        details = lines.dropFirst().prefix(Self.detailLimit).map(Self.detail)
        if lines.count > Self.detailLimit + 1 { details[Self.detailLimit - 1] = "  | ... `cause` has the rest" }
        let hint = suspect.map { " (\($0) may wait for real time, as in Task.sleep)" } ?? ""
        headline = "Run \(runs) failed: " + text.printable(limitBytes: 1_000) + hint.printable(limitBytes: 300)
        replayCode = isRepeatable ? replay?.description : nil
        let call = replayCode.map { "replaying: \"\($0)\"" } ?? "repeating: \(seed)"
        advice =
            isRepeatable
            ? "To repeat it, call Simulation.explore(\(call)) with the same body."
            : "Seed \(seed) does not repeat this run. Look for real clocks, random numbers, the order of a Set or a "
                + "Dictionary, and state that outlives a run."
    }

    /// Creates the failure for a replay that has passed, or that has ended with `failure` after other steps.
    init(unrepeated replay: Replay, failure: (any Error)?, story: Story?) {
        seed = replay.seed
        cause = SimulationError.notRepeatable
        self.story = failure == nil ? nil : story
        replayCode = nil
        details = failure.map { Self.lines(of: $0).prefix(Self.detailLimit).map(Self.detail) } ?? []
        headline =
            "The replay did not repeat its recording: "
            + (failure == nil ? "the recorded run failed, and this one did not." : "it took other steps, and failed.")
        advice =
            "The program or the library has changed, or the run depends on the order of a Set or a Dictionary, on the "
            + "system's random numbers or on a real clock. To check a fix or to get a new code, run the search again "
            + "with Simulation.explore(seeds:)."
    }

    /// The mark keeps a line from passing for one of the story.
    private static func detail(_ line: String) -> String { "  | " + line.printable(limitBytes: 200) }

    private static func lines(of cause: any Error) -> [String] {
        text(of: cause).split(whereSeparator: \.isNewline).map(String.init)
    }

    private static func text(of cause: any Error) -> String {
        if case .violation(let violation) = cause as? SimulationError { return violation }
        // A library cannot import this type, and its description lists its fields.
        guard String(reflecting: type(of: cause)) == "Testing.ExpectationFailedError" else { return "\(cause)" }
        return "a #require has failed. Swift Testing reports its condition and its line"
    }

    /// Creates the failure for conditions of `sometimes` that have held in no run.
    init(missing coverage: Coverage) {
        let violation = "no run has reached " + coverage.unreached.map { "\"\($0)\"" }.joined(separator: ", ")
        seed = coverage.seeds.first
        cause = SimulationError.violation(violation)
        story = nil
        replayCode = nil
        headline = "The exploration failed: " + violation.printable(limitBytes: 1_000)
        advice =
            "Run more seeds, or change the test so that it happens. It had "
            + "\(coverage)".printable(limitBytes: 2_000)
    }

    init(invalidCode code: String) {
        let violation = "\"\(code.excerpt)\" is not the code of a run"
        seed = 0
        cause = SimulationError.violation(violation)
        story = nil
        replayCode = nil
        headline = "The replay failed: " + violation
        advice =
            "Copy the whole code from the last line of a failure's report. If another release has printed it, run the "
            + "search again with Simulation.explore(seeds:)."
    }

    /// The report, in at most 30 lines: the cause, the messages, turns, attempts and faults, and how to repeat the run.
    ///
    /// It is for people, and its form may change. Control characters in names and messages are escaped.
    public var description: String {
        ([headline] + details + (story?.text(lineLimit: 28 - details.count) ?? []) + [advice]).joined(separator: "\n")
    }

    private var detailsHTML: String { details.map(\.htmlEscaped).joined(separator: "\n") }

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
        <h1>\(headline.htmlEscaped)</h1>\(details.isEmpty ? "" : "<pre>\(detailsHTML)</pre>")
        <p>\(advice.htmlEscaped)</p>
        \(story?.sequenceDiagram ?? "")
        </html>

        """
    }
}

extension ExplorationFailure: CustomReflectable {
    /// Shows no state, because the description has all of it.
    public var customMirror: Mirror { Mirror(self, children: [:]) }
}
