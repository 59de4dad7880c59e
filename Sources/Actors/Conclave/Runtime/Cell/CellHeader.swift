public import Synchronization

/// The receiving end of a mailbox, in raw memory to avoid reference counting. It lives as long as the actor, and so
/// does everything else that a sender touches.
///
/// The scheduling right guards everything here that is not atomic. Internals/Runtime.md says how that right moves.
///
/// Senders that find the actor busy do not touch this memory. They write to `tail`, which is in `ActorCell` beside the
/// reference count that they also change. Between two processors, a message moves only that cache line. This header
/// moves with the scheduling right.
@usableFromInline
struct CellHeader: ~Copyable {
    /// Calls the behaviour's specialised code. A metatype, to avoid reference counting. Only `Proxy` changes it.
    @usableFromInline var runtime: any BehaviorRuntime.Type
    /// The `schedulerID` of the workers that may run this actor next. 0 if it has its own thread or a standby, has
    /// terminated or has called `runAfterReadyActors`. Also holds `expeditedBit`.
    @usableFromInline let workersID: Atomic<UInt>
    /// The rest of the actor. Not retained, because it owns this memory.
    @usableFromInline let cellReference: Unmanaged<ActorCell>
    /// The system lane: 0 if empty, `parked` if empty and the actor waits for system mail, else the newest
    /// node, with the bit `needsCheck`.
    @usableFromInline let systemLane: Atomic<UInt>
    /// The first node in the mailbox. Not nil while the scheduling right is held, except by a sender that is enqueuing.
    @usableFromInline var head: NodePointer?
    /// See `incarnation`. Atomic, because a snapshot compares the address without the scheduling right.
    @usableFromInline let incarnationAddress: Atomic<IncarnationPointer>
    /// Set once, by the holder of the scheduling right, before the last drain. A sender that found the mailbox idle
    /// holds that right, so the flag cannot change while that sender reads it.
    @usableFromInline let isTerminated: Atomic<Bool>
    /// The system has an instrument: messages carry a mark, and the mailbox loop reports each one.
    @usableFromInline let isInstrumented: Bool
    @usableFromInline let runsOnOwnThread: Bool
    let standby: Standby
    /// Each change of `ActorCell.life` resets it.
    @usableFromInline var intake = Intake.closed
    /// The batch was over its time limit when it last read the clock. The next one is timed from its first message.
    @usableFromInline var isSlow = false
    /// Set before another thread knows the actor.
    @usableFromInline var keyedRole = KeyedRole.none
    /// The cell has a `Mapping`. Set before another thread knows it.
    @usableFromInline var isMapped = false

    @inlinable var isReceiving: Bool { intake != .closed }
    @inlinable var cell: ActorCell { cellReference.takeUnretainedValue() }

    /// The current incarnation. Only the holder of the scheduling right may use it, and not from the actor's code,
    /// which has its own pointer. Relaxed: the scheduling right orders all changes.
    @inlinable var incarnation: IncarnationPointer { incarnationAddress.load(ordering: .relaxed) }

    /// Whether a worker of that scheduler may run this actor next. Relaxed: only holders of the scheduling right
    /// change the ID.
    @inlinable @inline(__always)
    func mayRunNext(on schedulerID: UInt) -> Bool {
        workersID.load(ordering: .relaxed) & ~Self.expeditedBit == schedulerID
    }

    /// Makes each wake-up take the slow path. The caller has the scheduling right. Relaxed: see `mayRunNext`.
    func clearWorkersID() { workersID.bitwiseAnd(Self.expeditedBit, ordering: .relaxed) }

    /// See `ActorCell.expedite`. Relaxed, like the changes of this mark: it is a hint, and guards no other data.
    var isExpedited: Bool { workersID.load(ordering: .relaxed) & Self.expeditedBit != 0 }

    /// Returns false if the actor had the mark already.
    @discardableResult
    func markExpedited() -> Bool {
        if isExpedited { return false }
        workersID.bitwiseOr(Self.expeditedBit, ordering: .relaxed)
        return true
    }

    func clearExpedited() { if isExpedited { workersID.bitwiseAnd(~Self.expeditedBit, ordering: .relaxed) } }

    /// The nodes in the mailbox, oldest first. The caller has the scheduling right.
    var nodes: UnfoldFirstSequence<NodePointer> {
        // Acquiring: a node was written before it was linked.
        sequence(first: head.unsafelyUnwrapped) { NodePointer(bitPattern: $0.pointee.next.load(ordering: .acquiring)) }
    }

    /// Makes further messages dead letters.
    func markTerminated() {
        // Releasing: a thread that sees the flag also sees the exit reason.
        isTerminated.store(true, ordering: .releasing)
        // Relaxed: see `mayRunNext`. A store is cheaper than `clearWorkersID`, and may lose only a hint.
        workersID.store(isExpedited ? Self.expeditedBit : 0, ordering: .relaxed)
    }

    /// A bit of `workersID`, which is an address. The header has no byte left for it.
    @inlinable static var expeditedBit: UInt { 1 }
    /// `tail` of a mailbox that is empty and whose actor is not running.
    @inlinable static var idle: UInt { 1 }
    /// `systemLane` of an actor that waits for system mail only. The sender that replaces it must schedule the actor.
    @inlinable static var parked: UInt { 1 }
    /// A bit of `systemLane`: some of the mail has an `endTime`, or may cancel a handler. Addresses are multiples of 8.
    static var needsCheck: UInt { 2 }
}

@usableFromInline typealias CellPointer = UnsafeMutablePointer<CellHeader>

/// An opaque handle to a running actor.
public struct RunnableCell: @unchecked Sendable {
    // SAFETY: the memory is guarded by the scheduling right: see `CellHeader`.
    @usableFromInline let incarnation: IncarnationPointer
    /// The incarnation has it too. Reading it there would make a batch wait for that cache line first.
    @usableFromInline let header: CellPointer

    @inlinable init(_ header: CellPointer, _ incarnation: IncarnationPointer) {
        self.header = header
        self.incarnation = incarnation
    }
    @inlinable init(_ incarnation: IncarnationPointer) { self.init(incarnation.pointee.header, incarnation) }
    /// The caller has the scheduling right.
    @inlinable init(_ header: CellPointer) { self.init(header, header.pointee.incarnation) }
}
