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

extension ActorSystem {
    /// A system with real threads, for tests whose servers have timeouts. Its clock stops while the process is paused.
    package static func pauseless(_ name: String, workers: Int = 2) -> ActorSystem {
        ActorSystem(
            name,
            scheduler: DispatchScheduler(workerCount: workers, patience: .milliseconds(100)),
            time: PauselessClock(),
            failureOutput: .standardError,
            seed: .random(in: .min ... .max)
        )
    }
}
