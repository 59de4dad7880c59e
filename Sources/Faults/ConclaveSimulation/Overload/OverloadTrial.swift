package import Conclave

/// Overloads one queue with callers that time out and retry once, and then lets the load fall.
///
/// The overload lasts four timeouts, of which the last two count. Half of the capacity follows for three timeouts, of
/// which the last counts. The simulator runs it in virtual time, and a benchmark in real time.
package struct OverloadTrial: Sendable {
    package struct Result: Sendable, CustomStringConvertible {
        /// The answers under overload, as a part of the capacity.
        package var goodput = 0.0
        /// The first attempts that have failed although the load had fallen two timeouts before.
        package var lateFailures = 0
        /// The attempts that have failed with an error that leaves their effect unknown.
        package var unknownCount = 0
        package var attemptCount = 0
        package var answerCount = 0
        /// The calls of which each attempt has failed with an error that rules out an effect.
        package var refused: Set<Int> = []

        /// What the queue has done wrong, if anything.
        package var finding: String? {
            guard goodput < 0.8 || lateFailures > 0 else { return nil }
            return description
        }

        package var description: String {
            "answers at \(Int(100 * goodput)) % of the capacity; \(unknownCount) of \(attemptCount) attempts have an "
                + "unknown outcome; \(lateFailures) fail two timeouts after the load has fallen"
        }
    }

    /// How many requests the queue can answer in one second.
    package var capacity: Double
    /// The load, as a multiple of the capacity.
    package var factor: Double
    package var timeout: Duration
    private let clock: ActorClock

    package init(capacity: Double, factor: Double, timeout: Duration, clock: ActorClock) {
        self.capacity = capacity
        self.factor = factor
        self.timeout = timeout
        self.clock = clock
    }

    /// - Parameter attempt: makes one attempt of the call with this number, within `timeout`.
    package func run(_ attempt: @escaping @Sendable (Int) async throws -> Void) async throws -> Result {
        let result = Guarded(Result())
        let start = clock.now
        let counted = timeout * 2..<timeout * 4
        let step = 1 / (capacity * 2 * (timeout / .seconds(1)))
        try await withThrowingDiscardingTaskGroup { calls in
            var time = Duration.zero
            var number = 0
            while time < timeout * 7 {
                if start.duration(to: clock.now) < time { try await clock.sleep(until: start.advanced(by: time)) }
                calls.addTask { @Sendable [number, mustSucceed = time >= timeout * 6] in
                    let (failures, unknownCount) = await Self.call(number, attempt)
                    result.withLock { result in
                        result.attemptCount += min(failures + 1, 2)
                        result.unknownCount += unknownCount
                        if mustSucceed, failures > 0 { result.lateFailures += 1 }
                        if failures == 2, unknownCount == 0 { result.refused.insert(number) }
                        guard failures < 2 else { return }
                        result.answerCount += 1
                        if counted.contains(start.duration(to: clock.now)) { result.goodput += step }
                    }
                }
                number += 1
                time += .seconds(1 / (capacity * (time < counted.upperBound ? factor : 0.5)))
            }
        }
        return result.withLock { $0 }
    }

    private static func call(_ number: Int, _ attempt: (Int) async throws -> Void) async -> (Int, unknownCount: Int) {
        var unknownCount = 0
        for failures in 0..<2 {
            do {
                try await attempt(number)
                return (failures, unknownCount)
            } catch {
                if error.mayHaveTakenEffect { unknownCount += 1 }
            }
        }
        return (2, unknownCount)
    }
}
