package import ConclaveNet

/// The server's end of a simulated client's connection. It watches itself.
package protocol SimulatedClientStream: ByteStream, SocketWatch {
    /// Called once, before the first read. For `notify`, see `SocketEvents.watch`.
    func start(notify: @escaping @Sendable () -> Void)
}

/// What a `ClientConnection` reads from and writes to.
enum ClientEndpoint: Sendable {
    case socket(Socket, any SocketEvents)
    case simulated(any SimulatedClientStream)

    var socket: Socket? { if case .socket(let socket, _) = self { socket } else { nil } }

    func open(notify: @escaping @Sendable () -> Void) throws(SocketError) -> ConnectionIO {
        switch self {
        case .socket(let socket, let events):
            try socket.probeWhenIdle(ClientLimits.probing)
            return try ConnectionIO(socket, events: events, notify: notify)
        case .simulated(let stream):
            stream.start(notify: notify)
            return ConnectionIO(stream, watch: stream)
        }
    }
}
