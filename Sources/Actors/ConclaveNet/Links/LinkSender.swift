import Conclave

/// Decides which bytes a link passes to the kernel, and when. A pure value, for one connection.
///
/// Ordinary frames keep their order. They wait here while the `SendWindow` is full, and leave in pieces if they are
/// large. Urgent frames leave at once, so they overtake the waiting ones.
///
/// All times are in nanoseconds.
struct LinkSender {
    private let codec: FrameCodec
    private var window: SendWindow
    private var waiting: ArraySlice<[UInt8]> = []
    /// The bytes of the first waiting frame that have left.
    private var offset = 0
    /// Invariant: the bytes in `waiting` that have not left.
    private var waitingBytes = 0
    private var progress: ProgressNotice

    /// - Parameter peerTimeout: see `PeerLink.Configuration.peerTimeout`.
    init(_ codec: FrameCodec, peerTimeout: Duration) {
        self.codec = codec
        window = SendWindow(peerTimeout: peerTimeout)
        progress = ProgressNotice(peerTimeout: peerTimeout)
    }

    var hasWaitingFrames: Bool { !waiting.isEmpty }

    /// Returns false and drops the frame if the unsent bytes would exceed the buffer's limit.
    mutating func send(_ frame: [UInt8], to buffer: inout SendBuffer, at now: UInt64) -> Bool {
        precondition(!frame.isEmpty && frame.count <= codec.maximumSizeBytes, "a frame has 1 to maximumSizeBytes bytes")
        if waiting.isEmpty, window.allowance(for: frame.count, at: now) == frame.count, codec.append(frame, to: &buffer)
        {
            window.add(bytes: frame.count)
            mark(&buffer, at: now)
            return true
        }
        guard buffer.hasCapacity(for: waitingBytes + FrameCodec.headerSizeBytes + frame.count) else { return false }
        waiting.append(frame)
        waitingBytes += frame.count
        release(to: &buffer, at: now)
        return true
    }

    /// Returns false and drops the frame if the buffer is full.
    func sendUrgent(_ frame: [UInt8], to buffer: inout SendBuffer) -> Bool { codec.append(frame, to: &buffer) }

    /// Moves waiting bytes to the buffer, as far as the window allows.
    mutating func release(to buffer: inout SendBuffer, at now: UInt64) {
        while let frame = waiting.first {
            // The window shrinks with time, so a mark can be due without new bytes.
            mark(&buffer, at: now)
            let count = window.allowance(for: min(frame.count - offset, FrameCodec.maximumPartBytes), at: now)
            let isLast = offset + count == frame.count
            let kind: FrameKind = !isLast ? .piece : offset == 0 ? .whole : .lastPiece
            guard count > 0, codec.append(frame[offset..<offset + count], as: kind, to: &buffer) else { return }
            window.add(bytes: count)
            waitingBytes -= count
            offset = isLast ? 0 : offset + count
            guard isLast else { continue }
            // A slice keeps removed elements alive.
            waiting[waiting.startIndex] = []
            waiting.removeFirst()
            mark(&buffer, at: now)
        }
    }

    /// Reads the receiver's keepalive frames and echoes.
    mutating func read(_ queue: inout ByteQueue, at now: UInt64) throws(LinkFailure) {
        var isExpected = true
        do throws(FrameError) {
            try codec.drain(&queue) { kind, payload in
                guard kind == .mark, let position = FrameCodec.position(ofMark: payload),
                    window.confirm(position, hasBacklog: hasWaitingFrames, at: now)
                else { return isExpected = false }
            }
        } catch {
            throw .badFrame(error)
        }
        guard isExpected else { throw .unexpectedBytes }
    }

    /// Call this after `read`. Returns whether to tell the owner that a long transfer makes progress.
    mutating func hasProgressed(unsentBytes: Int, at now: UInt64) -> Bool {
        progress.isDue(isTransferring: unsentBytes > 0 || !waiting.isEmpty || window.awaitsEcho, at: now)
    }

    private mutating func mark(_ buffer: inout SendBuffer, at now: UInt64) {
        guard buffer.hasCapacity(for: FrameCodec.markSizeBytes), let position = window.takeDueMark(at: now) else {
            return
        }
        _ = codec.append(mark: position, to: &buffer)
    }
}
