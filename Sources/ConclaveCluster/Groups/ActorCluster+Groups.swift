public import Conclave
import ConclaveRemote
import Synchronization

extension ActorCluster {
    /// Returns the group with this name, whose members are on all servers that this one reaches.
    ///
    /// Join actors on their own server: each server announces its own members, and the others learn of them shortly
    /// after. A lost connection removes that server's members until it is back. Groups need no majority.
    ///
    /// The same name returns the same group, which lasts until this server stops. A server has at most 65,536 groups.
    ///
    /// - Throws: `ClusterError`, with `nameTaken` if this server uses the group with another type.
    public func group<Message: Codable & Sendable>(_ name: String, of type: Message.Type) throws -> Group<Message> {
        guard !parts.isStopped else { throw ClusterError.stopped }
        let (name, new) = (try ClusterName(name), TypedGroup<Message>())
        let found: (any AnyGroup)? = groups.withLock { groups in
            if groups[name] == nil, groups.count < GroupKeeper.groupLimit { groups[name] = new }
            return groups[name]
        }
        guard let found else { throw ClusterError(.limit, "a server has at most 65,536 groups. Use fewer names") }
        guard let group = (found as? TypedGroup<Message>)?.group else {
            throw ClusterError(.nameTaken, "this server uses the group \(name) with another type of message")
        }
        if group === new.group { actors.groups.send(.opened(name, new)) }
        return group
    }
}
