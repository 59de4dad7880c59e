public import ConclavePlatform
public import Synchronization

/// Adjacent nodes for a mailbox with a backlog. Scattered nodes would cost its actor a cache miss for each message.
///
/// While the last node of a mailbox lies in a block, a sender claims the node behind it. Any other node ends the block.
/// `tailBit` marks that state. The claim is a compare-and-exchange, and if it fails, the sender takes a single node. If
/// the block is full, the sender takes a new one. The worker frees a block when it has read past its last used node.
///
/// Only the fast path of `ActorRef.send` uses blocks. Asks, signals, bounded mailboxes and messages with an envelope do
/// not. Nor do messages with a *mark*, the number that an instrument attaches.
@usableFromInline
enum NodeBlock {
    /// The size and alignment of a block.
    @inlinable static var bytes: UInt { 512 }
    /// A bit of `ActorCell.tail`.
    @inlinable static var tailBit: UInt { 2 }

    /// Whether a block holds at least four such messages.
    @inlinable static func suits<Message>(_: Message.Type) -> Bool {
        NodeHeader.payloadOffset + MemoryLayout<Message>.size <= bytes / 4
    }

    /// Whether two addresses lie in the same block.
    @inlinable static func holds(_ address: UInt, and other: UInt) -> Bool { address ^ other < bytes }

    /// Returns the first of nodes that are `stride` bytes apart. All are initialised now: once a sender has claimed a
    /// node, the next sender may link to it.
    @usableFromInline
    static func allocate(stride: Int, _ thread: ThreadPointer) -> NodePointer {
        let block = UnsafeMutableRawPointer(NodePool.allocate(SizeClass.block, thread))
        for offset in Swift.stride(from: 0, to: Int(bytes), by: stride) {
            NodePool.initializeNode(block + offset, SizeClass.inBlock).pointee.kind = .message
        }
        return block.assumingMemoryBound(to: NodeHeader.self)
    }

    /// Frees a block after the last of its nodes that the mailbox has used.
    @usableFromInline @inline(never)
    static func free(endingAt node: NodePointer, _ thread: ThreadPointer) {
        NodePool.free(NodePool.initializeNode(NodePointer.at(node.address & ~(bytes - 1)), SizeClass.block), thread)
        MemoryReturn.recordFreedBlock(thread)
    }
}

extension ActorCell {
    /// Blocks begin after 16 single nodes without an idle moment of the actor. So a block that ends early at most
    /// doubles the mailbox's memory.
    @inlinable var hasBacklog: Bool { backlog.load(ordering: .relaxed) >= 16 }
}

extension ActorRef {
    /// The path of `send` for a mailbox with a backlog.
    @inlinable @inline(never)
    func sendInBlock(_ message: consuming Message, _ thread: ThreadPointer) {
        let stride = SizeClass.nodeSizeBytes(SizeClass.of(payloadBytes: MemoryLayout<Message>.size))
        // Relaxed: an exchange decides.
        let tail = cell.tail.load(ordering: .relaxed)
        let claimed = tail &+ UInt(stride)
        if tail & NodeBlock.tailBit != 0, NodeBlock.holds(tail, and: claimed) {
            // A stack overflow before the node is linked would cut off the rest of the mailbox.
            conclave_enter_section()
            // Acquiring: this thread sees the block initialised.
            if cell.tail.compareExchange(expected: tail, desired: claimed, ordering: .acquiring).exchanged {
                let node = NodePointer.at(claimed & ~NodeBlock.tailBit)
                node.payload.bindMemory(to: Message.self, capacity: 1).initialize(to: message)
                // Releasing: the payload is written before the node is reachable.
                NodePointer.at(tail & ~NodeBlock.tailBit).pointee.next.store(node.address, ordering: .releasing)
                return conclave_leave_section()
            }
            conclave_leave_section()
        } else if tail != CellHeader.idle {
            let node = NodeBlock.allocate(stride: stride, thread)
            node.payload.bindMemory(to: Message.self, capacity: 1).initialize(to: message)
            if cell.link(node, tailBit: NodeBlock.tailBit) { cell.header.wake(thread) }
            return thread.pointee.worker?.recordBacklog(of: cell.header) ?? ()
        }
        // The backlog is gone, or senders compete. They would also compete for the cache lines of a block.
        cell.enqueue(Self.makeNode(message, thread), thread)
    }
}
