import Conclave
import Synchronization

/// What a connection shares with other connections. Only its own actor changes the facts.
final class ConnectedClient: Sendable {
    let id: UInt64
    let actor: ActorRef<ClientConnectionMessage>
    let facts: Mutex<ClientFacts>

    init(_ facts: ClientFacts, actor: ActorRef<ClientConnectionMessage>) {
        id = facts.id
        self.actor = actor
        self.facts = Mutex(facts)
    }
}
