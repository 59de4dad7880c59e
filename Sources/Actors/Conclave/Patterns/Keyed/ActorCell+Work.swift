// Finds out from outside whether an actor has work.

internal import Synchronization

extension ActorCell {
    /// Whether the actor has mail or runs a handler, or else `condition` holds. Any thread may call it.
    func isActive(or condition: (CellSideTable) -> Bool) -> Bool {
        // Acquiring: the caller then sees what the actor has sent, and its side table.
        guard tail.load(ordering: .acquiring) == CellHeader.idle else { return true }
        guard let sideTable else { return false }
        // The sender that finds a mailbox idle has the scheduling right.
        let thread = ThreadState.current
        let stub = NodePool.allocate(0, thread)
        stub.pointee.kind = .stub
        guard link(stub) else { return true }
        let holds = condition(sideTable)
        if header.becomeIdleIfEmpty(thread) { return holds }
        header.wake(thread)
        return true
    }

    /// Whether a descendant has accepted work that a stop would let it finish.
    ///
    /// Timers and subscriptions do not count, because they may never end.
    var hasBusyDescendant: Bool {
        // Not recursive: a tree may be deeper than the stack.
        var left = childTable?.takeUnretainedValue().all ?? []
        while let cell = left.popLast() {
            if cell.shutdown == .brutalKill { continue }
            if cell.finishesMail, cell.isActive(or: { $0.expectsResults || !$0.stash.isEmpty }) { return true }
            left += cell.childTable?.takeUnretainedValue().all ?? []
        }
        return false
    }
}

extension CellSideTable {
    /// Whether an ask or work of `Context.run` is open.
    var expectsResults: Bool { !asks.isEmpty || activities.work.all.contains { !$0.isEndless } }
}
