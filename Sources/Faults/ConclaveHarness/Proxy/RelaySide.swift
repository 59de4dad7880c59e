import ConclaveNet
import ConclaveSystem

/// The connection between a `LinkRelay` and one of its two servers.
final class RelaySide {
    /// Reading pauses while more than this waits for the other side.
    private static let bufferBytes = 1 << 20

    /// Covers the bytes in `io.received`, while the other side accepts them.
    var input = LinkSchedule()
    /// Nil until the server is connected.
    private(set) var io: ConnectionIO?
    /// Whether the server has got the end of the other's bytes, or accepts no more.
    private(set) var hasOutputEnded = false
    private var socket: Socket?

    func open(_ socket: Socket, events: any SocketEvents, notify: @escaping @Sendable () -> Void) throws(SocketError) {
        self.socket = socket
        // Unsent output must not stop the opposite direction.
        io = try ConnectionIO(socket, limits: ConnectionLimits(highWaterBytes: .max), events: events, notify: notify)
    }

    /// The connection is lost, or could not be opened.
    func fail(at now: Duration) {
        hasOutputEnded = true
        input.end(at: now)
    }

    func receive(at now: Duration) {
        guard let io else { return }
        switch io.receive() {
        case .open(let bytes): input.add(bytes: bytes, at: now)
        case .ended: input.end(at: now)
        case .failed: if io.outgoing.isEmpty { fail(at: now) } else { discardOutput() }
        }
    }

    /// Passes on what `condition` allows of this server's bytes.
    ///
    /// - Parameter count: gets their number before they leave.
    /// - Returns: the time until more bytes are due.
    func forward(to other: RelaySide, under condition: LinkCondition, at now: Duration, count: (Int) -> Void)
        -> Duration?
    {
        defer { limitInput(unsentBytes: other.io?.outgoing.count ?? 0) }
        // A server that is blocked in a write might never read the other's last bytes.
        if other.hasOutputEnded { io?.received.removeAll() }
        guard let sink = other.io, !other.hasOutputEnded else { return nil }
        let released = input.release(under: condition, at: now)
        if let io, released.bytes > 0 {
            count(released.bytes)
            // SAFETY: the bytes are copied before `io.received` changes.
            let fits = sink.outgoing.append(UnsafeRawBufferPointer(rebasing: io.received.bytes[..<released.bytes]))
            precondition(fits, "reading pauses long before the send buffer is full")
            io.received.removeFirst(released.bytes)
            do { try sink.flush() } catch { other.discardOutput() }
        }
        if input.hasReleasedEnd, sink.outgoing.isEmpty {
            other.socket?.descriptor.shutDownOutput()
            other.hasOutputEnded = true
        }
        return released.wait
    }

    /// The server has closed. Its input ends after what it has sent.
    private func discardOutput() {
        hasOutputEnded = true
        io?.discardOutput()
    }

    private func limitInput(unsentBytes: Int) {
        guard let io else { return }
        if input.hasEnded || io.received.count + unsentBytes > Self.bufferBytes {
            io.pauseInput()
        } else if io.isPaused {
            io.resumeInput()
        }
    }
}
