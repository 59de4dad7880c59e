/// One step at a time changes or deletes one ticket. So the number of committed steps tells the states of all tickets.
struct TicketModel {
    static let keys = (0..<5).map { "ticket-\($0)" }

    static func key(of step: Int) -> String { keys[step % keys.count] }

    /// The key of such a step has a state.
    static func deletes(_ step: Int) -> Bool { step > keys.count && step % 6 == 3 }

    /// Ascending.
    static func tags(after step: Int) -> [Int] {
        [[1, 2], [2, 3], [TicketQuery.noTag, 3], []][variant(of: step) % 4]
    }

    static func size(after step: Int) -> Int { variant(of: step) % 5 }

    /// Some steps keep the indexed fields of their key, and some keys have equal ones.
    private static func variant(of step: Int) -> Int { (step % keys.count + 1) * (step / 7 + 1) % 11 }

    /// The last step that a reply or a read has shown.
    private(set) var known = 0
    private var begun = 0

    /// Returns the same step until that is known.
    mutating func beginStep() -> Int {
        begun = known + 1
        return begun
    }

    mutating func confirm(_ step: Int) { known = max(known, step) }

    /// Requires a moment within a call at which `expected` gives the call's answer.
    ///
    /// - Parameters:
    ///   - start: the value of `known` when the call began.
    ///   - expected: gets the last step of each key, or 0 if it has no state.
    mutating func observe<Answer: Equatable>(
        _ answer: Answer,
        of call: @autoclosure () -> String,
        since start: Int,
        expected: ([Int]) -> Answer
    ) throws(Violation) {
        let count = Self.keys.count
        let answers = (start...begun).map { (moment: Int) -> Answer in
            let steps: [Int] = (0..<count).map { max(0, moment - (moment + count - $0) % count) }
            return expected(steps.map { Self.deletes($0) ? 0 : $0 })
        }
        guard let offset = answers.firstIndex(of: answer) else {
            throw Violation(checker: "queries", finding: "\(call()) gave \(answer), but its moments had \(answers)")
        }
        confirm(start + offset)
    }
}
