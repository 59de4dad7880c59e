/// Decides whether a thread spins before it sleeps. A pure value.
///
/// A spin pays only if the awaited thread has a processor and answers soon. Each spin that fails doubles the number of
/// waits without one, so a thread that waits long, or shares its processor, hardly ever spins. Each success
/// halves that number.
struct SpinBackoff {
    static var mostSkips: UInt16 { 255 }

    /// The waits that follow the next failure without a spin.
    private var penalty: UInt16 = 0
    private var skips: UInt16 = 0

    /// Called once for each wait. If it returns true, the caller spins and then calls `record`.
    mutating func allowsSpin() -> Bool {
        guard skips > 0 else { return true }
        skips -= 1
        return false
    }

    mutating func record(hasPaid: Bool) {
        skips = hasPaid ? 0 : penalty
        penalty = hasPaid ? penalty / 2 : min(2 * penalty + 1, Self.mostSkips)
    }
}
