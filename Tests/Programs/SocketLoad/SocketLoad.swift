// The servers that `Scripts/bench/connections` measures.

import Conclave
import ConclaveNet
import Foundation
import SocketTestSupport

private struct Echo: ConnectionBehavior {
    typealias Message = Never
    let connection: Connection

    func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Never>) throws { try connection.send(bytes) }
}

/// Prints its port. Relays to the address in its argument. Without an argument, it echoes.
@main struct SocketLoad {
    static func main() async throws {
        let system = ActorSystem("sockets")
        let socket = try Socket.listen(on: .loopback(port: 0))
        if let target = CommandLine.arguments.dropFirst().first {
            try startRelay(on: socket, to: HostAddress(target), in: system)
        } else {
            try system.spawn { Listener(on: socket, maximumConnections: 1_000_000) { Echo(connection: $0) } }
        }
        try FileHandle.standardOutput.write(contentsOf: Data("\(socket.localAddress?.port ?? 0)\n".utf8))
        _ = try await system.terminated()
    }
}
