import ClockTestSupport
package import Conclave

extension ActorSystem {
    /// A system with real threads, for tests whose servers have timeouts. Its clock stops while the process is paused.
    package static func pauseless(_ name: String, workers: Int = 2) -> ActorSystem {
        ActorSystem(
            name,
            scheduler: DispatchScheduler(workerCount: workers, watchdogTimeout: .milliseconds(100)),
            time: makePauselessClock(),
            failureOutput: .standardError,
            seed: .random(in: .min ... .max)
        )
    }
}
