#if os(Linux)
    import Glibc
#else
    import Darwin
#endif

package enum SocketOption {
    case reuseAddress
    case onlyIPv6
    /// Turns off Nagle's algorithm, which can delay small writes by 40 ms.
    case noDelay
    /// Probes an idle connection, and ends it after `count` probes without an answer. The times count whole seconds.
    case keepAlive(after: Duration, every: Duration, count: Int32)
    /// Closing the descriptor resets the connection, and drops the output that the kernel holds.
    case resetOnClose
    /// The kernel takes no more output while this much is unsent. Bytes in flight do not count. Only Linux has it.
    case unsentLimit(bytes: Int)
    /// Keeps the kernel's buffer for input at its size, or lets it grow again. Only Linux has it, from 5.15 on.
    case receiveBufferLock(Bool)
    /// A blocking read or write throws `wouldBlock` after this time.
    case blockingTimeout(seconds: Int)
}

extension FileDescriptor {
    package func set(_ option: SocketOption) throws(Errno) {
        let tcp = Int32(IPPROTO_TCP)
        switch option {
        case .reuseAddress: try turnOn(SOL_SOCKET, SO_REUSEADDR)
        case .onlyIPv6: try turnOn(Int32(IPPROTO_IPV6), IPV6_V6ONLY)
        case .noDelay: try turnOn(tcp, TCP_NODELAY)
        case .keepAlive(let idle, let interval, let count):
            try turnOn(SOL_SOCKET, SO_KEEPALIVE)
            #if os(Linux)
                try set(tcp, TCP_KEEPIDLE, to: Int32(idle.components.seconds))
            #else
                try set(tcp, TCP_KEEPALIVE, to: Int32(idle.components.seconds))
            #endif
            try set(tcp, TCP_KEEPINTVL, to: Int32(interval.components.seconds))
            try set(tcp, TCP_KEEPCNT, to: count)
        case .resetOnClose: try set(SOL_SOCKET, SO_LINGER, to: linger(l_onoff: 1, l_linger: 0))
        case .unsentLimit(let bytes): try setUnsentLimit(bytes)
        case .receiveBufferLock(let isLocked): try setReceiveBufferLock(isLocked)
        case .blockingTimeout(let seconds):
            let timeout = timeval(tv_sec: seconds, tv_usec: 0)
            try set(SOL_SOCKET, SO_RCVTIMEO, to: timeout)
            try set(SOL_SOCKET, SO_SNDTIMEO, to: timeout)
        }
    }

    /// Whether the kernel holds output that the other side has not acknowledged.
    package var hasUnacknowledgedOutput: Bool { unacknowledgedBytes > 0 }

    /// The size of that output. Linux counts the end of the stream as one byte.
    package var unacknowledgedBytes: Int {
        #if os(Linux)
            var bytes: Int32 = 0
            return ioctl(rawValue, UInt(TIOCOUTQ), &bytes) == 0 ? Int(bytes) : 0
        #else
            return Int((try? option(SO_NWRITE)) ?? 0)
        #endif
    }

    /// The input that the kernel holds.
    package var unreadBytes: Int {
        #if os(Linux)
            var bytes: Int32 = 0
            return ioctl(rawValue, UInt(FIONREAD), &bytes) == 0 ? Int(bytes) : 0
        #else
            return Int((try? option(SO_NREAD)) ?? 0)
        #endif
    }

    func option(_ name: Int32) throws(Errno) -> Int32 {
        var value: Int32 = 0
        var size = socklen_t(MemoryLayout<Int32>.size)
        try checked { getsockopt(rawValue, SOL_SOCKET, name, &value, &size) }
        return value
    }

    func turnOn(_ level: Int32, _ name: Int32) throws(Errno) { try set(level, name, to: Int32(1)) }

    private func setUnsentLimit(_ bytes: Int) throws(Errno) {
        #if os(Linux)
            do { try set(Int32(IPPROTO_TCP), TCP_NOTSENT_LOWAT, to: Int32(clamping: bytes)) } catch {
                // An emulation of Linux may lack the option, and must still serve clients.
                guard error.rawValue == ENOPROTOOPT else { throw error }
            }
        #endif
    }

    private func setReceiveBufferLock(_ isLocked: Bool) throws(Errno) {
        #if os(Linux)
            // SO_BUF_LOCK and SOCK_RCVBUF_LOCK, which older headers lack.
            let name: Int32 = 72
            let bit: Int32 = 2
            guard Platform.usesLinuxFeatures else { return }
            let locks = try option(name)
            try set(SOL_SOCKET, name, to: isLocked ? locks | bit : locks & ~bit)
        #endif
    }

    private func set(_ level: Int32, _ name: Int32, to value: some BitwiseCopyable) throws(Errno) {
        try checked {
            withUnsafeBytes(of: value) { setsockopt(rawValue, level, name, $0.baseAddress, socklen_t($0.count)) }
        }
    }
}
