// Shared by the questions: medians, CPU time and comparisons in words.

import Foundation

/// Measures each contender several times and returns the medians of its values.
///
/// The contenders take turns, so other programs on this machine slow all of them equally. One slow run hardly changes a
/// median.
func medians<Contender>(
    of contenders: [Contender],
    rounds: Int = 3,
    _ measure: (Contender) async throws -> [Double]
) async rethrows -> [[Double]] {
    var runs = contenders.map { _ in [[Double]]() }
    for _ in 0..<rounds {
        for (number, contender) in contenders.enumerated() { runs[number].append(try await measure(contender)) }
    }
    return runs.map { runs in runs[0].indices.map { value in percentile(50, of: runs.map { $0[value] }) } }
}

/// The smallest value that is not below `percent` percent of the values. 50 gives the median.
func percentile(_ percent: Int, of values: [Double]) -> Double {
    values.sorted()[max(0, (values.count * percent + 99) / 100 - 1)]
}

/// Seconds of CPU time that this process has used on all cores. Unlike wall-clock time, it does not grow while
/// other programs run.
func cpuSeconds() -> Double {
    var time = timespec()
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time)
    return Double(time.tv_sec) + Double(time.tv_nsec) * 1e-9
}

/// Seconds since `start`.
func seconds(since start: ContinuousClock.Instant) -> Double { (ContinuousClock.now - start) / .seconds(1) }

/// Runs blocking code on its own thread. On a thread of Swift's pool it would delay other tasks.
func onOwnThread<Result: Sendable>(_ body: @escaping @Sendable () throws -> Result) async throws -> Result {
    try await withCheckedThrowingContinuation { continuation in
        Thread { continuation.resume(with: Swift.Result { try body() }) }.start()
    }
}

/// How two amounts compare: "3.1 times as long as" or "about as long as". `second` must be above 0.
func comparison(_ first: Double, _ adjective: String, _ second: Double) -> String {
    let ratio = first / second
    return abs(ratio - 1) < 0.1 ? "about as \(adjective) as" : "\(number(ratio)) times as \(adjective) as"
}

/// Names with their amounts, the smallest first: "a task 0.5 kB, an actor 0.6 kB and a thread 12 kB".
func ranking(_ amounts: [(name: String, amount: Double)], _ unit: String) -> String {
    let texts = amounts.sorted { $0.amount < $1.amount }.map { "\($0.name) \(number($0.amount)) \(unit)" }
    return texts.dropLast().joined(separator: ", ") + " and " + texts[texts.count - 1]
}
