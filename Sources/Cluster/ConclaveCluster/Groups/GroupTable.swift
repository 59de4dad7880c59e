import Conclave
import ConclaveClusterState
import ConclaveRemote

/// A `Group` of any message type.
protocol AnyGroup: Sendable {
    func set(_ address: RemoteAddress, isMember: Bool, _ remote: RemoteNode)
    /// Returns true if the program could not tell this group from a new one. The caller must then discard it.
    mutating func closeIfUnused() -> Bool
}

struct TypedGroup<Message: Codable & Sendable>: AnyGroup {
    private(set) var group = Group<Message>()

    /// Publishes each change from now on. The events do not retain the group.
    func report(as name: ClusterName, to events: Topic<(ClusterName, any AnyGroupCandidate)>) {
        group.changes.observe { change in
            switch change {
            case .joined(let actor), .left(let actor): events.publish((name, GroupCandidate(actor: actor)))
            }
        }
    }

    func set(_ address: RemoteAddress, isMember: Bool, _ remote: RemoteNode) {
        let proxy = remote.resolve(address, of: Message.self)
        if isMember { group.join(proxy) } else { group.leave(proxy) }
    }

    mutating func closeIfUnused() -> Bool {
        // The references come first: without one, no thread can add a member or a subscriber.
        guard isKnownUniquelyReferenced(&group), group.count == 0 else { return false }
        // The program may hold only the topic, which shows after the group has released it.
        var changes = group.changes
        group = Group()
        // `report` has added one subscriber.
        if isKnownUniquelyReferenced(&changes), changes.subscriberCount == 1 { return true }
        group = Group(changes: changes)
        return false
    }
}

/// An actor that may be in a group. Changes on several threads are published in any order, so the announcer checks.
protocol AnyGroupCandidate: Sendable {
    var key: AnyHashable { get }
    /// Nil if the actor is not a member now, or is one of another server.
    func address(in group: any AnyGroup, _ remote: RemoteNode) -> RemoteAddress?
}

private struct GroupCandidate<Message: Codable & Sendable>: AnyGroupCandidate {
    let actor: ActorRef<Message>

    var key: AnyHashable { actor }

    func address(in group: any AnyGroup, _ remote: RemoteNode) -> RemoteAddress? {
        guard ActorHandle(actor).outlet == nil else { return nil }
        return (group as? TypedGroup<Message>)?.group.contains(actor) == true ? remote.export(actor) : nil
    }
}

/// The groups that this server has opened. Each new group makes the table look for unused ones, and free them.
struct GroupTable: Sendable {
    private let limit: Int
    private var groups: [ClusterName: any AnyGroup] = [:]
    /// The keys of `groups`, in the order in which they are checked.
    private var names = Ring<ClusterName>()

    init(limit: Int = 1 << 16) { self.limit = limit }

    var count: Int { groups.count }

    subscript(name: ClusterName) -> (any AnyGroup)? { groups[name] }

    /// Adds `new`, unless a group with this name is in use. Returns the name's group, or nil at the limit.
    mutating func open(_ name: ClusterName, _ new: any AnyGroup) -> (any AnyGroup)? {
        if let isUnused = groups[name]?.closeIfUnused() {
            if isUnused { groups[name] = new }
            return groups[name]
        }
        // Two checks for each new group keep pace with any number of unused ones.
        for checks in 0..<names.count {
            guard checks < 2 || groups.count >= limit, let next = names.popFirst() else { break }
            if groups[next]?.closeIfUnused() == true { groups[next] = nil } else { names.append(next) }
        }
        guard groups.count < limit else { return nil }
        groups[name] = new
        names.append(name)
        return new
    }
}
