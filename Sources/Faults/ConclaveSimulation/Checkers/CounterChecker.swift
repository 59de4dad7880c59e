/// A durable counter loses no call that it has answered, and never exceeds the number of calls.
struct CounterChecker {
    private(set) var callCount = 0
    private(set) var answers: Set<Int> = []
    private var highest = 0

    /// Returns the count that the answer to this call must exceed.
    mutating func willCall() -> Int {
        callCount += 1
        return highest
    }

    mutating func answered(_ count: Int, floor: Int) -> String? {
        highest = max(highest, count)
        if count > callCount { return "exactly once: a counter is at \(count) after \(callCount) calls" }
        if count <= floor { return "linearizability: a counter answered \(count) after it had answered \(floor)" }
        return answers.insert(count).inserted ? nil : "linearizability: a counter answered two calls with \(count)"
    }
}
