import ConclaveNet
import ConclaveSystem
import Testing

@testable import ConclaveAdmin
@testable import ConclaveCommand
@testable import ConclaveProgram

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// A client connection for raw bytes. Its methods block.
final class RawClient: Sendable {
    private let descriptor: Int32

    /// - Parameter address: `127.0.0.1:PORT`.
    init(_ address: String) throws {
        let port = try SocketAddress(address).port
        descriptor = socket(AF_INET, streamSocketType, 0)
        #if canImport(Darwin)
            var isOn: Int32 = 1
            setsockopt(descriptor, SOL_SOCKET, SO_NOSIGPIPE, &isOn, socklen_t(MemoryLayout<Int32>.size))
        #endif
        var place = sockaddr_in()
        place.sin_family = sa_family_t(AF_INET)
        place.sin_port = port.bigEndian
        place.sin_addr = in_addr(s_addr: UInt32(0x7F00_0001).bigEndian)
        // SAFETY: sockaddr is the common head of all addresses; the length says which one it is.
        let result = withUnsafePointer(to: &place) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { [descriptor] in
                connect(descriptor, $0, socklen_t(MemoryLayout<sockaddr_in>.size))
            }
        }
        try #require(result == 0)
    }

    /// Closes the connection. With unread replies, the kernel resets it.
    deinit { close(descriptor) }

    func send(_ text: String) throws { try send(Array(text.utf8)) }

    func send(_ bytes: [UInt8]) throws {
        try FileDescriptor(descriptor).writeAll(bytes)
    }

    /// Closes the sending side. Replies still arrive.
    func endInput() { shutdown(descriptor, Int32(SHUT_WR)) }

    /// Waits for bytes without reading them.
    func waitForReply() {
        var byte: UInt8 = 0
        _ = recv(descriptor, &byte, 1, Int32(MSG_PEEK))
    }

    /// Reads up to `count` bytes, or to the end of the connection.
    func read(upTo count: Int = .max) -> [UInt8] {
        var all: [UInt8] = []
        var piece = [UInt8](repeating: 0, count: 1 << 18)
        while all.count < count {
            let received = recv(descriptor, &piece, min(piece.count, count - all.count), 0)
            guard received > 0 else { break }
            all += piece[..<received]
        }
        return all
    }

    func readText(upTo count: Int = .max) -> String { String(decoding: read(upTo: count), as: UTF8.self) }

    /// The first line of the reply to a command.
    func ask(_ command: String) throws -> String {
        try send(command + "\r\n")
        return readLine()
    }

    /// The next line with its line end. Incomplete if the connection ends.
    func readLine() -> String {
        var line = ""
        while !line.hasSuffix("\r\n") {
            let byte = readText(upTo: 1)
            if byte.isEmpty { break }
            line += byte
        }
        return line
    }
}
