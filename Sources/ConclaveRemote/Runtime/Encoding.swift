import Conclave

/// The context in which one value is encoded. The exports that it makes last only if the value is sent.
///
/// Release it outside any lock.
class Encoding {
    let directory: Directory
    /// Set once the bytes may reach another server.
    var isSent = false
    private var claims: [UInt64] = []

    init(_ directory: Directory) { self.directory = directory }

    deinit { if !claims.isEmpty { directory.exports.endClaims(claims, keeping: isSent) } }

    final func export<Message: Codable>(_ actor: ActorRef<Message>) -> RemoteAddress {
        let handle = ActorHandle(actor)
        let address = directory.address(of: handle, ExportedActor(actor), isClaim: true)
        if handle.outlet == nil { claims.append(address.export) }
        return address
    }
}
