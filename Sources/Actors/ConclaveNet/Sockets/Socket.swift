import Synchronization

#if canImport(Glibc)
    import ConclavePlatform
    import Glibc
#elseif canImport(Darwin)
    import Darwin
#endif

/// `SOCK_STREAM` is an enumeration in Glibc and a number in Darwin.
package var streamSocketType: Int32 {
    #if canImport(Glibc)
        Int32(SOCK_STREAM.rawValue)
    #else
        SOCK_STREAM
    #endif
}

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
public final class Socket: Sendable {
    /// Closed only in `deinit`, so that no owner uses the number after the kernel has reassigned it.
    package let descriptor: Int32
    private let closing = Mutex<AsyncStream<Never>.Continuation?>(nil)

    private init(adopting descriptor: Int32) {
        self.descriptor = descriptor
    }

    #if os(Linux)
        /// An eventfd, which can be watched like a socket. Nil if the process has no descriptor left.
        package static func eventCounter() -> Socket? {
            let descriptor = conclave_eventfd_create()
            return descriptor < 0 ? nil : Socket(adopting: descriptor)
        }

        /// An epoll set, which can be watched like a socket: it is readable while it has events.
        static func epollSet() throws(SocketError) -> Socket {
            let descriptor = conclave_epoll_create()
            guard descriptor >= 0 else { throw .last(.watch) }
            return Socket(adopting: descriptor)
        }
    #endif

    deinit {
        _ = close(descriptor)
        closing.withLock { $0?.finish() }
    }

    /// Returns a stream that ends once the descriptor is closed. Call it at most once.
    package func watchClose() -> AsyncStream<Never> {
        let (stream, continuation) = AsyncStream<Never>.makeStream()
        closing.withLock { $0 = continuation }
        return stream
    }

    /// Ends the connection in both directions. The descriptor stays open.
    package func shutdown() {
        #if canImport(Glibc)
            _ = Glibc.shutdown(descriptor, Int32(SHUT_RDWR))
        #else
            _ = Darwin.shutdown(descriptor, SHUT_RDWR)
        #endif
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
    /// - Parameters:
    ///   - address: the local address. With port 0, the kernel chooses a port: see ``localAddress``.
    ///   - backlog: how many connections may wait to be accepted. The kernel may use less.
    /// - Throws: ``SocketError``, for example if the port is in use.
    public static func listen(on address: SocketAddress, backlog: Int32 = 1024) throws(SocketError) -> Socket {
        let socket = try bound(to: address)
        #if canImport(Glibc)
            let listening = Glibc.listen(socket.descriptor, backlog)
        #else
            let listening = Darwin.listen(socket.descriptor, backlog)
        #endif
        guard listening == 0 else { throw .last(.listen, address) }
        return socket
    }

    /// Binds a free port without listening. While the socket is open, the kernel chooses this port for no other socket,
    /// but a server can still listen on it at 127.0.0.1.
    package static func reservePort() throws -> (socket: Socket, port: UInt16) {
        #if canImport(Glibc)
            let address = SocketAddress.loopback(port: 0)
        #else
            // On macOS, two sockets share a port only if their addresses differ.
            let address = try SocketAddress(host: "0.0.0.0", port: 0, loopbackOnly: false)
        #endif
        let socket = try bound(to: address)
        guard let port = socket.localAddress?.port else { throw SocketError.last(.bind, address) }
        return (socket, port)
    }

    private static func bound(to address: SocketAddress) throws(SocketError) -> Socket {
        let socket = try open(address)
        try socket.set(SOL_SOCKET, SO_REUSEADDR)
        if address.family == .ipv6 { try socket.set(Int32(IPPROTO_IPV6), IPV6_V6ONLY) }
        #if canImport(Glibc)
            let bound = address.withSockaddr { Glibc.bind(socket.descriptor, $0, $1) }
        #else
            let bound = address.withSockaddr { Darwin.bind(socket.descriptor, $0, $1) }
        #endif
        guard bound == 0 else { throw .last(.bind, address) }
        return socket
    }

    /// Accepts one waiting connection. Skips connections that were lost while they waited.
    package func accept() -> Acceptance {
        while true {
            #if canImport(Glibc)
                let accepted = conclave_accept(descriptor)
            #else
                let accepted = Darwin.accept(descriptor, nil, nil)
            #endif
            if accepted >= 0 {
                let socket = Socket(adopting: accepted)
                do {
                    try socket.configure()
                } catch {
                    continue
                }
                return .accepted(socket)
            }
            switch errno {
            case EINTR, ECONNABORTED, EPROTO: continue
            case EAGAIN: return .wouldBlock
            default: return .failed(.last(.accept))
            }
        }
    }
}

// MARK: - Connecting

extension Socket {
    /// Starts to connect. When the socket becomes writable, `finishConnecting` tells whether it is connected.
    package static func connect(to address: SocketAddress) throws(SocketError) -> Socket {
        let socket = try open(address)
        try socket.configure()
        #if canImport(Glibc)
            let result = address.withSockaddr { Glibc.connect(socket.descriptor, $0, $1) }
        #else
            let result = address.withSockaddr { Darwin.connect(socket.descriptor, $0, $1) }
        #endif
        guard result == 0 || errno == EINPROGRESS || errno == EINTR else { throw .last(.connect, address) }
        return socket
    }

