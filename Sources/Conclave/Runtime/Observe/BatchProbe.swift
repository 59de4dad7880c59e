/// Reports one actor's handlers to the instrument. The mailbox loop is compiled twice: with `NoProbe`, which costs
/// nothing, and with `InstrumentProbe`.
@usableFromInline
protocol BatchProbe: Sendable {
    /// The mark of a message, `markOffset` bytes after the start of its payload; `noMark` if it has none.
    func mark(of node: NodePointer, _ markOffset: Int) -> UInt64
    /// Opens the envelope of a message that is about to be received.
    func baggage(of node: NodePointer) -> Baggage?
    func baggage(of signal: Signal) -> Baggage?
    /// Called after the message has left the mailbox, so that a trap in the instrument cannot deliver it twice.
    func willReceive(_ header: CellPointer, mark: UInt64)
    func didReceive(_ header: CellPointer)
    func didFail(_ header: CellPointer, _ error: any Error)
}

@usableFromInline
struct NoProbe: BatchProbe {
    @inlinable init() {}
    @inlinable @inline(__always) func mark(of node: NodePointer, _ markOffset: Int) -> UInt64 { InstrumentProbe.noMark }
    @inlinable @inline(__always) func baggage(of node: NodePointer) -> Baggage? {
        if node.pointee.hasEnvelope { _ = node.openEnvelope() }
        return nil
    }
    @inlinable @inline(__always) func baggage(of signal: Signal) -> Baggage? { nil }
    @inlinable @inline(__always) func willReceive(_ header: CellPointer, mark: UInt64) {}
    @inlinable @inline(__always) func didReceive(_ header: CellPointer) {}
    @inlinable @inline(__always) func didFail(_ header: CellPointer, _ error: any Error) {}
}

@usableFromInline
struct InstrumentProbe: BatchProbe {
    @usableFromInline init() {}

    @usableFromInline
    func mark(of node: NodePointer, _ markOffset: Int) -> UInt64 {
        (node.payload + markOffset).load(as: UInt64.self)
    }

    @usableFromInline func baggage(of node: NodePointer) -> Baggage? {
        node.pointee.hasEnvelope ? node.openEnvelope() : nil
    }

    @usableFromInline func baggage(of signal: Signal) -> Baggage? { signal.baggage }

    @usableFromInline
    func willReceive(_ header: CellPointer, mark: UInt64) {
        instrument(header)?.pointee.handlerBegins(in: info(header), mark: mark == Self.noMark ? nil : mark)
    }

    @usableFromInline
    func didReceive(_ header: CellPointer) { instrument(header)?.pointee.handlerEnded(in: info(header), error: nil) }

    @usableFromInline
    func didFail(_ header: CellPointer, _ error: any Error) {
        instrument(header)?.pointee.handlerEnded(in: info(header), error: error)
    }

    private func instrument(_ header: CellPointer) -> UnsafePointer<any Instrument>? { header.pointee.cell.instrument }
    private func info(_ header: CellPointer) -> ActorInfo { ActorInfo(header.pointee.cell) }

    @inlinable static var noMark: UInt64 { .max }
}

@usableFromInline
enum MessageLayout<Message> {
    /// Bytes from the start of the payload to the mark: the first multiple of 8 after the message.
    @inlinable static var markOffset: Int { (MemoryLayout<Message>.size + 7) & ~7 }
}

extension ActorCell {
    /// The system's instrument, read without retaining the system.
    var instrument: UnsafePointer<any Instrument>? { owningSystem._withUnsafeGuaranteedRef { $0.instrument } }

    @usableFromInline @inline(never)
    func makeMark() -> UInt64 {
        guard let instrument else { return InstrumentProbe.noMark }
        let sender = ThreadState.current.pointee.current.map { ActorInfo($0.pointee.cell) }
        return instrument.pointee.messageSent(to: ActorInfo(self), from: sender)
    }
}
