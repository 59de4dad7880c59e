import Conclave
import RaftCore

/// The context in which one value is encoded. The exports that it makes last only if the value is sent.
///
/// Release it outside any lock.
class Encoding {
    /// A reference that the value holds, and that must be settled when it is known whether the value is sent.
    private struct Claim {
        /// Retained, so that a proxy's weight does not return before the value is in a queue.
        let actor: ActorHandle
        let export: UInt64
        /// What travels with the address. May be 0.
        let weight: UInt64
        let bytes: [UInt8]
    }

    let directory: Directory
    /// Nil if the bytes may be read anywhere and any number of times. They then carry no `Weight`.
    private let receiver: NodeID?
    // SAFETY: no access to these properties spans a call of a user's code, so accesses cannot overlap.
    /// Set once the bytes may reach another server.
    @exclusivity(unchecked) final var isSent = false
    /// One for each reference, in the order of their first occurrence.
    @exclusivity(unchecked) private var claims: [Claim] = []
    @exclusivity(unchecked) private var claimIndices: [ActorHandle: Int] = [:]
    @exclusivity(unchecked) private var references = ReferenceCount()

    init(_ directory: Directory, to receiver: NodeID?) {
        self.directory = directory
        self.receiver = receiver
    }

    deinit { for claim in claims { settle(claim) } }

    /// Returns the actor's address as it travels.
    final func export<Message: Codable>(_ actor: ActorRef<Message>) throws(RemoteError) -> [UInt8] {
        try references.add()
        let handle = ActorHandle(actor)
        if let index = claimIndices[handle] { return claims[index].bytes }
        if let outlet = handle.outlet as? ProxyOutlet { return passOn(handle, outlet) }
        if !handle.isMapped, let bytes = directory.exports.bytesInUse(of: handle) { return bytes }
        let address = directory.ownAddress(of: handle, ExportedActor(actor), isClaim: true)
        return claim(handle, address, weight: handle.isMapped && receiver != nil ? Weight.issued : 0)
    }

    private func passOn(_ proxy: ActorHandle, _ outlet: ProxyOutlet) -> [UInt8] {
        guard let receiver else { return bytes(of: proxy, directory.address(of: proxy, nil), weight: 0) }
        let address = outlet.original.address
        // The way home needs no weight, because this server's own weight returns behind the message.
        if receiver == address.server { return claim(proxy, address, weight: 0) }
        let weight = outlet.session?.takeWeight(of: outlet.original) ?? 0
        return weight > 0 ? claim(proxy, address, weight: weight) : bytes(of: proxy, address, weight: 0)
    }

    private func claim(_ actor: ActorHandle, _ address: RemoteAddress, weight: UInt64) -> [UInt8] {
        let written = bytes(of: actor, address, weight: weight)
        claimIndices[actor] = claims.count
        claims.append(Claim(actor: actor, export: address.export, weight: weight, bytes: written))
        return written
    }

    private func bytes(of actor: ActorHandle, _ address: RemoteAddress, weight: UInt64) -> [UInt8] {
        AddressSuffix(weight: weight, mapping: directory.mapping(of: actor)).bytes(after: address)
    }

    private func settle(_ claim: Claim) {
        if let outlet = claim.actor.outlet as? ProxyOutlet {
            if !isSent { outlet.session?.addWeight(claim.weight, to: outlet.original) }
        } else if !isSent {
            directory.exports.release(claim.export, weight: Weight.issued)
        } else if claim.weight == 0 {
            directory.exports.keep(claim.export)
        }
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
