import Conclave
import ConclaveRemote
import RaftCore

/// A change in the members that one server has in its groups.
enum GroupUpdate: Codable, Sendable {
    /// All earlier members are gone. The current ones follow.
    case reset
    case joined(group: [UInt8], RemoteAddress)
    case left(group: [UInt8], RemoteAddress)
}

/// A `Group` of any message type.
protocol AnyGroup: Sendable {
    /// Sends `keeper` a `changed` for each member, and for each change from now on.
    func report(as name: ClusterName, to keeper: ActorRef<GroupKeeper.Message>)
    func set(_ address: RemoteAddress, isMember: Bool, _ remote: RemoteNode)
}

struct TypedGroup<Message: Codable & Sendable>: AnyGroup {
    let group = Group<Message>()

    func report(as name: ClusterName, to keeper: ActorRef<GroupKeeper.Message>) {
        group.changes.subscribe(keeper) { [weak group] change in
            switch change {
            case .joined(let actor), .left(let actor): group.map { .changed(name, GroupSeat(group: $0, actor: actor)) }
            }
        }
        for actor in group.members { keeper.send(.changed(name, GroupSeat(group: group, actor: actor))) }
    }

    func set(_ address: RemoteAddress, isMember: Bool, _ remote: RemoteNode) {
        let proxy = remote.resolve(address, of: Message.self)
        if isMember { group.join(proxy) } else { group.leave(proxy) }
    }
}

/// An actor that may be in a group. Changes on several threads are published in any order, so the keeper looks.
protocol AnyGroupSeat: Sendable {
    var key: AnyHashable { get }
    /// Nil if the actor is not a member now.
    func address(_ remote: RemoteNode) -> RemoteAddress?
}

private struct GroupSeat<Message: Codable & Sendable>: AnyGroupSeat {
    let group: Group<Message>
    let actor: ActorRef<Message>

    var key: AnyHashable { actor }

    func address(_ remote: RemoteNode) -> RemoteAddress? { group.contains(actor) ? remote.export(actor) : nil }
}

/// Announces this server's members of groups to each peer, and joins the members that peers announce.
struct GroupKeeper: Behavior {
    enum Message: RoutineMessage, Sendable {
        /// The group already has the members in `joined`, which may have left since.
        case opened(ClusterName, any AnyGroup, joined: [RemoteAddress])
        case changed(ClusterName, any AnyGroupSeat)
        case announced(NodeID, [GroupUpdate])
        case remote(RemoteEvent)
        case retry
    }

    static let groupLimit = 1 << 16
    /// A message must fit within the lowest limit that the options allow.
    private static let updatesPerMessage = 8
    /// Beyond this many waiting updates, a peer gets all members again instead.
    private static let backlogLimit = 10_000

    private let parts: ClusterParts
    private var groups: [ClusterName: any AnyGroup] = [:]
    private var own: [ClusterName: [AnyHashable: RemoteAddress]] = [:]
    private var ownCount = 0
    /// The updates that each associated peer has yet to get.
    private var backlogs: [NodeID: ArraySlice<GroupUpdate>] = [:]
    private var isRetryDue = false

    init(_ parts: ClusterParts) { self.parts = parts }

    func started(_ context: borrowing Context<Message>) { parts.remoteEvents.subscribe(context.myself) { .remote($0) } }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .opened(let name, let group, let joined): open(name, group, joined, context)
        case .changed(let name, let seat): look(at: seat, in: name)
        case .announced(let server, let updates): for update in updates { apply(update, of: server) }
        case .remote(.associated(let server, _)): backlogs[server] = allMembers
        case .remote(.lost(let server, let reason)):
            backlogs[server] = nil
            if reason == .stopped { apply(.reset, of: server) }
        case .retry: isRetryDue = false
        }
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) {
        for server in backlogs.keys.sorted() where backlogs[server]?.isEmpty == false {
            let inbox = parts.remote.inbox(at: server)
            while let next = backlogs[server].map({ Array($0.prefix(Self.updatesPerMessage)) }), !next.isEmpty {
                guard inbox.offer(.groups(server: parts.id.rawValue, next)) == nil else {
                    if !exchange(&isRetryDue, with: true) {
                        context.after(.nanoseconds(parts.times.tick), send: .retry)
                    }
                    break
                }
                backlogs[server]?.removeFirst(next.count)
            }
        }
    }

    // MARK: This server's members

    private var allMembers: ArraySlice<GroupUpdate> {
        let joined = own.sorted { $0.key < $1.key }.flatMap { name, members in
            members.values.sorted { $0.export < $1.export }.map { GroupUpdate.joined(group: name.bytes, $0) }
        }
        return ([.reset] + joined)[...]
    }

    private mutating func look(at seat: any AnyGroupSeat, in name: ClusterName) {
        let update: GroupUpdate
        if let address = seat.address(parts.remote) {
            guard address.server == parts.id, own[name, default: [:]].updateValue(address, forKey: seat.key) == nil
            else { return }
            (update, ownCount) = (.joined(group: name.bytes, address), ownCount + 1)
        } else {
            guard let address = own[name]?.removeValue(forKey: seat.key) else { return }
            (update, ownCount) = (.left(group: name.bytes, address), ownCount - 1)
        }
        for server in Array(backlogs.keys) {
            backlogs[server]?.append(update)
            if backlogs[server, default: []].count > ownCount + Self.backlogLimit { backlogs[server] = allMembers }
        }
    }

    // MARK: The peers' members

    private mutating func open(
        _ name: ClusterName,
        _ group: any AnyGroup,
        _ joined: [RemoteAddress],
        _ context: borrowing Context<Message>
    ) {
        groups[name] = group
        group.report(as: name, to: context.myself)
        let current = parts.foreignMembers.withLock { $0.members(of: name) }
        let after = Set(current)
        for address in joined where !after.contains(address) { group.set(address, isMember: false, parts.remote) }
        for address in current { group.set(address, isMember: true, parts.remote) }
    }

    private func apply(_ update: GroupUpdate, of server: NodeID) {
        for change in parts.foreignMembers.withLock({ $0.apply(update, of: server) }) {
            groups[change.group]?.set(change.address, isMember: change.isMember, parts.remote)
        }
    }
}
