public import Synchronization

/// The first two words of a node, which carries one message through a mailbox. The payload follows.
///
/// Not generic: an `Atomic` inside a generic noncopyable type makes the compiler look up metadata for each access.
@usableFromInline
struct NodeHeader: ~Copyable {
    /// The address of the next node in the mailbox, or 0 until its sender has linked it.
    @usableFromInline let next: Atomic<UInt>
    /// Each sender sets it, so a free node may keep its old kind.
    @usableFromInline var kind: NodeKind
    /// An `Envelope` lies in front of this node.
    @usableFromInline var hasEnvelope = false
    /// The message is the request of an ask by key. Stale unless the node is in a keyed actor's mailbox.
    @usableFromInline var isKeyedAsk = false
    @usableFromInline var sizeClass: UInt32

    @inlinable static var payloadOffset: Int { 16 }
}

@usableFromInline
enum NodeKind: UInt32 {
    /// A user's message, initialised at the payload offset.
    case message
    /// No payload: its message was taken, or it was only sent to wake the actor.
    case stub
    /// No payload: it stands for the contents of the actor's `BoundedLane`.
    case doorbell
    /// A retained `Signal`, which may become a message when it is received.
    case signal
}

@usableFromInline typealias NodePointer = UnsafeMutablePointer<NodeHeader>

extension UnsafeMutablePointer where Pointee == NodeHeader {
    @inlinable var payload: UnsafeMutableRawPointer { UnsafeMutableRawPointer(self) + NodeHeader.payloadOffset }
    @inlinable var address: UInt { UInt(bitPattern: self) }
    /// Moves the signal out, and leaves the node as a stub.
    @inlinable
    func takeSignal() -> Signal {
        pointee.kind = .stub
        return payload.assumingMemoryBound(to: Unmanaged<Signal>.self).move().takeRetainedValue()
    }

    @inlinable static func at(_ address: UInt) -> NodePointer { NodePointer(bitPattern: address).unsafelyUnwrapped }
}

/// A DOWN, timer or reply, queued in order with messages. It can be cancelled until it is received as a message.
@usableFromInline
class Signal {
    /// Writes the message at `destination`. Returns false if there is no message to receive.
    @usableFromInline func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
        fatalError("Signal.makeMessage is abstract")
    }

    /// Calls `makeMessage` with memory on the stack.
    @inlinable @inline(__always)
    final func takeMessage<Message>(_ type: Message.Type) -> Message? {
        withUnsafeTemporaryAllocation(of: type, capacity: 1) { memory in
            let slot = memory.baseAddress.unsafelyUnwrapped
            return makeMessage(at: slot) ? .some(slot.move()) : .none
        }
    }

    /// Called after `makeMessage` has returned true, as the last use of the signal. A handler that throws may skip it.
    @usableFromInline func finish(in incarnation: IncarnationPointer) {}

    /// Whether this is a closure for `run`.
    @usableFromInline var isCode: Bool { false }

    /// False for code that only wakes the actor.
    var carriesData: Bool { isCode }

    /// Called if the actor will not receive this signal. Returns true if that produces a dead letter.
    func discard() -> Bool { carriesData }

    /// What to bind around the handler.
    @usableFromInline var baggage: Baggage? { nil }

    @usableFromInline func run(on behavior: UnsafeMutableRawPointer, _ incarnation: IncarnationPointer) throws {
        fatalError("Signal.run is abstract")
    }

    /// Like `run`, for an `AsyncBehavior`.
    @usableFromInline
    func runAwaiting(on behavior: UnsafeMutableRawPointer, _ incarnation: IncarnationPointer) async throws {
        fatalError("Signal.runAwaiting is abstract")
    }

    /// Makes a node that retains this signal.
    final func makeNode(_ thread: ThreadPointer) -> NodePointer {
        let node = NodePool.allocate(0, thread)
        node.pointee.kind = .signal
        node.payload.bindMemory(to: Unmanaged<Signal>.self, capacity: 1).initialize(to: .passRetained(self))
        return node
    }
}
