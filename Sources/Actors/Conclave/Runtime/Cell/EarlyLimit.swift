// The time limit of a stop, for an actor that must go on receiving until its parent orders that stop.

internal import Synchronization

extension ActorHandle {
    /// Whether a stop lets the actor receive its waiting messages.
    package var finishesMail: Bool { cell.resolved.finishesMail && cell.resolved.shutdown != .brutalKill }

    /// Gives each handler of a local actor its `shutdown` time. One that exceeds it ends the actor for good.
    ///
    /// Call this regularly, because a restart ends the checks.
    ///
    /// - Parameter others: if the actor has an open ask to one of them, its time begins again.
    package func limitHandlers(exceptWhileAsking others: [ActorHandle]) {
        let cell = cell.resolved
        guard cell.handlerLimit != .max else { return }
        // Only code that holds its thread leaves the mail unread, and only an asynchronous handler can be cancelled.
        let unread = TimerCallback { _ in
            if cell.isAsynchronous { cell.hurry(until: cell.now) } else { cell.orderEnd(isFinal: true, kills: true) }
        }
        let time = max(cell.handlerLimit, CodeDeadline.graceNanoseconds)
        cell.system.timers.add(unread, deadline: cell.now.addingWithoutOverflow(time))
        cell.header.post(.limit(unread: unread, exceptWhileAsking: others))
    }

    /// Undoes `limitHandlers` for an actor that has restarted.
    package func liftLimit() { cell.resolved.header.post(.liftLimit) }
}

// The caller of these methods has the scheduling right.
extension ActorCell {
    func limitEarly(exceptWhileAsking others: [ActorHandle]) {
        guard life.phase != .terminated else { return }
        let sideTable = ensureSideTable()
        let deadline = now.addingWithoutOverflow(handlerLimit)
        guard life.phase != .ending else {
            // A cancelled handler may never return.
            if !sideTable.ending.hasBegunStopping { startEndTimer(deadline) }
            return
        }
        sideTable.stop.limit.isEarly = true
        if others.contains(where: { isAsking($0.cell, sideTable) }) {
            sideTable.stop.limit.handler = nil
            sideTable.stop.limit.began = now
            sideTable.stop.limit.results?.end = deadline
        }
        limitHandlers(since: now)
    }

    func liftEarlyLimit() {
        guard let sideTable, sideTable.stop.limit.isEarly, !isFinishing else { return }
        sideTable.stop.limit.cancelCheck(of: self)
        sideTable.stop.limit = StopLimit()
    }

    private func isAsking(_ other: ActorCell, _ sideTable: CellSideTable) -> Bool {
        // Relaxed: a later call sees an ask that has just begun.
        sideTable.handlerExecutor?.awaited.load(ordering: .relaxed) == UInt(bitPattern: other.header)
            || sideTable.asks.all.contains { $0.asked === other }
    }
}
