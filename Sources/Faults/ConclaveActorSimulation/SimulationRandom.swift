internal import ConclaveSeededRandom

/// SplitMix64 (Steele, Lea and Flood, 2014): small, fast, and with the same numbers on every platform.
public struct SimulationRandom: RandomNumberGenerator, Sendable {
    private var generator: SplitMix64

    /// Creates a generator from `seed`.
    public init(seed: UInt64) { generator = SplitMix64(seed: seed) }

    /// The next 64 bits.
    public mutating func next() -> UInt64 { generator.next() }

    mutating func split() -> SimulationRandom { SimulationRandom(seed: next()) }

    package mutating func happens(perMille: Int) -> Bool {
        perMille > 0 && Int.random(in: 0..<1000, using: &self) < perMille
    }
}
