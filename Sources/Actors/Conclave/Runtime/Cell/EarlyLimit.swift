internal import Synchronization

extension ActorHandle {
    /// Gives each handler of a local actor its `shutdown` time, although it still receives, and also after a
    /// restart. One that exceeds it ends the actor for good. A further call replaces this one.
    ///
    /// - Parameter others: while the actor has an open ask to one of them, its time does not count.
    package func limitHandlers(exceptWhileAsking others: [ActorHandle]) {
        if cell.resolved.handlerLimit != .max { EarlyLimit(cell.resolved, others).post(isFirst: true) }
    }

    package func liftLimit() { postSystemMail { [cell = cell.resolved] in cell.endEarlyLimit() } }
}

/// Looks at an actor again and again: see `ActorHandle.limitHandlers`.
final class EarlyLimit: TimerEntry, @unchecked Sendable {
    // SAFETY: constant.
    private let cell: ActorCell
    private let others: [ActorHandle]

    fileprivate init(_ cell: ActorCell, _ others: [ActorHandle]) {
        self.cell = cell
        self.others = others
    }

    override func fire() { post(isFirst: false) }

    fileprivate func post(isFirst: Bool) {
        // Only code that holds its thread leaves the mail unread, and only an asynchronous handler can be cancelled.
        let unread = TimerCallback { [cell] _ in
            if cell.isAsynchronous { cell.hurry(until: cell.now) } else { cell.orderEnd(isFinal: true, kills: true) }
        }
        let timers = cell.system.timers
        let time = max(cell.handlerLimit, CodeDeadline.graceNanoseconds)
        timers.add(unread, deadline: cell.now.addingWithoutOverflow(time))
        ActorHandle(cell).postSystemMail { [self] in
            timers.cancel(unread)
            if cell.life.phase != .terminated, isFirst || cell.sideTable?.stop.earlyLimit === self { look(timers) }
        }
    }

    private func look(_ timers: TimerService) {
        let sideTable = cell.ensureSideTable()
        let now = cell.now
        if let earlier = exchange(&sideTable.stop.earlyLimit, with: self) { timers.cancel(earlier) }
        timers.add(self, deadline: now + min(max(cell.handlerLimit / 10, 1_000_000), 100_000_000))
        // A cancelled handler may never return.
        if cell.life.phase == .ending, sideTable.ending.step != .suspendedHook {
            cell.startEndTimer(now.addingWithoutOverflow(cell.handlerLimit))
        }
        // Relaxed: a later look sees an ask that has just begun.
        let awaited = sideTable.handlerExecutor?.awaited.load(ordering: .relaxed)
        let isAsking = others.contains { other in
            awaited == UInt(bitPattern: other.cell.header) || sideTable.asks.all.contains { $0.asked === other.cell }
        }
        if isAsking { sideTable.stop.state.renew(at: now, allowance: cell.handlerLimit) }
        cell.limitHandlers(since: now)
    }
}

extension ActorCell {
    func endEarlyLimit() {
        guard let limit = sideTable?.stop.earlyLimit.take() else { return }
        system.timers.cancel(limit)
        if !isFinishing, life.phase != .ending { liftLimit() }
    }
}
