import ConclaveNet
import ConclaveSystem
import Dispatch
import Synchronization

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// A fake server that accepts RESP3 and replies to each command as a test requires.
final class OddServer: Sendable {
    private let socket: Socket
    private let commands = Mutex<[String]>([])
    /// The connection that `stop` makes.
    private let farewell = Mutex<Socket?>(nil)

    /// - Parameter reply: the reply to each command except HELLO. Nil closes the connection.
    init(answering reply: String?) throws {
        socket = try Socket.listen(on: .loopback(port: 0))
        _ = fcntl(socket.descriptor.rawValue, F_SETFL, 0)
        DispatchQueue(label: "odd server").async { [self] in
            while case .accepted(let client) = socket.accept(), farewell.withLock({ $0 == nil }) {
                _ = fcntl(client.descriptor.rawValue, F_SETFL, 0)
                serve(client, reply)
            }
        }
    }

    var address: String { socket.localAddress.map { "\($0)" } ?? "" }

    /// The received commands as raw bytes.
    var heard: [String] { commands.withLock { $0 } }

    /// Ends `accept` with a connection, because on macOS `shutdown` has no effect on a listener.
    func stop() {
        farewell.withLock { $0 = socket.localAddress.flatMap { try? Socket.connect(to: $0) } }
        socket.shutdown()
    }

    private func serve(_ client: Socket, _ reply: String?) {
        while let command = read(client) {
            guard !command.contains("HELLO") else {
                write("%0\r\n", client)
                continue
            }
            commands.withLock { $0.append(command) }
            guard let reply else { return }
            write(reply, client)
        }
    }

    /// The next received bytes, which are one complete command here. Nil at the end of the connection.
    private func read(_ client: Socket) -> String? {
        var bytes = [UInt8](repeating: 0, count: 4096)
        guard case .bytes(let count) = bytes.withUnsafeMutableBytes({ client.receive(into: $0) }) else { return nil }
        return String(decoding: bytes[..<count], as: UTF8.self)
    }

    private func write(_ text: String, _ client: Socket) {
        _ = Array(text.utf8).withUnsafeBytes { client.send($0) }
    }
}
