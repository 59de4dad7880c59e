internal import ConclaveNet
internal import ConclaveRaft
internal import RaftCore
internal import Synchronization

/// Which `AddressedTransport` listens at each address.
final class PortTable: Sendable {
    private let listeners = Mutex<[SocketAddress: AddressedTransport]>([:])
    private let refusals = Mutex<Set<String>>([])
    private let story: RunStory
    /// Nil if servers have only numeric addresses.
    let names: NameServer?

    init(story: RunStory, names: NameServer?) {
        self.story = story
        self.names = names
    }

    subscript(address: SocketAddress) -> AddressedTransport? { listeners.withLock { $0[address] } }

    /// Repeated refusals count once.
    var refusalCount: Int { refusals.withLock { $0.count } }

    func add(_ transport: AddressedTransport) {
        let address = transport.address
        let other = listeners.withLock { $0.updateValue(transport, forKey: address) }
        precondition(other == nil, "two simulated servers listen at \(address)")
    }

    /// Stops the transport at this address, if there is one.
    func close(_ address: SocketAddress) { listeners.withLock { $0.removeValue(forKey: address) }?.stop() }

    func record(_ refusal: Handshake.Refusal, of server: NodeID, by other: NodeID) {
        let text = "server-\(other.rawValue) refuses server-\(server.rawValue): \(refusal)"
        if refusals.withLock({ $0.insert(text).inserted }) { story.tell(text) }
    }
}
