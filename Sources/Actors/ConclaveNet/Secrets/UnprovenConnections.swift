package import Conclave
import Synchronization

/// Limits the connections of one listener whose other side has not yet shown that it may connect.
///
/// Refusing new connections at the limit would let a few idle sockets lock out all others. Instead, a new connection
/// evicts the oldest connection from the host with the most connections.
package final class UnprovenConnections<Message: Sendable>: Sendable {
    private struct Waiting {
        var connection: ActorRef<Message>
        var host: SocketAddress?
    }

    private let limit: Int
    private let dismissal: Message
    /// Oldest first. Invariant: at most `limit`.
    private let waiting = Mutex<[Waiting]>([])

    /// - Parameter dismissal: sent to a displaced connection, which must then close.
    package init(limit: Int, dismissal: Message) {
        self.limit = limit
        self.dismissal = dismissal
    }

    package func add(_ connection: ActorRef<Message>, from address: SocketAddress?) {
        let displaced: Waiting? = waiting.withLock { waiting in
            waiting.append(Waiting(connection: connection, host: address?.with(port: 0)))
            guard waiting.count > limit else { return nil }
            let counts = Dictionary(waiting.map { ($0.host, 1) }, uniquingKeysWith: +)
            let most = counts.values.max()
            return waiting.firstIndex { counts[$0.host] == most }.map { waiting.remove(at: $0) }
        }
        displaced?.connection.send(dismissal)
    }

    package func remove(_ connection: ActorRef<Message>) {
        waiting.withLock { $0.removeAll { $0.connection == connection } }
    }
}
