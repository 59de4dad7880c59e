/// Reduces a list of steps to those that a failure needs (delta debugging: Zeller and Hildebrandt, 2002).
///
/// ```swift
/// var shrinker = StepShrinker<Order>(budget: 200) { orders in fails(orders, seed: 7) }
/// let few = shrinker.shrink(orders)
/// ```
package struct StepShrinker<Step> {
    private let fails: ([Step]) -> Bool
    private var budget: Int

    /// - Parameters:
    ///   - budget: the maximum number of runs.
    ///   - fails: runs these steps in this order and returns whether the run still fails in the same way. The answer
    ///     must be the same each time.
    package init(budget: Int, fails: @escaping ([Step]) -> Bool) {
        self.budget = budget
        self.fails = fails
    }

    /// Returns the smallest failing list found. With enough budget, no single step can be left out of it.
    package mutating func shrink(_ steps: [Step]) -> [Step] {
        var steps = steps
        var parts = 2
        while steps.count >= 2, budget > 0 {
            let size = (steps.count + parts - 1) / parts
            var isSmaller = false
            for start in stride(from: 0, to: steps.count, by: size) {
                let rest = Array(steps[..<start] + steps[min(start + size, steps.count)...])
                guard budget > 0 else { return steps }
                budget -= 1
                guard fails(rest) else { continue }
                steps = rest
                parts = max(parts - 1, 2)
                isSmaller = true
                break
            }
            if isSmaller { continue }
            if size == 1 { break }
            parts = min(parts * 2, steps.count)
        }
        // The run may fail even with no steps.
        if steps.count == 1, budget > 0, fails([]) { return [] }
        return steps
    }
}
