import Synchronization

/// What a connection shares with other connections. Only the connection itself changes the facts.
final class ConnectedClient: Sendable {
    let id: UInt64
    let address: ClientAddress
    let facts: Mutex<ClientFacts>

    init(_ facts: ClientFacts, address: ClientAddress) {
        id = facts.id
        self.address = address
        self.facts = Mutex(facts)
    }
}
