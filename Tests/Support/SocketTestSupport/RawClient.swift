// Sockets that tests read and write themselves, without actors.

package import ConclaveNet
import ConclaveSystem

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// Waits with poll(2), independent of the watchers under test.
@discardableResult
package func blockUntilReady(
    _ socket: Socket,
    for readiness: Readiness,
    timeout: Duration = .seconds(45)
) -> Bool {
    let events = Int16(readiness.contains(.readable) ? POLLIN : 0) | Int16(readiness.contains(.writable) ? POLLOUT : 0)
    var descriptor = pollfd(fd: socket.descriptor.rawValue, events: events, revents: 0)
    return poll(&descriptor, 1, Int32(timeout / .milliseconds(1))) == 1
}

package func send(_ bytes: [UInt8], on socket: Socket) -> Transfer {
    bytes.withUnsafeBytes { socket.send($0) }
}

package func receive(_ count: Int, on socket: Socket) -> (Transfer, [UInt8]) {
    var bytes = [UInt8](repeating: 0, count: count)
    let transfer = bytes.withUnsafeMutableBytes { socket.receive(into: $0) }
    guard case .bytes(let received) = transfer else { return (transfer, []) }
    return (transfer, Array(bytes[..<received]))
}

/// A port that no socket listens on at the moment.
package func freeAddress() throws -> SocketAddress {
    guard let address = try Socket.listen(on: .loopback(port: 0)).localAddress else {
        throw SocketError(.listen, code: 0)
    }
    return address
}

/// A client that sends bytes of the test's choice.
package struct RawClient {
    package let socket: Socket

    package init(connecting socket: Socket) {
        self.socket = socket
        blockUntilReady(socket, for: .writable)
    }

    package init(to address: SocketAddress) throws {
        socket = try Socket.connect(to: address)
        blockUntilReady(socket, for: .writable)
        try socket.finishConnecting(to: address)
    }

    /// Everything that the server sends until it closes the connection. Nil if it does not close it within 10 s.
    package func untilClosed() -> [UInt8]? {
        var bytes: [UInt8] = []
        while blockUntilReady(socket, for: .readable) {
            switch receive(4096, on: socket) {
            case (.bytes, let more): bytes += more
            case (.wouldBlock, _): continue
            default: return bytes
            }
        }
        return nil
    }
}
