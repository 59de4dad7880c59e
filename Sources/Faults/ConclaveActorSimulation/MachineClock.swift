internal import Conclave

/// A machine's monotonic clock. Matches world time until its rate changes or it jumps ahead.
struct MachineClock {
    private var worldBase: UInt64 = 0
    private var ownBase: UInt64 = 0
    /// Relative to the world's clock. Negative is slower.
    private(set) var partsPerMillion: Int64 = 0

    /// This clock's reading at world time `world`, which must not precede the last rate change or jump.
    func own(at world: UInt64) -> UInt64 {
        if partsPerMillion == 0 { return reading(after: world - worldBase) }
        let passed = Int64(clamping: world - worldBase)
        // Multiplied in two parts, so that no product overflows.
        let ahead = passed / 1_000_000 * partsPerMillion + passed % 1_000_000 * partsPerMillion / 1_000_000
        return reading(after: UInt64(bitPattern: passed &+ ahead))
    }

    /// The clock stops before `.max`, which is the deadline of endless timers.
    private func reading(after passed: UInt64) -> UInt64 { min(ownBase.addingWithoutOverflow(passed), .max - 1) }

    /// The first world time at which this clock shows `own` or more; `.max` if that time is centuries ahead.
    func world(at own: UInt64) -> UInt64 {
        guard own < .max else { return .max }
        guard own > ownBase else { return worldBase }
        let wanted = own - ownBase
        guard partsPerMillion != 0 else { return worldBase.addingWithoutOverflow(wanted) }
        let product = wanted.multipliedFullWidth(by: 1_000_000)
        let divisor = UInt64(1_000_000 + partsPerMillion)
        guard product.high < divisor else { return .max }
        let distance = divisor.dividingFullWidth(product).quotient
        guard distance < 1 << 62, wanted < 1 << 62 else { return .max }
        var world = worldBase.addingWithoutOverflow(distance)
        guard world <= WorldState.lastMoment else { return .max }
        // Rounding may have made `world` a few nanoseconds too early.
        while self.own(at: world) < own { world += 1 }
        return world
    }

    mutating func setRate(partsPerMillion: Int, at world: UInt64) {
        precondition(
            (-999_999...1_000_000_000).contains(partsPerMillion),
            "a clock rate of \(partsPerMillion) ppm is out of range"
        )
        rebase(at: world)
        self.partsPerMillion = Int64(partsPerMillion)
    }

    mutating func jump(by nanoseconds: UInt64, at world: UInt64) {
        rebase(at: world)
        let target = min(ownBase.addingWithoutOverflow(nanoseconds), WorldState.lastMoment)
        ownBase = max(ownBase, target)
    }

    private mutating func rebase(at world: UInt64) {
        // `own` reads the old `worldBase`.
        ownBase = own(at: world)
        worldBase = world
    }
}
