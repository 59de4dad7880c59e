import ConclaveSystem

/// Connects to the first address of a name that answers (RFC 8305).
///
/// A machine that is down does not refuse a connection, and neither does a server that hangs with a full backlog. So an
/// attempt continues while the next one starts.
struct ConnectionAttempts: ~Copyable {
    private static let headStart = Duration.milliseconds(250)

    private var pending: [FileDescriptor] = []
    /// Why the last attempt has failed.
    private(set) var fault = Errno.timedOut

    deinit { for attempt in pending { attempt.close() } }

    /// Returns a blocking socket, which the caller must close. Nil if all attempts have failed or timed out.
    mutating func connect(toAnyOf addresses: [KernelAddress], within limit: Duration) -> FileDescriptor? {
        let end = ContinuousClock.now + limit
        // The last attempt starts in the first half of the time.
        let headStart = min(Self.headStart, limit / (2 * max(addresses.count, 1)))
        var waiting = addresses[...]
        while !waiting.isEmpty || !pending.isEmpty {
            if let address = waiting.popFirst(), !start(address) { continue }
            let left = end - ContinuousClock.now
            guard left > .zero || !waiting.isEmpty else {
                fault = .timedOut
                return nil
            }
            if let descriptor = wait(for: waiting.isEmpty ? left : headStart) { return descriptor }
        }
        return nil
    }

    /// Returns false if the attempt has failed at once.
    private mutating func start(_ address: KernelAddress) -> Bool {
        var socket: FileDescriptor?
        do throws(Errno) {
            let opened = try FileDescriptor.openSocket(for: address)
            socket = opened
            try opened.startConnecting(to: address)
            pending.append(opened)
            return true
        } catch {
            fault = error
            socket?.close()
            return false
        }
    }

    /// Waits until an attempt ends. Returns its socket if it has succeeded.
    private mutating func wait(for time: Duration) -> FileDescriptor? {
        guard let place = FileDescriptor.firstWritable(among: pending, timeout: time) else { return nil }
        let socket = pending.remove(at: place)
        do throws(Errno) {
            try socket.finishConnecting()
            try socket.setBlocking(true)
            return socket
        } catch {
            fault = error
            socket.close()
            return nil
        }
    }
}
