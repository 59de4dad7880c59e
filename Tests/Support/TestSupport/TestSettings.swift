// What environment variables change in the tests. CONTRIBUTING.md lists them.

import Foundation

/// The environment variables that tests read. No test reads another one.
package enum TestSettings {
    /// `CONCLAVE_SEED`: the seed of all random tests.
    package static let seed = number("CONCLAVE_SEED")

    /// `CONCLAVE_SEEDS`: how many seeds a test runs that runs several.
    package static let seedCount = number("CONCLAVE_SEEDS")

    /// `CONCLAVE_TEST_SIZE=full`: tests run many seeds and long histories.
    package static let isFull = text("CONCLAVE_TEST_SIZE") == "full"

    /// `CONCLAVE_STRESS_SECONDS`: how long each stress test runs.
    static let stressSeconds = text("CONCLAVE_STRESS_SECONDS").flatMap { Double($0) }

    /// `CONCLAVE_MEASURE=1`: measurements run too, and tests check their limits on real time and CPU time.
    package static let measures = text("CONCLAVE_MEASURE") != nil

    /// `CONCLAVE_REWRITE=1`: tests that compare output with a file write the file instead.
    package static let rewrites = text("CONCLAVE_REWRITE") != nil

    private static func text(_ name: String) -> String? { ProcessInfo.processInfo.environment[name] }

    private static func number(_ name: String) -> UInt64? {
        guard let text = text(name) else { return nil }
        guard let number = UInt64(text) else { preconditionFailure("\(name)=\(text) is not a number") }
        return number
    }
}

/// Returns `quick`, or `full` if `CONCLAVE_TEST_SIZE=full`.
package func testSize<Value>(quick: Value, full: Value) -> Value { TestSettings.isFull ? full : quick }

/// How long a stress test runs: `seconds`, or `CONCLAVE_STRESS_SECONDS`.
package func stressDuration(_ seconds: Double) -> Duration { .seconds(TestSettings.stressSeconds ?? seconds) }

/// The seeds of a test that runs several: `count` from `first` on. `CONCLAVE_SEEDS` replaces the count.
/// `CONCLAVE_SEED` replaces the first seed, and without `CONCLAVE_SEEDS` it is the only one.
package func testSeeds(from first: UInt64 = 0, count: UInt64) -> Range<UInt64> {
    let first = TestSettings.seed ?? first
    return first..<first + (TestSettings.seedCount ?? (TestSettings.seed == nil ? count : 1))
}

/// How many seeds an example of the manual explores: the `count` that it prints, or `CONCLAVE_SEEDS` if that is more.
package func exampleSeeds(_ count: Int) -> Int { max(count, Int(TestSettings.seedCount ?? 0)) }
