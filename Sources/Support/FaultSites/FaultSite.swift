import ConclaveSystem

/// A place in production code where a simulation may cause a fault. Each case of a conforming enum names one fault:
///
///     if PlantedBug.ownClock.fires { useOwnClock() }
package protocol FaultSite: Sendable {}

extension FaultSite {
    /// Whether the fault happens now. In production it never does, and this reads one thread-local pointer.
    package var fires: Bool { FaultProbe.current?.decide(self) ?? false }
}

/// Decides which fault sites fire.
///
/// A probe belongs to a thread, as a simulation does. So simulations that run at once do not see each other's faults.
package final class FaultProbe: Sendable {
    private static let slot = ThreadLocalPointer()

    fileprivate let decide: @Sendable (any FaultSite) -> Bool

    /// - Parameter decide: called each time that the code reaches a site, which may hold a lock.
    package init(_ decide: @escaping @Sendable (any FaultSite) -> Bool) { self.decide = decide }

    /// The probe of the calling thread.
    package static var current: FaultProbe? {
        // SAFETY: only `using` stores a pointer, and it keeps the probe alive until it has removed the pointer.
        slot.value.map { Unmanaged<FaultProbe>.fromOpaque($0).takeUnretainedValue() }
    }

    /// Gives the calling thread a probe while `body` runs. With nil, the thread keeps the probe that it has.
    package static func using<Result>(_ probe: FaultProbe?, _ body: () throws -> Result) rethrows -> Result {
        guard let probe else { return try body() }
        let outer = slot.value
        slot.value = Unmanaged.passUnretained(probe).toOpaque()
        defer { withExtendedLifetime(probe) { slot.value = outer } }
        return try body()
    }
}
