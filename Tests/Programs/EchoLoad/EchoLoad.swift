// The server that `Scripts/bench/unread` measures. It must also build with the last release.

import Conclave
import ConclaveNet
import Foundation

private struct Echo: ConnectionBehavior {
    let connection: Connection
    let hasTimer: Bool

    func started(_ context: borrowing Context<UInt8>) {
        if hasTimer { context.every(.milliseconds(500)) { 10 } }
    }

    func receive(_ beat: consuming UInt8, _ context: borrowing Context<UInt8>) throws { try connection.send([beat]) }
    func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<UInt8>) throws { try connection.send(bytes) }
}

/// Prints its port, and echoes. With the argument `timer`, it also sends heartbeats.
@main struct EchoLoad {
    static func main() async throws {
        let hasTimer = CommandLine.arguments.last == "timer"
        let system = ActorSystem("echo")
        let socket = try Socket.listen(on: .loopback(port: 0))
        try system.spawn { Listener(on: socket) { Echo(connection: $0, hasTimer: hasTimer) } }
        try FileHandle.standardOutput.write(contentsOf: Data("\(socket.localAddress?.port ?? 0)\n".utf8))
        _ = try await system.terminated()
    }
}
