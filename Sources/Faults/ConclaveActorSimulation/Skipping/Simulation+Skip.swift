internal import Conclave

extension Simulation {
    /// Like ``advance(by:)``, but fast for days or years, because servers send no heartbeats while they have no work.
    ///
    /// ```swift
    /// try simulation.skip(by: day * 365)
    /// let ann = try servers.state(of: Subscription.self, key: "ann")
    /// ```
    ///
    /// Durable timers, retries of jobs, the timers of your actors and sleeps end in order and at their times. `time`,
    /// `Turn.now` and your actors' clocks follow. The servers notice no gap, so they keep their leader, leases and
    /// connections. Call this outside of `run`.
    ///
    /// Time passes at its usual cost while an attempt of a job runs, during faults, and for five leases after them.
    ///
    /// - Throws: `SimulationError`.
    public func skip(by duration: Duration) throws {
        guard let tick = allMachines.compactMap({ $0.server?.tick }).max() else { return try advance(by: duration) }
        try checked { try skip(by: duration, tick: tick) }
    }

    private func skip(by duration: Duration, tick: Duration) throws {
        let isEndless = world.moment(after: duration) > WorldState.lastMoment
        let end = min(world.moment(after: duration), WorldState.lastMoment)
        var servers = SkipGuard(tick: tick.nanoseconds)
        try settle()
        while world.now < end {
            let limit = jumpLimit(&servers)
            if let limit, isEndless, limit > end { return }
            if let limit { jump(to: min(limit, end)) }
            // Even between jumps the steady clock moves a little, so that a server's own timers are not starved.
            let time: UInt64 = limit == nil ? 50_000_000 : 1_000_000
            try advance(by: .nanoseconds(min(time, end - world.now)))
        }
    }

    /// The latest time to which the clock may jump, or nil if time must pass normally. No actor may be ready.
    private func jumpLimit(_ servers: inout SkipGuard) -> UInt64? {
        let now = world.now
        let settleTimeout = servers.settleTimeout
        guard world.locked({ $0.isUndisturbed(for: settleTimeout) }) else { return nil }
        let machines = allMachines.filter(\.isUp)
        let views = machines.compactMap(\.server)
        let progress = views.map(\.indexes).reduce(0) { $0 + $1.last + $1.applied }
        guard var limit = servers.limit(at: now, progress: progress, { views.map(\.outlook) }) else { return nil }
        for machine in machines {
            // The answer to an ask may wait for a server's own timer.
            let deadlines = machine.system.skippableTimers.map {
                $0.deadline - ($0.isTimeoutOfAsk ? min(settleTimeout, $0.deadline) : 0)
            }
            guard let first = deadlines.min() else { continue }
            limit = min(limit, world.locked { $0.moment(of: first, on: machine.number) })
        }
        limit = min(limit, world.locked { $0.nextEventMoment })
        return limit > now ? limit : nil
    }

    private func jump(to moment: UInt64) {
        let machines = allMachines
        let before = machines.map { world.now(on: $0.number) }
        world.passTime(to: moment)
        for (machine, time) in zip(machines, before) { machine.recordSkip(of: world.now(on: machine.number) - time) }
    }
}
