public import Conclave
import ConclaveClusterState
import ConclaveRemote

extension ActorCluster {
    /// Returns the group with this name, whose members are on all servers that this one reaches.
    ///
    /// ```swift
    /// let carts = try cluster.group("carts", of: Cart.Message.self)
    /// carts.join(cart)
    /// carts.broadcast(.add(price: 1))
    /// ```
    ///
    /// Join actors on their own server: each server announces its own members, and the others learn of them shortly
    /// after. A lost connection removes that server's members until it is back. Groups need no majority.
    ///
    /// The same name returns the same group while it is in use: while it has a member or a subscriber, or the program
    /// refers to it. A server has at most 65,536 groups in use, and frees the others.
    ///
    /// - Throws: `ClusterError`, with `nameTaken` if this server uses the group with another type.
    public func group<Message: Codable & Sendable>(_ name: String, of type: Message.Type) throws -> Group<Message> {
        guard !localStatus.isStopped else { throw ClusterError.stopped }
        let name = try ClusterName(name)
        if let known = groups.table.withLock({ $0[name] as? TypedGroup<Message> }) { return known.group }
        guard let found = addGroup(name, of: type) else {
            throw ClusterError(.limit, "a server has at most 65,536 groups in use. Use fewer names at a time")
        }
        guard let typed = found as? TypedGroup<Message> else {
            throw ClusterError(.nameTaken, "this server uses the group \(name) with another type of message")
        }
        return typed.group
    }

    /// Returns the group of the call that came first, or nil at the limit.
    private func addGroup<Message: Codable & Sendable>(_ name: ClusterName, of type: Message.Type) -> (any AnyGroup)? {
        // A broadcast may follow at once, and must reach the members that this server knows.
        let new = TypedGroup<Message>()
        let known = groups.foreignMembers.withLock { $0.members(of: name) }
        for address in known { new.set(address, isMember: true, remote) }
        new.report(as: name, to: groups.changes)
        let found = groups.table.withLock { $0.open(name, new) }
        if (found as? TypedGroup<Message>)?.group === new.group { actors.groups.send(.opened(name, joined: known)) }
        return found
    }
}
