package import ConclaveSystem
import Synchronization

package enum Transfer: Equatable, Sendable {
    /// The number of bytes, at least one.
    case bytes(Int)
    /// Try again when the socket is ready.
    case wouldBlock
    /// The other side has stopped sending. Only `receive` returns this case.
    case endOfStream
    case failed(SocketError)
}

/// A TCP socket for a ``Listener``, closed when it is released.
///
/// ``Listener`` has an example.
public final class Socket: Sendable {
    /// Closed only in `deinit`, so that no owner uses the number after the kernel has reassigned it.
    package let descriptor: FileDescriptor
    /// If set, it gets all calls, and `descriptor` is invalid.
    package let simulated: (any SimulatedSocket)?
    /// Relaxed: it is set before another thread knows the socket.
    private let isListening = Atomic(false)
    private let closing = Mutex<AsyncStream<Never>.Continuation?>(nil)

    /// Also takes an epoll set or an event counter, which can be watched like a socket.
    package init(adopting descriptor: FileDescriptor) {
        self.descriptor = descriptor
        simulated = nil
    }

    package init(simulated: any SimulatedSocket) {
        descriptor = FileDescriptor(-1)
        self.simulated = simulated
    }

    deinit {
        // Frees the port on Linux even if a child process has a duplicate of the descriptor.
        if isListening.load(ordering: .relaxed) { shutdown() }
        if let simulated { simulated.close() } else { descriptor.close() }
        closing.withLock { $0?.finish() }
    }

    /// Returns a stream that ends once the descriptor is closed. Call it at most once.
    package func watchClose() -> AsyncStream<Never> {
        let (stream, continuation) = AsyncStream<Never>.makeStream()
        closing.withLock { $0 = continuation }
        return stream
    }

    /// Ends the connection in both directions. The descriptor stays open.
    package func shutdown() { if let simulated { simulated.shutdown() } else { descriptor.shutDownBothDirections() } }

    /// Sends the end of the stream after the output that the kernel holds.
    package func shutDownOutput() {
        if let simulated { simulated.shutDownOutput() } else { descriptor.shutDownOutput() }
    }
}

// MARK: - Listening

extension Socket {
    package enum Acceptance: Sendable {
        case accepted(Socket)
        case wouldBlock
        /// With `SocketError.isExhaustion`, a later attempt may succeed. Linux keeps the connection queued, and macOS
        /// closes it.
        case failed(SocketError)
    }

    /// Opens a socket that listens on `address`.
    ///
    /// ``Listener`` has an example. The socket is always real. If the program also runs in a simulation, call `listen`
    /// of `ActorSystem` instead.
    ///
    /// - Parameters:
    ///   - address: the local address. With port 0, the kernel chooses a port: see ``localAddress``.
    ///   - backlog: how many connections may wait to be accepted. The kernel may use less.
    /// - Throws: ``SocketError``, for example if the port is in use.
    public static func listen(on address: SocketAddress, backlog: Int32 = 1024) throws(SocketError) -> Socket {
        let socket = try bound(to: address)
        do { try socket.descriptor.startListening(backlog: backlog) } catch {
            throw SocketError(.listen, error, address)
        }
        socket.isListening.store(true, ordering: .relaxed)
        return socket
    }

    /// Binds a free port without listening. While the socket is open, the kernel chooses this port for no other socket,
    /// but a server can still listen on it at 127.0.0.1.
    package static func reservePort() throws -> (socket: Socket, port: UInt16) {
        let host = Platform.sharesBoundAddresses ? "127.0.0.1" : "0.0.0.0"
        let address = try SocketAddress(host: host, port: 0, loopbackOnly: false)
        let socket = try bound(to: address)
        guard let port = socket.localAddress?.port else { throw SocketError(.bind, .addressNotAvailable, address) }
        return (socket, port)
    }

    private static func bound(to address: SocketAddress) throws(SocketError) -> Socket {
        let socket = try open(address)
        try socket.set(.reuseAddress)
        if address.family == .ipv6 { try socket.set(.onlyIPv6) }
        do { try socket.descriptor.bindSocket(to: address.kernel) } catch { throw SocketError(.bind, error, address) }
        return socket
    }

    /// Accepts one waiting connection. Skips connections that were lost while they waited.
    package func accept() -> Acceptance {
        if let simulated { return simulated.accept().map(Acceptance.accepted) ?? .wouldBlock }
        while true {
            let socket: Socket
            do { socket = Socket(adopting: try descriptor.acceptConnection()) } catch {
                switch error {
                case .connectionAborted, .protocolError: continue
                case .wouldBlock: return .wouldBlock
                default: return .failed(SocketError(.accept, error))
                }
            }
            do { try socket.set(.noDelay) } catch { continue }
            return .accepted(socket)
        }
    }
}

// MARK: - Connecting

extension Socket {
    /// Starts to connect. When the socket becomes writable, `finishConnecting` tells whether it is connected.
    package static func connect(to address: SocketAddress) throws(SocketError) -> Socket {
        let socket = try open(address)
        try socket.set(.noDelay)
        do { try socket.descriptor.startConnecting(to: address.kernel) } catch {
            throw SocketError(.connect, error, address)
        }
        return socket
    }

