import Conclave

/// The context in which one value is encoded. The exports that it makes last only if the value is sent.
///
/// Release it outside any lock.
class Encoding {
    let directory: Directory
    // SAFETY: no access to these properties spans a call of a user's code, so accesses cannot overlap.
    /// Set once the bytes may reach another server.
    @exclusivity(unchecked) final var isSent = false
    @exclusivity(unchecked) private var claims: [UInt64] = []
    @exclusivity(unchecked) private var references = ReferenceCount()

    init(_ directory: Directory) { self.directory = directory }

    deinit { if !claims.isEmpty { directory.exports.endClaims(claims, keeping: isSent) } }

    /// Returns the actor's address as it travels.
    final func export<Message: Codable>(_ actor: ActorRef<Message>) throws(RemoteError) -> [UInt8] {
        try references.add()
        let handle = ActorHandle(actor)
        let isLocal = handle.outlet == nil
        if isLocal, let bytes = directory.exports.bytesInUse(of: handle) { return bytes }
        let address = directory.address(of: handle, isLocal ? ExportedActor(actor) : nil, isClaim: true)
        if isLocal { claims.append(address.export) }
        return address.bytes
    }
}

/// Limits the references in one value, on both servers.
struct ReferenceCount {
    private var count = 0

    /// Call this before the reference takes any memory.
    mutating func add() throws(RemoteError) {
        guard count < WireLimit.referencesInMessage else {
            let text = "a message may hold at most \(WireLimit.referencesInMessage) references. Send them in parts"
            throw RemoteError(typeName: "TooManyReferences", text: text)
        }
        count += 1
    }
}
