// The part of an actor that every message uses, kept in raw memory to avoid reference counting.

public import Synchronization

/// An actor's frequently used fields. Its behaviour follows in the same allocation.
///
/// **Scheduling right.** At most one party at a time may run the actor: the worker that runs it, the queue that it
/// waits in, or the sender that found its mailbox idle and is about to schedule it. The right guards everything here
/// that is not atomic. The right passes between threads through release and acquire operations on the queue or on
/// `tail`.
///
/// Senders that find the actor busy do not touch this memory. They write to `tail`, which is in `ActorCell` beside the
/// reference count that they also change. Between two processors, a message moves only that cache line. This header
/// moves with the scheduling right.
@usableFromInline
struct CellHeader: ~Copyable {
    /// Calls the behaviour's specialised code. A metatype, to avoid reference counting.
    @usableFromInline let runtime: any BehaviorRuntime.Type
    /// The `schedulerID` of the workers that may run this actor next. 0 if it has its own thread, has terminated or
    /// has called `runAfterReadyActors`.
    @usableFromInline let workersID: Atomic<UInt>
    /// The rest of the actor. Not retained, because it owns this memory. Changes when the code that runs in this memory
    /// is abandoned, which can happen between any two reads by that code or by a sender.
    @usableFromInline let owner: Atomic<Unmanaged<ActorCell>>
    /// The system lane: 0 if empty, `parked` if empty and the actor waits for system mail, else the newest
    /// `SystemMessage`. With the bit `abandoned`, it takes only the jobs of an abandoned handler's task.
    @usableFromInline let systemLane: Atomic<UInt>
    /// The first node in the mailbox. Not nil while the scheduling right is held, except by a sender that is enqueuing.
    @usableFromInline var head: NodePointer?
    /// Set once, by the holder of the scheduling right, before the last drain. A sender that found the mailbox idle
    /// holds that right, so the flag cannot change while that sender reads it.
    @usableFromInline let isTerminated: Atomic<Bool>
    /// The system has an instrument: messages carry a mark, and the mailbox loop reports each one.
    @usableFromInline let isInstrumented: Bool
    @usableFromInline let runsOnOwnThread: Bool

    /// Whether `ActorCell.life` is in the phase `running`. A copy for the mailbox loop.
    @usableFromInline var isReceiving: Bool
    /// The handler asked to stop, failed or dropped a reply token. Checked after each message.
    @usableFromInline var needsAttention: Bool
    /// A batch was interrupted after it had received messages. The next one must call `batchEnded` for them.
    @usableFromInline var owesBatchEnd: Bool
    /// There is an idle timer, which must be notified when messages were received.
    @usableFromInline var notesActivity: Bool
    /// The batch was over its time limit when it last read the clock. The next one is timed from its first message.
    @usableFromInline var isSlow = false
    /// An asynchronous handler or hook has not returned. Messages wait for it.
    @usableFromInline var isAwaiting: Bool
    /// The hook of the actor's own behaviour whose empty default ran last: see `Hook`.
    @usableFromInline var defaultHook: Hook? = nil
    /// See `runDefaultStopping`.
    @usableFromInline var isInWrappedHook = false

    /// Acquiring: see `ActorCell.abandonCode`.
    @inlinable var cellReference: Unmanaged<ActorCell> { owner.load(ordering: .acquiring) }

    @inlinable var cell: ActorCell { cellReference.takeUnretainedValue() }

    /// Makes further messages dead letters. Relaxed: only holders of the scheduling right depend on these values.
    func markTerminated() {
        isTerminated.store(true, ordering: .relaxed)
        workersID.store(0, ordering: .relaxed)
    }

    /// The size and alignment of a header with its behaviour, in bytes.
    static func layout(
        with runtime: any BehaviorRuntime.Type
    ) -> (byteCount: Int, alignment: Int) {
        let (size, alignment) = runtime.behaviorLayout
        return (behaviorOffset(alignment) + size, max(alignment, MemoryLayout<CellHeader>.alignment))
    }

    /// The offset of a behaviour with this alignment, in bytes.
    @inlinable
    static func behaviorOffset(_ alignment: Int) -> Int {
        (MemoryLayout<CellHeader>.size + alignment - 1) / alignment * alignment
    }

    /// `tail` of a mailbox that is empty and whose actor is not running.
    @inlinable static var idle: UInt { 1 }
    /// `systemLane` of an actor that waits for system mail only. The sender that replaces it must schedule the actor.
    @inlinable static var parked: UInt { 1 }
    /// A bit of `systemLane`: abandoned code keeps this memory, and the actor uses other memory. The bit is free
    /// because addresses are multiples of 8 at least.
    static var abandoned: UInt { 2 }
}

@usableFromInline typealias CellPointer = UnsafeMutablePointer<CellHeader>

/// An opaque handle to a running actor.
public struct RunnableCell: @unchecked Sendable {
    // SAFETY: the memory is guarded by the scheduling right described at `CellHeader`.
    @usableFromInline let header: CellPointer
    @inlinable init(_ header: CellPointer) { self.header = header }
}

extension UnsafeMutablePointer where Pointee == CellHeader {
    /// The behaviour, after the header in the same allocation. Initialised while `ActorCell.hasBehavior` is true.
    @inlinable
    func behavior<Held: ActorBehavior>(_ type: Held.Type) -> UnsafeMutablePointer<Held> {
        (UnsafeMutableRawPointer(self) + CellHeader.behaviorOffset(MemoryLayout<Held>.alignment))
            .assumingMemoryBound(to: Held.self)
    }

    /// Ends the incarnation normally after the current handler.
    @usableFromInline
    func requestNormalEnd() {
        ThreadState.current.outsideOfCode { pointee.cellReference._withUnsafeGuaranteedRef { $0.requestEnd(.normal) } }
    }
}
