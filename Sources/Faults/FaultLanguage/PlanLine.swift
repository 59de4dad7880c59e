package import ConclaveText

/// One line of a plan: `1250 ms kill 1`, `1.25s kill 1` or `1250 kill 1`.
package struct PlanLine: Equatable, Sendable {
    /// Since the start of the run, at most a day.
    package let time: Duration
    /// The time as the line has it, for messages.
    package let timeText: String
    package let fault: Fault

    /// - Parameter previous: the time of the fault above this one.
    package init(_ words: [String], line: Int, after previous: Duration) throws(TextError) {
        let words = words.flatMap(Fault.separatingUnit)
        let timeWords = words.prefix(words.count > 1 && Quantity.isUnit(words[1]) ? 2 : 1)
        let timeText = timeWords.joined(separator: " ")
        guard let milliseconds = Quantity(timeText)?.milliseconds(defaultUnit: "ms"), milliseconds <= 86_400_000 else {
            throw TextError(line: line, "'\(timeText.excerpt)' is not a time from 0 ms to a day, such as '1250 ms'")
        }
        let faultWords = Array(words[timeWords.endIndex...])
        guard let fault = Fault(faultWords) else { throw TextError(line: line, Fault.refusal(of: faultWords)) }
        guard .milliseconds(milliseconds) >= previous else {
            throw TextError(line: line, "\(timeText) is earlier than the fault above it; sort the faults by time")
        }
        time = .milliseconds(milliseconds)
        self.timeText = timeText
        self.fault = fault
    }

    /// Parses a plan for the torture of `count` real processes. Ignores empty lines and everything after a `#`.
    package static func plan(_ lines: [TextLine], forProcesses count: Int, lasting length: Duration) throws(TextError)
        -> [PlanLine]
    {
        var plan: [PlanLine] = []
        for line in lines {
            let words = line.text.commandWords
            guard !words.isEmpty else { continue }
            let next = try PlanLine(words, line: line.number, after: plan.last?.time ?? .zero)
            if let mistake = next.fault.mistake(amongProcesses: count, inTorture: true) { throw line.error(mistake) }
            guard next.time <= length else { throw line.error("the run ends before \(next.timeText); make it longer") }
            plan.append(next)
        }
        return plan
    }
}
