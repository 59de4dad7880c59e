import ConclaveNet
import Synchronization

/// What a connection shares with other connections. Only the connection itself changes the info.
final class ConnectedClient: Sendable {
    let id: UInt64
    let address: ClientAddress
    let info: Mutex<ClientInfo>

    init(_ info: ClientInfo, address: ClientAddress) {
        id = info.id
        self.address = address
        self.info = Mutex(info)
    }
}

extension ConnectedClient: ReadAheadOwner {
    func wake() { address.send(.readAheadGranted) }
}
