/// Stops the root of a system and waits for its end.
///
/// At the shutdown's time limit, it kills the root. Each parent then kills its children one by one, so that they are
/// still destroyed in reverse order. That is too slow if many children hang, and stalls if hung handlers hold all
/// workers. So a check follows every half second, which may kill all actors at once, or give up.
final class RootStop: TimerEntry, @unchecked Sendable {
    // SAFETY: constant or guarded.
    private struct State {
        /// How many actors the last check has found. Nil before the time limit.
        var actorsLeft: Int?
        var hasKilledAll = false
        /// Nil once the wait is over.
        var waiter: CheckedContinuation<Void, Never>?
    }

    private static var interval: Duration { DispatchScheduler.shutdownPatience / 2 }

    private let root: ActorCell
    private let state = Guarded(State())

    init(_ root: ActorCell) { self.root = root }

    /// - Parameter deadline: nanoseconds on the system's clock. Nil means never.
    func run(killingAt deadline: UInt64?) async {
        if check(\.isShutdownHopeless) { return }  // an earlier shutdown has given up
        await withCheckedContinuation { waiter in
            state.withLock { $0.waiter = waiter }
            if let deadline { root.system.timers.add(self, deadline: deadline) }
            root.system.root?.header.post(.stop)
            CallbackWatch(target: root) { _ in self.finish() }.begin()
        }
    }

    override func fire() {
        let actors = descendants
        if let before = state.withLock({ exchange(&$0.actorsLeft, with: actors.count) }) {
            let isStalled = actors.count >= before || check(\.hasHungCode)
            if isStalled, !state.withLock({ exchange(&$0.hasKilledAll, with: true) }) {
                for actor in actors { actor.orderEnd(isFinal: true, kills: true) }
            } else if check(\.isShutdownHopeless) {
                return giveUp(on: actors.count)
            }
        } else {
            root.kill()
        }
        let timers = root.system.timers
        // Under the lock, so that `finish` finds the timer.
        state.withLock { if $0.waiter != nil { timers.add(self, deadline: timers.deadline(after: Self.interval)) } }
    }

    /// False in a simulation, whose code never keeps a thread.
    private func check(_ condition: (DispatchScheduler) -> Bool) -> Bool {
        guard let scheduler = root.system.scheduler as? DispatchScheduler else { return false }
        return scheduler.lock.withLock { condition(scheduler) }
    }

    /// Parents come first, so that none replaces a killed child, and then the youngest sibling does.
    ///
    /// Not recursive: a tree may be deeper than the stack.
    private var descendants: ArraySlice<ActorCell> {
        var actors = [root]
        var next = 0
        while next < actors.count {
            actors += actors[next].childTable?.takeUnretainedValue().all.reversed() ?? []
            next += 1
        }
        return actors.dropFirst()
    }

    private func giveUp(on count: Int) {
        defer { finish() }
        guard count > 0 else { return }
        let text =
            "the shutdown stops waiting for \(count) killed \(count == 1 ? "actor" : "actors"), because code hangs. "
            + "Give blocking calls a timeout."
        root.system.publishAndPrintLast(LogLine(.warning, text, event: "shutdownIncomplete", ["count": "\(count)"]))
    }

    private func finish() {
        guard let waiter = state.withLock({ $0.waiter.take() }) else { return }
        root.system.timers.cancel(self)
        waiter.resume()
    }
}
