// Examples of Sources/Manual/Actors/Connections.md

package import Conclave
package import ConclaveNet

private struct Relay: ConnectionBehavior {
    enum Message {
        case bytes([UInt8])
        case drained, ended, stopped
    }

    let connection: Connection
    var target: HostAddress?
    var other: ActorRef<Message>?
    var openDirections = 2
    var hasInputEnded = false
    var isLost = false

    mutating func started(_ context: borrowing Context<Message>) throws {
        guard let target else { return }
        let myself = context.myself
        let child = try context.connect(toHost: target) { Relay(connection: $0, other: myself) }
        context.monitor(child) { _ in .stopped }  // unlike a link's exit, this follows the child's last bytes
        other = child
    }

    func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Message>) {
        if !isLost { connection.pauseInput() }
        other?.send(.bytes(bytes))
    }

    func outputDrained(_ context: borrowing Context<Message>) { other?.send(.drained) }

    mutating func outputFailed(_ failure: SocketError, _ context: borrowing Context<Message>) throws {
        if hasInputEnded { throw failure }
        isLost = true
        connection.resumeInput()  // pass on what arrived before the loss
    }

    mutating func inputEnded(_ failure: SocketError?, _ context: borrowing Context<Message>) throws {
        if let failure { throw failure }
        hasInputEnded = true
        other?.send(.ended)
        endDirection()
    }

    mutating func receive(_ message: Message, _ context: borrowing Context<Message>) throws {
        switch message {
        case .bytes(let bytes): try connection.send(bytes)
        case .drained: connection.resumeInput()
        case .stopped: connection.finish()
        case .ended:
            connection.closeOutput()
            endDirection()
        }
    }

    mutating func endDirection() {
        openDirections -= 1
        if openDirections == 0 { connection.finish() }
    }
}

/// Starts the guide's relay, for its test and its benchmark.
package func startRelay(on socket: Socket, to target: HostAddress, in system: ActorSystem) throws {
    try system.spawn("relay", options: .permanent) { Listener(on: socket) { Relay(connection: $0, target: target) } }
}
