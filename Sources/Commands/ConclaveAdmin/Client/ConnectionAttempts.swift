import ConclaveNet

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// Connects to the first address of a name that answers (RFC 8305).
///
/// A machine that is down does not refuse a connection, and neither does a server that hangs with a full backlog. So an
/// attempt continues while the next one starts.
struct ConnectionAttempts: ~Copyable {
    private static let headStart = Duration.milliseconds(250)

    private var pending: [pollfd] = []
    /// The error number of the last failure.
    private(set) var fault = ETIMEDOUT

    deinit { for attempt in pending { close(attempt.fd) } }

    /// Returns a blocking socket, which the caller must close. Nil if all attempts have failed or timed out.
    mutating func connect(toAnyOf addresses: [addrinfo], within limit: Duration) -> Int32? {
        let end = ContinuousClock.now + limit
        // The last attempt starts in the first half of the time.
        let headStart = min(Self.headStart, limit / (2 * max(addresses.count, 1)))
        var waiting = addresses[...]
        while !waiting.isEmpty || !pending.isEmpty {
            if let address = waiting.popFirst(), !start(address) { continue }
            let left = end - ContinuousClock.now
            guard left > .zero || !waiting.isEmpty else {
                fault = ETIMEDOUT
                return nil
            }
            if let descriptor = wait(for: waiting.isEmpty ? left : headStart) { return descriptor }
        }
        return nil
    }

    /// Returns false if the attempt has failed at once.
    private mutating func start(_ address: addrinfo) -> Bool {
        let descriptor = socket(address.ai_family, streamSocketType, 0)
        guard descriptor >= 0 else {
            fault = errno
            return false
        }
        _ = fcntl(descriptor, F_SETFL, fcntl(descriptor, F_GETFL) | O_NONBLOCK)
        guard connectSocket(descriptor, address.ai_addr, address.ai_addrlen) == 0 || errno == EINPROGRESS else {
            fault = errno
            close(descriptor)
            return false
        }
        pending.append(pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0))
        return true
    }

    /// Waits until an attempt ends. Returns its socket if it has succeeded.
    private mutating func wait(for time: Duration) -> Int32? {
        let milliseconds = Int32(clamping: Int((time / .milliseconds(1)).rounded(.up)))
        let count = nfds_t(pending.count)
        guard poll(&pending, count, milliseconds) > 0, let place = pending.firstIndex(where: { $0.revents != 0 })
        else { return nil }
        let descriptor = pending.remove(at: place).fd
        var error = Int32(0)
        var size = socklen_t(MemoryLayout<Int32>.size)
        if getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &error, &size) != 0 { error = errno }
        guard error == 0 else {
            fault = error
            close(descriptor)
            return nil
        }
        _ = fcntl(descriptor, F_SETFL, fcntl(descriptor, F_GETFL) & ~O_NONBLOCK)
        return descriptor
    }
}

/// The system call, which the method of the same name hides.
private func connectSocket(_ descriptor: Int32, _ address: UnsafePointer<sockaddr>, _ size: socklen_t) -> Int32 {
    connect(descriptor, address, size)
}
