// The chat server: an actor for each connection, which lives as long as that connection.

import Conclave
import ConclaveNet

/// Sends each line of its client to all connections in the room.
struct ChatConnection: ConnectionBehavior {
    let connection: Connection
    let room: Group<[UInt8]>

    /// Serves `socket`. A client is disconnected when it falls 2 MB behind.
    static func listener(on socket: Socket, room: Group<[UInt8]>, clients: Int) -> Listener<Self> {
        Listener(on: socket, maximumConnections: clients, outputLimitBytes: 2 << 20) {
            Self(connection: $0, room: room)
        }
    }

    func started(_ context: borrowing Context<[UInt8]>) {
        connection.framing = .lines(limitBytes: 1_000)
        room.join(context.myself)  // it leaves when it ends
    }

    func bytesReceived(_ line: [UInt8], _ context: borrowing Context<[UInt8]>) { room.broadcast(line) }

    func receive(_ line: consuming [UInt8], _ context: borrowing Context<[UInt8]>) {
        // A client that does not read its lines is disconnected. A stop would first wait for it to read.
        do { try connection.sendFrame(line) } catch { context.myself.kill() }
    }
}
