/// Reports one actor's handlers to the instrument. The synchronous mailbox loop is compiled twice, with `isOn` as a
/// constant. So a probe that is off costs nothing.
@usableFromInline
struct BatchProbe: Sendable {
    @usableFromInline let isOn: Bool

    @inlinable init(isOn: Bool) { self.isOn = isOn }

    @inlinable static var noMark: UInt64 { .max }

    /// The mark of a message, `markOffset` bytes after the start of its payload; `noMark` if it has none.
    @inlinable @inline(__always)
    func mark(of node: NodePointer, _ markOffset: Int) -> UInt64 {
        isOn ? (node.payload + markOffset).load(as: UInt64.self) : Self.noMark
    }

    /// Opens the envelope of a message that is about to be received.
    @inlinable @inline(__always)
    func baggage(of node: NodePointer) -> Baggage? {
        let baggage = node.pointee.hasEnvelope ? node.openEnvelope() : nil
        return isOn ? baggage : nil
    }

    /// Called after the message has left the mailbox, so that a trap in the instrument cannot deliver it twice.
    @inlinable @inline(__always)
    func willReceive(_ header: CellPointer, mark: UInt64 = noMark) {
        if isOn { header.pointee.cell.reportHandlerBegin(mark: mark) }
    }

    /// Called after each handler has returned or thrown.
    @inlinable @inline(__always)
    func didReceive(_ header: CellPointer, _ thread: ThreadPointer, error: (any Error)? = nil) {
        thread.recordHandlerEnd()
        if isOn { header.pointee.cell.reportHandlerEnd(error) }
    }

    /// Never inlined: the task may resume on another thread, and the compiler must not reuse the old thread's state.
    @usableFromInline @inline(never)
    func didReceiveAwaiting(_ header: CellPointer, error: (any Error)? = nil) {
        didReceive(header, ThreadState.current, error: error)
    }

    /// Runs a synchronous handler. If it throws, the caller reports that.
    @inlinable @inline(__always)
    func handle(_ header: CellPointer, mark: UInt64 = noMark, _ handler: () throws -> Void) rethrows {
        let thread = ThreadState.current
        willReceive(header, mark: mark)
        thread.enterCode()
        try handler()
        thread.leaveCode()
        didReceive(header, thread)
    }
}

@usableFromInline
enum MessageLayout<Message> {
    /// Bytes from the start of the payload to the mark: the first multiple of 8 after the message.
    @inlinable static var markOffset: Int { (MemoryLayout<Message>.size + 7) & ~7 }
}

extension ActorCell {
    /// The system's instrument, read without retaining the system.
    var instrument: UnsafePointer<any ActorInstrument>? { owningSystem._withUnsafeGuaranteedRef { $0.instrument } }

    @usableFromInline
    func reportHandlerBegin(mark: UInt64) {
        instrument?.pointee.handlerBegins(in: ActorInfo(self), mark: mark == BatchProbe.noMark ? nil : mark)
    }

    @usableFromInline
    func reportHandlerEnd(_ error: (any Error)?) { instrument?.pointee.handlerEnded(in: ActorInfo(self), error: error) }

    @usableFromInline @inline(never)
    func makeMark() -> UInt64 {
        guard let instrument else { return BatchProbe.noMark }
        let sender = ActorCell.caller.map(ActorInfo.init)
        return instrument.pointee.messageSent(to: ActorInfo(self), from: sender)
    }
}
