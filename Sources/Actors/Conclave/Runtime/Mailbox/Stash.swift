internal import Synchronization

extension Context {
    /// Puts a message aside, to be received again after `unstash`.
    ///
    /// When the incarnation ends, stashed messages return to the front of the mailbox, for the next incarnation.
    ///
    /// - Parameters:
    ///   - message: a message that this actor has received, or any other that it takes.
    ///   - limit: the maximum number of stashed messages, including this one.
    /// - Throws: `StashFull`. The message is then lost.
    public func stash(_ message: consuming Message, limit: Int = 1000) throws(StashFull) {
        guard stashCount < limit else { throw StashFull(limit: limit) }
        var message: Message? = message
        call { cell in
            let (message, thread) = (message.take().unsafelyUnwrapped, ThreadState.current)
            let envelope = Envelope(baggage: cell.packBaggage(), cause: thread.pointee.cause)
            let node =
                cell.header.pointee.isInstrumented || !envelope.isEmpty
                ? ActorRef<Message>.makeNode(message, thread, mark: BatchProbe.noMark, envelope)
                : ActorRef<Message>.makeNode(message, thread)
            cell.require().stash.append(node)
        }
    }

    /// Receives all stashed messages next, in the order they were stashed, before any other message.
    public func unstash() { call { $0.unstash() } }

    /// Receives the oldest stashed message next, if there is one, and keeps the others. Takes constant time.
    public func unstashFirst() {
        call { cell in
            guard let relations = cell.relations, !relations.stash.isEmpty else { return }
            relations.sentAhead.append(UnstashSignal<Message>(cell).makeNode(ThreadState.current))
            incarnation.pointee.needsAttention = true
        }
    }

    /// The number of stashed messages.
    public var stashCount: Int { call { $0.relations?.stash.count ?? 0 } ?? 0 }
}

/// The stash was full.
public struct StashFull: Error, Hashable {
    /// The maximum number of stashed messages.
    public let limit: Int

    /// For tests of code that handles this error.
    public init(limit: Int) { self.limit = limit }
}

extension StashFull: CustomStringConvertible {
    /// A human-readable description.
    public var description: String { "the stash already holds \(limit) messages, its maximum" }
}

/// Becomes the oldest stashed message. That message stays in the stash until then, so a restart keeps the order.
private final class UnstashSignal<Message>: Signal {
    private let cell: ActorCell
    private let incarnation: UInt32
    private var packed: Baggage?

    init(_ cell: ActorCell) { (self.cell, incarnation) = (cell, cell.life.incarnation) }

    override var baggage: Baggage? { packed }

    override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
        guard incarnation == cell.life.incarnation, let node = cell.relations?.stash.popFirst() else { return false }
        if node.pointee.hasEnvelope { packed = node.openEnvelope() }
        destination.initializeMemory(as: Message.self, to: node.payload.assumingMemoryBound(to: Message.self).move())
        NodePool.free(node, ThreadState.current)
        return true
    }
}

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

    mutating func popFirst() -> NodePointer? {
        guard let node = first else { return nil }
        (first, last) = node == last ? (nil, nil) : (.at(node.pointee.next.load(ordering: .relaxed)), last)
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
    /// Takes effect after the current message, because the mailbox loop still uses the mailbox.
    fileprivate func unstash() {
        guard relations?.stash.isEmpty == false else { return }
        require().unstashes = true
        incarnation.pointee.needsAttention = true
    }

    /// Puts stashed messages in front of the mailbox. Called outside the mailbox loop, with the scheduling right.
    func restoreStash() {
        guard let relations else { return }
        relations.unstashes = false
        putInFront(&relations.stash)
    }

    /// Queues a self-send from `started` ahead of other messages. Returns false if these sends already fill the
    /// mailbox. All later ones, including signals, then go to the mailbox too, and so stay in order.
    func sendAhead(_ node: NodePointer) -> Bool {
        let relations = require()
        if let lane, relations.sentAhead.count >= lane.capacity { return false }
        relations.sentAhead.append(node)
        incarnation.pointee.needsAttention = true
        return true
    }

    /// Like `restoreStash`, for the answers to asks that held the mailbox.
    func restoreAnswers() { if let relations { putInFront(&relations.heldAnswers) } }

    /// Like `restoreStash`, for `CellRelations.sentAhead`.
    func restoreSentAhead() { if let relations { putInFront(&relations.sentAhead) } }

    private func putInFront(_ chain: inout NodeChain) {
        header.pointee.head = chain.prepend(to: header.pointee.head.unsafelyUnwrapped)
    }
}
