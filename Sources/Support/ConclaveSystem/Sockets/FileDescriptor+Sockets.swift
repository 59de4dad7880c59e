import ConclavePlatform

#if os(Linux)
    public import Glibc
#else
    public import Darwin
#endif

/// `SOCK_STREAM` is an enumeration in Glibc and a number in Darwin.
package var streamSocketType: Int32 {
    #if os(Linux)
        Int32(SOCK_STREAM.rawValue)
    #else
        SOCK_STREAM
    #endif
}

extension FileDescriptor {
    /// Opens a non-blocking TCP socket for the family of `address`.
    package static func openSocket(for address: KernelAddress) throws(Errno) -> FileDescriptor {
        #if os(Linux)
            let flags = Int32(SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue)
            return Self(try checked { socket(address.family, streamSocketType | flags, 0) })
        #else
            return try Self(checked { socket(address.family, streamSocketType, 0) }).preparedOrClosed()
        #endif
    }

    package func bindSocket(to address: KernelAddress) throws(Errno) { try address.pass { bind(rawValue, $0, $1) } }

    package func startListening(backlog: Int32) throws(Errno) { try checked { listen(rawValue, backlog) } }

    /// Returns a non-blocking socket.
    package func acceptConnection() throws(Errno) -> FileDescriptor {
        #if os(Linux)
            return Self(try retrying { conclave_accept(rawValue) })
        #else
            let accepted = Self(try retrying { accept(rawValue, nil, nil) })
            do { return try accepted.preparedOrClosed() } catch { throw .connectionAborted }
        #endif
    }

    /// When the socket becomes writable, call `finishConnecting`.
    package func startConnecting(to address: KernelAddress) throws(Errno) {
        do { try address.pass { connect(rawValue, $0, $1) } } catch {
            guard [EINPROGRESS, EINTR].contains(error.rawValue) else { throw error }
        }
    }

    /// Throws the reason if the attempt has failed.
    package func finishConnecting() throws(Errno) {
        let code = try option(SO_ERROR)
        guard code == 0 else { throw Errno(code) }
    }

    /// Blocks until one of `sockets` is writable or has failed, and returns its index. Nil after the timeout or a
    /// signal.
    package static func firstWritable(among sockets: [FileDescriptor], timeout: Duration) -> Int? {
        var entries = sockets.map { pollfd(fd: $0.rawValue, events: Int16(POLLOUT), revents: 0) }
        let milliseconds = Int32(clamping: Int((timeout / .milliseconds(1)).rounded(.up)))
        guard poll(&entries, nfds_t(sockets.count), milliseconds) > 0 else { return nil }
        return entries.firstIndex { $0.revents != 0 }
    }

    package func localAddress() throws(Errno) -> KernelAddress { try KernelAddress { getsockname(rawValue, $0, &$1) } }

    package func remoteAddress() throws(Errno) -> KernelAddress { try KernelAddress { getpeername(rawValue, $0, &$1) } }

    /// Returns the number of bytes, which is 0 at the end of the stream.
    @inlinable
    package func receive(into buffer: UnsafeMutableRawBufferPointer) throws(Errno) -> Int {
        try retrying { recv(rawValue, buffer.baseAddress, buffer.count, 0) }
    }

    /// Returns the number of bytes that the kernel has taken. Raises no SIGPIPE.
    @inlinable
    package func send(_ bytes: UnsafeRawBufferPointer) throws(Errno) -> Int {
        #if os(Linux)
            try retrying { Glibc.send(rawValue, bytes.baseAddress, bytes.count, Int32(MSG_NOSIGNAL)) }
        #else
            try retrying { Darwin.send(rawValue, bytes.baseAddress, bytes.count, 0) }
        #endif
    }

    package func shutDownOutput() { shutdown(rawValue, Int32(SHUT_WR)) }

    package func shutDownBothDirections() { shutdown(rawValue, Int32(SHUT_RDWR)) }

    #if !os(Linux)
        /// Sets what Linux takes as flags of `socket`, `accept4` and `send`.
        private func preparedOrClosed() throws(Errno) -> FileDescriptor {
            do throws(Errno) {
                try setBlocking(false)
                try closeOnExec()
                try turnOn(SOL_SOCKET, SO_NOSIGPIPE)
                return self
            } catch {
                close()
                throw error
            }
        }
    #endif
}
