internal import Dispatch
internal import Synchronization

/// Checks keys in rounds and on all cores, until one fails.
///
/// In a round, each key is searched from its start with a number of steps, which grows from round to round. So only one
/// search for each core is in memory. A violation stops the keys after it, while those before it finish their round.
/// The result is therefore that of checking one key after the other, however the threads run.
struct KeyQueue {
    typealias Result = (check: any AnyKeyCheck, decision: Decision)

    private struct Entry {
        let check: any AnyKeyCheck
        var spent = 0
        /// The steps for its next round.
        var allowance: Int
    }

    let progress: @Sendable (CheckProgress) -> Void
    private var new: [Entry] = []
    private var newOperations = 0
    /// The keys that need more than one round.
    private var hard: [Entry] = []

    init(progress: @escaping @Sendable (CheckProgress) -> Void = { _ in }) { self.progress = progress }

    mutating func add(_ checks: [some AnyKeyCheck]) {
        for check in checks {
            new.append(Entry(check: check, allowance: 50_000 + 100 * check.count))
            newOperations += check.count
        }
    }

    /// Gives the new keys their first round, if there are enough of them.
    /// - Returns: the keys that are finished. At most one has a violation, and then the queue is empty.
    mutating func advance() -> [Result] { newOperations >= 100_000 ? runFirstRound(isLast: false) : [] }

    /// Finishes all keys, or finds a violation. Returns the same as `advance`.
    mutating func finish() -> [Result] {
        var results = runFirstRound(isLast: new.count == 1 && hard.isEmpty)
        while !hard.isEmpty {
            let entries = hard
            hard = []
            results += run(entries, isLast: entries.count == 1, inParallel: true)
        }
        return results
    }

    private mutating func runFirstRound(isLast: Bool) -> [Result] {
        // Short keys come first, because their violations are the easiest to read.
        let entries = new.sorted { $0.check.count < $1.check.count }
        defer {
            new = []
            newOperations = 0
        }
        return run(entries, isLast: isLast, inParallel: newOperations >= 2000)
    }

    /// If `isLast`, no other key waits, so the key gets all its steps.
    private mutating func run(_ entries: [Entry], isLast: Bool, inParallel: Bool) -> [Result] {
        let round = Round(entries, isLast: isLast, progress)
        // Each thread takes the next key, so that the keys start in their order.
        if inParallel, entries.count > 1 {
            DispatchQueue.concurrentPerform(iterations: entries.count) { _ in round.checkNextKey() }
        } else {
            for _ in entries { round.checkNextKey() }
        }
        var results: [Result] = []
        for (var entry, attempt) in zip(entries, round.attempts) {
            guard let (decision, spent) = attempt else { break }
            if case .violated = decision {
                hard = []
                return [(entry.check, decision)]
            }
            entry.spent = spent
            if case .interrupted = decision, spent < entry.check.stepLimit {
                entry.allowance *= 4
                hard.append(entry)
            } else {
                results.append((entry.check, decision))
            }
        }
        return results
    }

    private final class Round: Sendable {
        private struct State {
            var next = 0
            var firstViolation = Int.max
            var attempts: [(decision: Decision, spent: Int)?]
        }

        private let entries: [Entry]
        private let isLast: Bool
        private let progress: @Sendable (CheckProgress) -> Void
        private let state: Mutex<State>

        init(_ entries: [Entry], isLast: Bool, _ progress: @escaping @Sendable (CheckProgress) -> Void) {
            self.entries = entries
            self.isLast = isLast
            self.progress = progress
            state = Mutex(State(attempts: Array(repeating: nil, count: entries.count)))
        }

        /// Complete up to the first violation.
        var attempts: [(decision: Decision, spent: Int)?] { state.withLock { $0.attempts } }

        func checkNextKey() {
            let index = state.withLock { state in
                state.next += 1
                return state.next - 1
            }
            guard isWanted(index) else { return }
            let entry = entries[index]
            let check = entries[index].check
            let left = check.stepLimit - entry.spent
            // A further round would be too short to get any further.
            let steps = isLast || entry.allowance > left / 3 ? left : entry.allowance
            var budget = Budget(steps: steps, configurations: check.configurationLimit) { [self] left, explained in
                let stage = CheckProgress.Stage.searching(
                    explained: explained,
                    answered: check.answered,
                    keys: entries.count
                )
                progress(CheckProgress(stage: stage, steps: entry.spent + steps - left, stepLimit: check.stepLimit))
                return isWanted(index)
            }
            let decision = check.decide(&budget)
            let spent = entry.spent + steps - budget.steps
            state.withLock { state in
                state.attempts[index] = (decision, spent)
                if case .violated = decision { state.firstViolation = min(state.firstViolation, index) }
            }
        }

        private func isWanted(_ index: Int) -> Bool { state.withLock { index < $0.firstViolation } }
    }
}
