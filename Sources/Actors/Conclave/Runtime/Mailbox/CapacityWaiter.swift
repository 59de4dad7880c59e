/// A sender that waits for capacity in a bounded mailbox, and its message.
final class CapacityWaiter: @unchecked Sendable {
    // SAFETY: accessed under the lock of its lane. Before the wait only its sender uses it, and after its removal from
    // the list only the thread that removed it. So the variables need no exclusivity checks.

    /// Nil once the message is in the mailbox or has been taken back.
    @exclusivity(unchecked) var message: NodePointer?
    /// Resumed by the thread that ends the wait. Nil for an ask, which learns the result through its token.
    @exclusivity(unchecked) var continuation: UnsafeContinuation<Void, any Error>?
    /// The sender gave up, perhaps before it began to wait.
    @exclusivity(unchecked) var isWithdrawn = false
    /// The sender is an actor that asks, or has used `send`. It continues, and may send a signal or end meanwhile.
    @exclusivity(unchecked) var isSenderRunning = false
    /// It has waited for an earlier actor of the same key: see `BoundedQueue.takeBacklog`.
    @exclusivity(unchecked) var isInherited = false
    /// Signals that enter the mailbox after the message.
    @exclusivity(unchecked) var signals = NodeChain()
    /// Settled like `continuation`, if another actor waits on the sender's behalf.
    @exclusivity(unchecked) var ticket: CapacityTicket?
    /// Called like `continuation`, for a sender on another server.
    @exclusivity(unchecked) var onResume: (@Sendable () -> Void)?
    @exclusivity(unchecked) fileprivate var isWaiting = false
    @exclusivity(unchecked) fileprivate var next: CapacityWaiter?
    @exclusivity(unchecked) fileprivate(set) unowned(unsafe) var previous: CapacityWaiter?

    var isSendWhenRoom: Bool { continuation != nil }

    init(_ message: NodePointer?) { self.message = message }

    /// Ends the wait, with an error unless the message is in the mailbox. Called once, outside any lock.
    func resume(throwing error: (any Error)? = nil) {
        if let error { continuation?.resume(throwing: error) } else { continuation?.resume() }
        if let error { ticket?.fail(error) } else { ticket?.accept() }
        onResume?()
    }
}

/// Waiting senders in order of arrival. Doubly linked, so that a sender that gives up is removed at once.
struct CapacityWaiterList {
    private(set) var first: CapacityWaiter?
    private(set) unowned(unsafe) var last: CapacityWaiter?
    private(set) var count = 0
    /// New signals wait behind this waiter. Invariant: no later waiter holds signals or has a running sender.
    private(set) unowned(unsafe) var holderOfSignals: CapacityWaiter?

    mutating func append(_ waiter: CapacityWaiter) {
        waiter.isWaiting = true
        count += 1
        if waiter.isSenderRunning { holderOfSignals = waiter }
        waiter.previous = last
        if let last { last.next = waiter } else { first = waiter }
        last = waiter
    }

    mutating func holdSignalsBehindLast() { holderOfSignals = last }

    /// Takes the first signal that is wanted from behind a waiter.
    func takeFirstSignal(where isWanted: (NodePointer) -> Bool) -> NodePointer? {
        var candidate = holderOfSignals == nil ? nil : first
        while let waiter = candidate {
            var left = NodeChain()
            var found: NodePointer?
            while found == nil, let node = waiter.signals.popFirst() {
                if isWanted(node) { found = node } else { left.append(node) }
            }
            left.append(emptying: &waiter.signals)
            waiter.signals = left
            if found != nil { return found }
            candidate = waiter.next
        }
        return nil
    }

    mutating func popFirst() -> CapacityWaiter? {
        guard let waiter = first else { return nil }
        _ = remove(waiter)
        return waiter
    }

    mutating func remove(_ waiter: CapacityWaiter) -> Bool {
        guard waiter.isWaiting else { return false }
        waiter.isWaiting = false
        count -= 1
        if holderOfSignals === waiter { holderOfSignals = waiter.previous }
        let next = waiter.next
        next?.previous = waiter.previous
        if let previous = waiter.previous { previous.next = next } else { first = next }
        if last === waiter { last = waiter.previous }
        waiter.next = nil
        waiter.previous = nil
        return true
    }
}
