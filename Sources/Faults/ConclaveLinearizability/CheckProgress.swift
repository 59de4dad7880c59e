/// How far the search on one key has come.
package struct CheckProgress: Sendable, CustomStringConvertible {
    enum Stage {
        /// `keys` is the number of keys in this round.
        case searching(explained: Int, answered: Int, keys: Int)
        /// The first wrong answer is among `candidates`.
        case locating(candidates: Int)
    }

    let stage: Stage
    let steps: Int
    let stepLimit: Int

    package var description: String {
        let spent = "\(steps / 1_000_000) of at most \(stepLimit / 1_000_000) million steps"
        switch stage {
        case .searching(let explained, let answered, let keys):
            return "\(keys > 1 ? "1 of \(keys) keys" : "checking"): \(explained) of \(answered) answers fit, \(spent)"
        case .locating(let candidates): return "locating a violation among \(candidates) answers, \(spent)"
        }
    }
}
