// Examples of Sources/Manual/Actors/Connections.md

package import Conclave
package import ConclaveNet

private struct Relay: ConnectionBehavior {
    enum Message {
        case bytes([UInt8])
        case drained, ended
    }

    let connection: Connection
    var target: HostAddress?
    var other: ActorRef<Message>?
    var openDirections = 2

    mutating func started(_ context: borrowing Context<Message>) throws {
        if let other { context.link(other) }  // if one side fails, both close
        guard let target else { return }
        let myself = context.myself
        other = try context.connect(toHost: target) { Relay(connection: $0, other: myself) }
    }

    func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Message>) {
        connection.pauseInput()
        other?.send(.bytes(bytes))
    }

    func outputDrained(_ context: borrowing Context<Message>) { other?.send(.drained) }
    func outputFailed(_ failure: SocketError, _ context: borrowing Context<Message>) throws { throw failure }

    mutating func inputEnded(_ failure: SocketError?, _ context: borrowing Context<Message>) throws {
        if let failure { throw failure }
        other?.send(.ended)
        endDirection()
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch message {
        case .bytes(let bytes): try connection.send(bytes)
        case .drained: connection.resumeInput()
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
