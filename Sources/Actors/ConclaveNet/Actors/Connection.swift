import Synchronization

/// A TCP connection, owned by the ``ConnectionBehavior`` actor that serves it.
///
/// The connection closes when its actor ends, whatever the reason.
public final class Connection {
    /// 16 MB.
    public static var defaultOutputLimitBytes: Int { 16 << 20 }

    let io: ConnectionIO
    private let doorbell: Doorbell
    /// A turn that will flush has begun, or is in the mailbox.
    var willFlush = false
    private(set) var isFinishing = false
    /// Why sending failed. Later output is dropped, but input is still read.
    var sendFailure: SocketError?
    var hasInputEnded = false

    /// - Parameter open: makes the connection's IO, which calls `ring` when the socket is ready.
    init(_ open: (_ ring: @escaping @Sendable () -> Void) throws -> ConnectionIO) rethrows {
        let doorbell = Doorbell()
        self.doorbell = doorbell
        io = try open { doorbell.ring() }
    }

    deinit {
        try? io.flush()
        if isFinishing ? io.outgoing.isEmpty : io.isOutputUnderWay { io.finish() }
    }

    /// The remote address, or nil before connecting and after the connection is lost.
    public var remoteAddress: SocketAddress? { io.remoteAddress }

    /// The number of bytes buffered in this process because the other side reads too slowly.
    public var unsentBytes: Int { io.outgoing.count }

    /// Sends `bytes` without waiting.
    ///
    /// Bytes arrive in the order sent. Output from several queued messages is written in one system call. After the
    /// connection is lost, `bytes` are dropped, and ``ConnectionBehavior/inputEnded(_:_:)`` is called.
    ///
    /// - Throws: ``OutputFull`` if the other side reads too slowly and `bytes` would exceed the limit. Then no part of
    ///   `bytes` is sent, so the other side never receives half a message.
    public func send(_ bytes: [UInt8]) throws(OutputFull) {
        guard sendFailure == nil else { return }
        guard io.outgoing.append(bytes) else { throw OutputFull(limitBytes: io.limits.sendBytes) }
        flushSoon()
    }

    /// Stops the actor once all output is sent, discarding any further input.
    ///
    /// The other side then reads all output and the end of the stream, even if it still sends. For that, the socket
    /// stays open until the other side closes it or has received everything, but at most 30 s after the actor's end.
    ///
    /// `Context.stop` does not wait, and drops what the kernel does not take at once. If the other side never reads,
    /// `finish` waits until the connection is lost. Use a timer to stop earlier.
    public func finish() {
        isFinishing = true
        flushSoon()
    }

    private func flushSoon() {
        guard !willFlush else { return }
        willFlush = true
        doorbell.ring()
    }

    /// Sets the closure that is called whenever the actor must take a turn.
    func attach(_ answer: @escaping @Sendable () -> Void) { doorbell.answer.withLock { $0 = answer } }

    func beginTurn() { willFlush = true }

    /// Flushes. Returns true if the actor should stop, because all output is sent after `finish`.
    func endTurn() -> Bool {
        willFlush = false
        do { try io.flush() } catch { loseOutput(error) }
        io.received.freeIfSmall()
        io.outgoing.freeIfSmall()
        return isFinishing && io.outgoing.isEmpty
    }

    func loseOutput(_ error: SocketError) {
        sendFailure = error
        io.discardOutput()
    }
}

/// Wakes a connection's actor. Does nothing before the actor starts, because the actor always begins with a turn.
private final class Doorbell: Sendable {
    let answer = Mutex<(@Sendable () -> Void)?>(nil)

    func ring() { answer.withLock { $0 }?() }
}

/// There is no room for more output, because the other side reads too slowly.
public struct OutputFull: Error, Hashable, Sendable, CustomStringConvertible {
    /// The maximum number of unsent bytes on the connection.
    public let limitBytes: Int

    /// A human-readable description.
    public var description: String {
        "the other side reads too slowly: more than \(limitBytes) bytes would wait to be sent"
    }
}
