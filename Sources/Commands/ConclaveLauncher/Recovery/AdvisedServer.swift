import ConclaveNet
import RaftCore

/// The arguments for one server in the commands that `conclave recover` prints. Unknown ports are placeholders.
struct AdvisedServer {
    private let client: HostAddress?
    private let peer: HostAddress?

    init(_ record: MemberRecord?) {
        client = record.flatMap { try? HostAddress($0.clientAddress) }
        peer = record.flatMap { try? HostAddress($0.peerAddress) }
    }

    var clientPort: String { client.map { "\($0.port)" } ?? "CLIENT-PORT" }
    var peerPort: String { peer.map { "\($0.port)" } ?? "PEER-PORT" }
    var clientAddress: String { client?.description ?? "HOST:CLIENT-PORT" }
    var peerAddress: String { peer?.description ?? "HOST:PEER-PORT" }

    /// Empty for 127.0.0.1. Otherwise begins with a space.
    var adminOptions: String {
        guard let peer, peer != .loopback(port: peer.port) else { return "" }
        return " --host \(peer.host)" + (peer.isLoopback ? "" : " --password-file FILE")
    }

    var serverOptions: String { adminOptions + (peer?.isLoopback == false ? " --cluster-secret-file FILE" : "") }
}
