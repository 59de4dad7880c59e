// A simulation can skip time. The actors of a server must not notice that, or its leases would end.

extension ActorCell {
    /// The time that this actor sees, in nanoseconds.
    var ownTime: UInt64 {
        owningSystem._withUnsafeGuaranteedRef { system in
            let skipped = system.timers.skipped
            let isSteady = skipped > 0 && system.timers.source.isSteady(ActorHandle(self))
            return system.timers.now - (isSteady ? skipped : 0)
        }
    }
}

extension ActorHandle {
    /// Nil for the root.
    package var parent: ActorHandle? { cell.parent.map { ActorHandle($0) } }
    package var behaviorType: Any.Type { cell.header.pointee.runtime }
}

extension ActorSystem {
    /// The timers that do not follow the steady clock, in no order.
    package var skippableTimers: [(deadline: UInt64, isTimeoutOfAsk: Bool)] {
        timers.all.filter { !isSteady($0) }.map { ($0.deadline, $0 is AskPromise) }
    }

    /// Call this after a skip, while no actor runs. The alarm then rings early, which sets it again.
    package func postponeSteadyTimers(by nanoseconds: UInt64) {
        for timer in timers.all.filter(isSteady) where timers.cancel(timer) {
            timers.add(timer, deadline: timer.deadline.addingWithoutOverflow(nanoseconds))
        }
    }

    private func isSteady(_ timer: TimerEntry) -> Bool {
        (timer as? MessageTimer).map { timers.source.isSteady(ActorHandle($0.target)) } ?? false
    }
}
