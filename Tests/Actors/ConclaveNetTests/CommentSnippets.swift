// The examples of doc comments that no page has. They are only compiled. `Scripts/rules/examples` compares them.

import Conclave
import ConclaveNet

private enum CommentSnippets {
    static func send(_ bytes: [UInt8], _ connection: Connection, _ context: borrowing Context<Never>) {
        do {
            try connection.send(bytes)
        } catch {
            context.myself.kill()  // disconnects a client that reads too slowly
        }
    }

    static func listen() throws -> Socket {
        do {
            return try Socket.listen(on: .loopback(port: 7400))
        } catch {
            guard error.isAddressInUse else { throw error }
            return try Socket.listen(on: .loopback(port: 0))
        }
    }
}