    /// Completes a connection attempt. Call it when the socket becomes writable.
    ///
    /// A socket that has connected to itself counts as refused. TCP allows a self-connection if no server listens on
    /// the port. Keeping that connection would stop the server from binding the port.
    package func finishConnecting(to address: SocketAddress) throws(SocketError) {
        var code: Int32 = 0
        var size = socklen_t(MemoryLayout<Int32>.size)
        guard getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &code, &size) == 0 else { throw .last(.connect, address) }
        guard code == 0 else { throw SocketError(.connect, code: code, address: address) }
        guard let remote = remoteAddress else { throw SocketError(.connect, code: ENOTCONN, address: address) }
        guard remote != localAddress else { throw SocketError(.connect, code: ECONNREFUSED, address: address) }
    }
}

// MARK: - Bytes

extension Socket {
    /// Reads what has arrived, at most the buffer's size. The buffer must not be empty.
    package func receive(into buffer: UnsafeMutableRawBufferPointer) -> Transfer {
        assert(!buffer.isEmpty, "an empty buffer cannot tell the end of the stream from nothing read")
        while true {
            let count = recv(descriptor, buffer.baseAddress, buffer.count, 0)
            if count > 0 { return .bytes(count) }
            if count == 0 { return .endOfStream }
            switch errno {
            case EINTR: continue
            case EAGAIN: return .wouldBlock
            default: return .failed(.last(.receive))
            }
        }
    }

    /// Passes as many bytes to the kernel as it takes now. The buffer must not be empty.
    package func send(_ bytes: UnsafeRawBufferPointer) -> Transfer {
        #if canImport(Glibc)
            let flags = Int32(MSG_NOSIGNAL)
        #else
            let flags: Int32 = 0
        #endif
        while true {
            #if canImport(Glibc)
                let count = Glibc.send(descriptor, bytes.baseAddress, bytes.count, flags)
            #else
                let count = Darwin.send(descriptor, bytes.baseAddress, bytes.count, flags)
            #endif
            if count >= 0 { return .bytes(count) }
            switch errno {
            case EINTR: continue
            case EAGAIN: return .wouldBlock
            default: return .failed(.last(.send))
            }
        }
    }
}

// MARK: - Addresses and options

extension Socket {
    /// The local address, including any port that the kernel chose, or nil after the connection is lost.
    public var localAddress: SocketAddress? { name(getsockname) }

    package var remoteAddress: SocketAddress? { name(getpeername) }

