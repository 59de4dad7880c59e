internal import Synchronization

/// Nodes that wait outside of the mailbox's list.
struct NodeChain {
    private var first: NodePointer?
    private var last: NodePointer?
    /// Messages, excluding signals.
    private(set) var count = 0

    // Relaxed: only the chain's owner follows these links, under the scheduling right or a lock.

    var isEmpty: Bool { first == nil }

    mutating func append(_ node: NodePointer) {
        if let last { last.pointee.next.store(node.address, ordering: .relaxed) } else { first = node }
        last = node
        if node.pointee.kind == .message { count += 1 }
    }

    /// Moves all nodes of `other` to the end.
    mutating func append(emptying other: inout NodeChain) {
        guard let next = other.first else { return }
        if let last { last.pointee.next.store(next.address, ordering: .relaxed) } else { first = next }
        last = other.last
        count += other.count
        other = NodeChain()
    }

    mutating func popFirst() -> NodePointer? {
        guard let node = first else { return nil }
        first = node == last ? nil : .at(node.pointee.next.load(ordering: .relaxed))
        if first == nil { last = nil }
        if node.pointee.kind == .message { count -= 1 }
        return node
    }

    /// Puts all nodes in front of `next`. Returns the first node of the joint list.
    fileprivate mutating func prepend(to next: NodePointer) -> NodePointer {
        defer { self = NodeChain() }
        last?.pointee.next.store(next.address, ordering: .relaxed)
        return first ?? next
    }
}

extension ActorCell {
    /// Reserves a place ahead of other messages, for a self-send from `started`. Returns false if these sends already
    /// fill the mailbox. All later ones, including signals, then go to the mailbox too, and so stay in order.
    func reservePlaceAhead(for node: NodePointer) -> Bool {
        guard let lane else { return true }
        return lane.aheadCount.add(node.pointee.kind == .message ? 1 : 0, ordering: .relaxed).oldValue < lane.capacity
    }

    func keepAhead(_ node: NodePointer) {
        ensureSideTable().sentAhead.append(node)
        incarnation.pointee.needsAttention = true
    }

    func restoreSentAhead() { if let sideTable { putInFront(&sideTable.sentAhead) } }

    /// Moves nodes to the front of the mailbox. Called outside the mailbox loop, with the scheduling right.
    func putInFront(_ chain: inout NodeChain) {
        header.pointee.head = chain.prepend(to: header.pointee.head.unsafelyUnwrapped)
    }

    func putInFront(_ signal: Signal) {
        var chain = NodeChain()
        chain.append(signal.makeNode(ThreadState.current))
        putInFront(&chain)
    }
}
