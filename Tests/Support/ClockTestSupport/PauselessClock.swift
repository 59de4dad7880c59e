package import Conclave

/// Real time without the pauses of the process. On a stalled machine, no election starts and no request times out.
///
/// While a timer is set, the clock is read at least every 10 ms. A longer gap between two readings counts as 20 ms. All
/// instances show the same time.
private final class PauselessClock: TimeSource {
    private static let periodNanoseconds: UInt64 = 10_000_000
    private static let readings = Guarded<(real: UInt64, shown: UInt64)>((0, 0))

    private let real = DispatchTimeSource()

    var now: UInt64 {
        Self.readings.withLock { [real] last in
            let time = real.now
            last = (time, last.shown + min(time - last.real, 2 * Self.periodNanoseconds))
            return last.shown
        }
    }

    func setAlarm(at deadline: UInt64?, _ handler: @escaping @Sendable () -> Void) {
        let now = now
        let wait = deadline.map { min(max($0, now) - now, Self.periodNanoseconds) }
        real.setAlarm(at: wait.map { real.now + $0 }, handler)
    }
}

package func makePauselessClock() -> any TimeSource { PauselessClock() }

/// Gives a `PauselessClock` to each system that `body` makes with a public initialiser, as the manual's examples do.
package func withPauselessClock(_ body: () async throws -> Void) async rethrows {
    try await ActorSystem.makeTimeSource.withValue(makePauselessClock, operation: body)
}
