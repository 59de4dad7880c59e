/// Identifies an attempt of a job in a story.
package struct TracedAttempt: Hashable, Sendable {
    package enum Step {
        case begin(input: String)
        case checkpoint
        case end(hasValue: Bool)
    }

    let kind: String
    let key: String
    let number: Int
    /// The key of the actor that has started the job.
    let starter: String?

    package init(kind: String, key: String, number: Int, starter: String?) {
        self.kind = kind
        self.key = key
        self.number = number
        self.starter = starter
    }
}

/// Finds the attempts whose effect a later one may repeat, so that a story of a double charge shows both charges.
///
/// It keeps two lines for each attempt of the run.
struct RepeatedAttempts: Sendable {
    private struct Attempt {
        let traced: TracedAttempt
        let input: String
        var lines: [Story.Line]
        var hasValue = false
    }

    private var attempts: [Attempt] = []
    /// Places in `attempts`.
    private var running: [TracedAttempt: Int] = [:]

    mutating func record(_ step: TracedAttempt.Step, of traced: TracedAttempt, _ line: Story.Line) {
        switch step {
        case .begin(let input):
            running[traced] = attempts.count
            attempts.append(Attempt(traced: traced, input: input, lines: [line]))
        case .checkpoint: break
        case .end(let hasValue):
            guard let place = running.removeValue(forKey: traced) else { return }
            attempts[place].lines.append(line)
            attempts[place].hasValue = hasValue
        }
    }

    /// Pins the lines of at most this many pairs, and restores those that are missing.
    ///
    /// - Parameter starter: nil for the jobs of all actors.
    func pin(in lines: [Story.Line], of starter: String?, pairs limit: Int) -> [Story.Line] {
        var lines = lines
        let places = Set(pairs(of: starter).suffix(limit).flatMap { [$0.first, $0.second] })
        for line in places.sorted().flatMap({ attempts[$0].lines }) {
            let found = lines.firstIndex(of: line)
            let index = found ?? lines.firstIndex { $0.time > line.time } ?? lines.count
            if found == nil { lines.insert(line, at: index) }
            lines[index].isPinned = true
        }
        return lines
    }

    /// Attempts of one starter and kind. Pairs with equal inputs and with values come last, and then the latest.
    private func pairs(of starter: String?) -> [(weight: Int, second: Int, first: Int)] {
        // The latest attempt with a value, or else the first attempt.
        var earlier: [[String?]: Int] = [:]
        var pairs: [Int: (weight: Int, second: Int, first: Int)] = [:]
        for (place, attempt) in attempts.enumerated() where starter == nil || attempt.traced.starter == starter {
            let similar = [attempt.traced.starter, attempt.traced.kind]
            let equal = similar + [attempt.input]
            if let first = earlier[equal] ?? earlier[similar] {
                let weight = (earlier[equal] == nil ? 0 : 2) + (attempts[first].hasValue ? 1 : 0)
                if weight >= pairs[first]?.weight ?? 0 { pairs[first] = (weight, place, first) }
            }
            for group in [similar, equal] where earlier[group] == nil || attempt.hasValue { earlier[group] = place }
        }
        return pairs.values.sorted { $0 < $1 }
    }
}
