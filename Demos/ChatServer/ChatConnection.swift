// One connection of the chat server: an actor that lives as long as the connection.

import Conclave
import ConclaveNet

/// Sends each line of its client to all connections in the room.
struct ChatConnection: ConnectionBehavior {
    /// A line from a client in the room, with its line end.
    typealias Message = [UInt8]

    /// Bytes in a line. A client that sends a longer one is disconnected.
    private static let longestLine = 1_000

    let connection: Connection
    let room: Group<Message>
    /// The beginning of a line whose end has not arrived yet.
    var unfinished: [UInt8] = []

    mutating func started(_ context: borrowing Context<Message>) {
        room.join(context.myself)  // it leaves when it ends
    }

    mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Message>) {
        unfinished += bytes
        while let end = unfinished.firstIndex(of: UInt8(ascii: "\n")) {
            room.broadcast([UInt8](unfinished[...end]))
            unfinished.removeSubrange(...end)
        }
        if unfinished.count > Self.longestLine { context.stop() }
    }

    mutating func receive(_ line: consuming Message, _ context: borrowing Context<Message>) {
        // A client that does not read its lines is disconnected. A stop would first wait for it to read.
        do { try connection.send(line) } catch { context.myself.kill() }
    }
}