    private func name(
        _ query: (Int32, UnsafeMutablePointer<sockaddr>, UnsafeMutablePointer<socklen_t>) -> Int32
    ) -> SocketAddress? {
        var storage = sockaddr_storage()
        var size = socklen_t(MemoryLayout<sockaddr_storage>.size)
        // SAFETY: sockaddr_storage may be accessed as any sockaddr. `size` tells the kernel how much room there is.
        let result = withUnsafeMutablePointer(to: &storage) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { query(descriptor, $0, &size) }
        }
        return result == 0 ? SocketAddress(kernel: storage) : nil
    }

    /// TCP keepalive settings.
    package struct Probing: Hashable, Sendable {
        /// Silence before the first probe, in whole seconds.
        let idle: Duration
        /// Time between probes, in whole seconds.
        let interval: Duration
        /// Unanswered probes that end the connection.
        let count: Int32

        package init(after idle: Duration, every interval: Duration, count: Int32) {
            self.idle = idle
            self.interval = interval
            self.count = count
        }
    }

    /// Has the kernel probe an idle connection and end it when the other machine does not answer (SO_KEEPALIVE).
    package func probeWhenIdle(_ probing: Probing) throws(SocketError) {
        #if canImport(Darwin)
            let idle = TCP_KEEPALIVE
        #else
            let idle = TCP_KEEPIDLE
        #endif
        try set(SOL_SOCKET, SO_KEEPALIVE)
        try set(Int32(IPPROTO_TCP), idle, to: Int32(probing.idle.components.seconds))
        try set(Int32(IPPROTO_TCP), TCP_KEEPINTVL, to: Int32(probing.interval.components.seconds))
        try set(Int32(IPPROTO_TCP), TCP_KEEPCNT, to: probing.count)
    }

    private static func open(_ address: SocketAddress) throws(SocketError) -> Socket {
        let family = address.family == .ipv4 ? AF_INET : AF_INET6
        #if canImport(Glibc)
            let kind = streamSocketType | Int32(SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue)
        #else
            let kind = streamSocketType
        #endif
        let descriptor = socket(family, kind, 0)
        guard descriptor >= 0 else { throw .last(.open, address) }
        let opened = Socket(adopting: descriptor)
        #if canImport(Darwin)
            try opened.setDescriptorFlags()
        #endif
        return opened
    }

    /// Disables SIGPIPE, and Nagle's algorithm, which can delay small writes by 40 ms.
    private func configure() throws(SocketError) {
        #if canImport(Darwin)
            try setDescriptorFlags()
            try set(SOL_SOCKET, SO_NOSIGPIPE)
        #endif
        try set(Int32(IPPROTO_TCP), TCP_NODELAY)
    }

    /// Makes the kernel end the connection if the other side acknowledges nothing for about `patience`.
    ///
    /// This takes at least 3 s on an idle connection. On macOS it takes longer if data is in flight.
    package func setUserTimeout(_ patience: Duration) throws(SocketError) {
        let pause = Duration.seconds(min(max(patience.components.seconds, 1), 3600))
        try probeWhenIdle(Probing(after: pause, every: pause, count: 2))
        #if canImport(Glibc)
            let milliseconds = Int32(max(1, min(patience / .milliseconds(1), 3_600_000)))
            try set(Int32(IPPROTO_TCP), TCP_USER_TIMEOUT, to: milliseconds)
        #endif
    }

    private func set(_ level: Int32, _ option: Int32, to value: Int32 = 1) throws(SocketError) {
        var value = value
        guard setsockopt(descriptor, level, option, &value, socklen_t(MemoryLayout<Int32>.size)) == 0 else {
            throw .last(.configure)
        }
    }

    #if canImport(Darwin)
        private func setDescriptorFlags() throws(SocketError) {
            guard fcntl(descriptor, F_SETFL, O_NONBLOCK) == 0, fcntl(descriptor, F_SETFD, FD_CLOEXEC) == 0 else {
                throw .last(.configure)
            }
        }
    #endif
}
