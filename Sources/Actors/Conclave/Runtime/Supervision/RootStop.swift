/// Stops the root of a system and waits for its end. After the shutdown's time limit, it takes a step every half second.
///
///     stopping ──► killingInOrder ──► killingAll ──► gives up if code hangs, or checks again
final class RootStop: TimerEntry, @unchecked Sendable {
    // SAFETY: constant or guarded.
    private enum Stage {
        case stopping
        /// Each parent kills its children one by one, so that they are still destroyed in reverse order.
        case killingInOrder
        /// That is too slow if many children hang, and does not begin if hung handlers hold all workers.
        case killingAll
    }

    private struct State {
        var stage = Stage.stopping
        /// Nil once the wait is over.
        var waiter: CheckedContinuation<Void, Never>?
    }

    private static var interval: Duration { DispatchScheduler.shutdownPatience / 2 }

    private let root: ActorCell
    private let state = Guarded(State())

    init(_ root: ActorCell) { self.root = root }

    /// - Parameter deadline: nanoseconds on the system's clock. Nil means never.
    func run(killingAt deadline: UInt64?) async {
        if isHopeless { return }  // an earlier shutdown has given up
        await withCheckedContinuation { waiter in
            state.withLock { $0.waiter = waiter }
            if let deadline { root.system.timers.add(self, deadline: deadline) }
            root.system.root?.header.post(.stop)
            CallbackWatch(target: root) { _ in self.finish() }.begin()
        }
    }

    override func fire() {
        let stage = state.withLock { exchange(&$0.stage, with: $0.stage == .stopping ? .killingInOrder : .killingAll) }
        switch stage {
        case .stopping: root.kill()
        case .killingInOrder: for actor in descendants { actor.orderEnd(isFinal: true, kills: true) }
        case .killingAll: if isHopeless { return giveUp() }
        }
        let timers = root.system.timers
        // Under the lock, so that `finish` finds the timer.
        state.withLock { if $0.waiter != nil { timers.add(self, deadline: timers.deadline(after: Self.interval)) } }
    }

    private var isHopeless: Bool {
        guard let scheduler = root.system.scheduler as? DispatchScheduler else { return false }
        return scheduler.lock.withLock { scheduler.isShutdownHopeless }
    }

    /// Parents come first, so that none replaces a killed child. Not recursive: a tree may be deeper than the stack.
    private var descendants: ArraySlice<ActorCell> {
        var actors = [root]
        var next = 0
        while next < actors.count {
            actors += actors[next].childTable?.takeUnretainedValue().all ?? []
            next += 1
        }
        return actors.dropFirst()
    }

    private func giveUp() {
        let count = descendants.count
        let text =
            "the shutdown stops waiting for \(count) killed \(count == 1 ? "actor" : "actors"), because handlers hang. "
            + "Give blocking calls a timeout."
        root.system.publishAndPrintLast(LogLine(.warning, text, event: "shutdownIncomplete", ["count": "\(count)"]))
        finish()
    }

    private func finish() {
        guard let waiter = state.withLock({ $0.waiter.take() }) else { return }
        root.system.timers.cancel(self)
        waiter.resume()
    }
}
