/// What travels with a message besides its mark. Most messages have none, and pay nothing for it.
///
/// An envelope lies in front of its node and is destroyed when the node is freed. So no way to discard a
/// message can leak it.
@usableFromInline
struct Envelope {
    @usableFromInline var baggage: Baggage?
    /// Set if the message is a request that an asynchronous handler awaits.
    @usableFromInline var wait: HandlerWait?

    /// The ask whose request this is. An ask with an origin also goes with all messages that it leads to, through any
    /// number of handlers. At the limit of `KeyedActors`, those must not wait for the place of the actor that asks.
    @usableFromInline var cause: KeyedAsk?
    /// See `ActorRef.checkSends`.
    @usableFromInline var note: (any AnyObject & Sendable)?

    init(baggage: Baggage? = nil) { self.baggage = baggage }

    /// Creates the envelope of a message from the calling code.
    @usableFromInline
    init(to cell: ActorCell, wait: HandlerWait? = nil) {
        baggage = cell.packBaggage()
        if let wait, cell.isAsynchronous { self.wait = wait }
        if let cause = ThreadState.current.pointee.replies.cause, cause.isOpen { self.cause = cause }
    }

    @inlinable var isEmpty: Bool { baggage == nil && wait == nil && cause == nil && note == nil }

    /// The bytes in front of the node: a multiple of the node's alignment that holds an envelope.
    static var prefixBytes: Int {
        let alignment = NodeHeader.payloadOffset
        return (MemoryLayout<Self>.size + alignment - 1) / alignment * alignment
    }
}

extension UnsafeMutablePointer where Pointee == NodeHeader {
    /// Requires `hasEnvelope`.
    var envelope: UnsafeMutablePointer<Envelope> {
        (UnsafeMutableRawPointer(self) - Envelope.prefixBytes).assumingMemoryBound(to: Envelope.self)
    }

    /// Records that the running handler receives this node's message, and returns its baggage. Requires `hasEnvelope`.
    @usableFromInline @inline(never)
    func openEnvelope() -> Baggage? {
        envelope.pointee.wait.take()?.recordTokenOut()
        ThreadState.current.pointee.replies.cause = envelope.pointee.cause.take()
        return envelope.pointee.baggage.take()
    }

    /// The same for an asynchronous handler, which can also get a note.
    @usableFromInline @inline(never)
    func openEnvelope(for receiver: CellPointer) -> Baggage? {
        if let note = envelope.pointee.note.take() { receiver.pointee.cell.lane?.note = note }
        return openEnvelope()
    }
}

extension ActorRef {
    /// Makes a node with `message`, a mark and `envelope`. The baggage of the calling code is not added.
    @inlinable @inline(never)
    func makeNode(_ message: consuming Message, in envelope: consuming Envelope) -> NodePointer {
        let mark = cell.makeMark()  // first: instruments may send
        return Self.makeNode(message, ThreadState.current, mark: mark, envelope)
    }

    /// Like `send`, for a message that was held back. It gets `baggage` instead of the calling code's.
    func send(_ message: consuming sending Message, with baggage: Baggage?) {
        guard cell.header.pointee.isInstrumented else { return send(message) }
        cell.send(makeNode(message, in: Envelope(baggage: baggage)))
    }
}
