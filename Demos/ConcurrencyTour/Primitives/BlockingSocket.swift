// Blocking TCP connections on this machine, for code that waits in a thread.

import Foundation

/// A socket on 127.0.0.1. It closes when it is released.
final class BlockingSocket: Sendable {
    let descriptor: Int32

    private init(adopting descriptor: Int32) throws {
        guard descriptor >= 0 else { throw Self.failure("open a connection") }
        self.descriptor = descriptor
        // If the other process fails, this one must not wait forever.
        var patience = timeval(tv_sec: 30, tv_usec: 0)
        setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &patience, socklen_t(MemoryLayout<timeval>.size))
        #if canImport(Darwin)
            var isOn: Int32 = 1
            setsockopt(descriptor, SOL_SOCKET, SO_NOSIGPIPE, &isOn, socklen_t(MemoryLayout<Int32>.size))
        #endif
    }

    deinit { close(descriptor) }

    /// Listens on a free port.
    static func listen() throws -> BlockingSocket {
        let socket = try BlockingSocket(adopting: open())
        let isBound = withAddress(port: 0) { bind(socket.descriptor, $0, $1) } == 0
        guard isBound, Foundation.listen(socket.descriptor, 1_024) == 0 else { throw failure("listen") }
        return socket
    }

    static func connect(to port: UInt16) throws -> BlockingSocket {
        let socket = try BlockingSocket(adopting: open())
        guard withAddress(port: port, { Foundation.connect(socket.descriptor, $0, $1) }) == 0 else {
            throw failure("connect")
        }
        return socket
    }

    func accept() throws -> BlockingSocket {
        try BlockingSocket(adopting: Foundation.accept(descriptor, nil, nil))
    }

    /// The port on this side.
    var port: UInt16 {
        var address = sockaddr_in()
        var size = socklen_t(MemoryLayout<sockaddr_in>.size)
        _ = withUnsafeMutablePointer(to: &address) { address in
            address.withMemoryRebound(to: sockaddr.self, capacity: 1) { getsockname(descriptor, $0, &size) }
        }
        return UInt16(bigEndian: address.sin_port)
    }

    func send(_ byte: UInt8) throws {
        var byte = byte
        #if canImport(Glibc)
            let count = Foundation.send(descriptor, &byte, 1, Int32(MSG_NOSIGNAL))
        #else
            let count = Foundation.send(descriptor, &byte, 1, 0)
        #endif
        guard count == 1 else { throw Self.failure("send") }
    }

    /// Waits for a byte. Nil after the other side has closed the connection.
    func receive() throws -> UInt8? {
        var byte: UInt8 = 0
        switch recv(descriptor, &byte, 1, 0) {
        case 1: return byte
        case 0: return nil
        default: throw Self.failure("receive")
        }
    }

    private static func open() -> Int32 {
        #if canImport(Glibc)
            socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
        #else
            socket(AF_INET, SOCK_STREAM, 0)
        #endif
    }

    private static func withAddress(port: UInt16, _ body: (UnsafePointer<sockaddr>, socklen_t) -> Int32) -> Int32 {
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = port.bigEndian
        address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
        return withUnsafePointer(to: address) { address in
            address.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                body($0, socklen_t(MemoryLayout<sockaddr_in>.size))
            }
        }
    }

    private static func failure(_ action: String) -> WrongResult {
        WrongResult(description: "cannot \(action) on 127.0.0.1: \(String(cString: strerror(errno)))")
    }
}
