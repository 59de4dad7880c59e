import Conclave
import Synchronization

/// Limits the connections of one listener that have not proved the secret yet.
///
/// Refusing new connections at the limit would let a few idle sockets lock out all peers. Instead, a new connection
/// displaces the oldest one of the host that has the most.
package final class UnprovenConnections: Sendable {
    private struct Waiting {
        var connection: ActorRef<PeerConnection.Message>
        var host: SocketAddress?
    }

    private let limit: Int
    /// Oldest first. Invariant: at most `limit`.
    private let waiting = Mutex<[Waiting]>([])

    package init(limit: Int) { self.limit = limit }

    func add(_ connection: ActorRef<PeerConnection.Message>, from address: SocketAddress?) {
        let displaced: Waiting? = waiting.withLock { waiting in
            waiting.append(Waiting(connection: connection, host: address?.with(port: 0)))
            guard waiting.count > limit else { return nil }
            let counts = Dictionary(waiting.map { ($0.host, 1) }, uniquingKeysWith: +)
            let most = counts.values.max()
            return waiting.firstIndex { counts[$0.host] == most }.map { waiting.remove(at: $0) }
        }
        displaced?.connection.send(.handshakeTimeout)
    }

    func remove(_ connection: ActorRef<PeerConnection.Message>) {
        waiting.withLock { $0.removeAll { $0.connection == connection } }
    }
}