    /// Completes a connection attempt. Call it when the socket becomes writable.
    ///
    /// A socket that has connected to itself counts as refused. TCP allows a self-connection if no server listens on
    /// the port. Keeping that connection would stop the server from binding the port.
    package func finishConnecting(to address: SocketAddress) throws(SocketError) {
        if let error = takeError() { throw SocketError(.connect, error, address) }
        guard let remote = remoteAddress else { throw SocketError(.connect, .notConnected, address) }
        guard remote != localAddress else { throw SocketError(.connect, .connectionRefused, address) }
    }
}

// MARK: - Bytes

extension Socket {
    /// Reads what has arrived, at most the buffer's size. The buffer must not be empty.
    package func receive(into buffer: UnsafeMutableRawBufferPointer) -> Transfer {
        assert(!buffer.isEmpty, "an empty buffer cannot tell the end of the stream from nothing read")
        if let simulated { return simulated.receive(into: buffer) }
        do {
            let count = try descriptor.receive(into: buffer)
            return count > 0 ? .bytes(count) : .endOfStream
        } catch {
            return error == .wouldBlock ? .wouldBlock : .failed(SocketError(.receive, error))
        }
    }

    /// Passes as many bytes to the kernel as it takes now. The buffer must not be empty.
    package func send(_ bytes: UnsafeRawBufferPointer) -> Transfer {
        if let simulated { return simulated.send(bytes) }
        do { return .bytes(try descriptor.send(bytes)) } catch {
            return error == .wouldBlock ? .wouldBlock : .failed(SocketError(.send, error))
        }
    }

    /// Returns and clears the error that the next read or write would get.
    func takeFailure() -> SocketError? { takeError().map { SocketError(.receive, $0) } }

    private func takeError() -> Errno? {
        if let simulated { return simulated.takeError() }
        // The kernel keeps one error for each socket, whether it is connecting or connected.
        do { try descriptor.finishConnecting() } catch { return error }
        return nil
    }

    var hasUnacknowledgedOutput: Bool {
        simulated.map { $0.unacknowledgedBytes > 0 } ?? descriptor.hasUnacknowledgedOutput
    }

    var unacknowledgedBytes: Int { simulated?.unacknowledgedBytes ?? descriptor.unacknowledgedBytes }

    /// The output that the kernel holds. It holds none after the connection is lost, although it still reports some.
    package var queuedBytes: Int { remoteAddress == nil ? 0 : unacknowledgedBytes }
}

// MARK: - Addresses and options

extension Socket {
    /// The local address, including any port that the kernel chose, or nil after the connection is lost.
    public var localAddress: SocketAddress? {
        if let simulated { return simulated.localAddress }
        return try? SocketAddress(kernel: descriptor.localAddress())
    }

    package var remoteAddress: SocketAddress? {
        if let simulated { return simulated.remoteAddress }
        return try? SocketAddress(kernel: descriptor.remoteAddress())
    }

    /// TCP keepalive settings.
    package struct Probing: Hashable, Sendable {
        /// Silence before the first probe, in whole seconds.
        let idle: Duration
        /// Time between probes, in whole seconds.
        let interval: Duration
        /// Unanswered probes that end the connection.
        let count: Int32

        /// The default of each `Connection`.
        static let standard = Probing(after: .seconds(60), every: .seconds(10), count: 6)

        package init(after idle: Duration, every interval: Duration, count: Int32) {
            self.idle = idle
            self.interval = interval
            self.count = count
        }
    }

    /// Has the kernel probe an idle connection and end it when the other machine does not answer (SO_KEEPALIVE).
    package func probeWhenIdle(_ probing: Probing) throws(SocketError) {
        try set(.keepAlive(after: probing.idle, every: probing.interval, count: probing.count))
    }

    /// See `SendQueueBudget`. Not for users' connections, which rely on what the kernel takes before a close.
    package func limitUnsentBytes(to bytes: Int) throws(SocketError) { try set(.unsentLimit(bytes: bytes)) }

    /// Keeps the kernel's buffer for input from growing, or lets it grow again.
    ///
    /// Never shrink that buffer instead. The kernel would drop the segments that its window has already allowed.
    package func lockReceiveBuffer(_ isLocked: Bool) throws(SocketError) { try set(.receiveBufferLock(isLocked)) }

    /// The input that the kernel holds.
    package var unreadBytes: Int { simulated?.unreadBytes ?? descriptor.unreadBytes }

    private static func open(_ address: SocketAddress) throws(SocketError) -> Socket {
        do { return Socket(adopting: try .openSocket(for: address.kernel)) } catch {
            throw SocketError(.open, error, address)
        }
    }

    func set(_ option: SocketOption) throws(SocketError) {
        if let simulated { return simulated.set(option) }
        do { try descriptor.set(option) } catch { throw SocketError(.configure, error) }
    }
}
