import ConclaveSeededRandom

/// The random numbers of a test.
package struct TestRandom: RandomNumberGenerator, Sendable {
    private var generator: SplitMix64

    /// A generator whose numbers follow from `seed`.
    package init(seed: UInt64) { generator = SplitMix64(seed: seed) }

    /// A generator with the seed in `CONCLAVE_SEED`, or with a new one. Prints the command that repeats the test.
    package static func seeded(_ function: String = #function, _ file: String = #fileID) -> TestRandom {
        let seed = TestSettings.seed ?? .random(in: .min ... .max)
        print(repeatCommand(seed: seed, function, file))
        return TestRandom(seed: seed)
    }

    package mutating func next() -> UInt64 { generator.next() }
}

/// The command that repeats the calling test with `seed`.
package func repeatCommand(seed: UInt64, _ function: String = #function, _ file: String = #fileID) -> String {
    let module = file.prefix { $0 != "/" }
    let name = function.prefix { $0 != "(" }
    return "to repeat: CONCLAVE_SEED=\(seed) swift test --filter '\(module).*/\(name)'"
}

extension RandomNumberGenerator {
    /// A number from 0 to `bound - 1`.
    package mutating func below(_ bound: Int) -> Int { Int.random(in: 0..<bound, using: &self) }

    package mutating func bytes(_ count: Int) -> [UInt8] { (0..<count).map { _ in UInt8(truncatingIfNeeded: next()) } }
}
