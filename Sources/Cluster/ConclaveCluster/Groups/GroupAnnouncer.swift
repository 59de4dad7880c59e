import Conclave
import ConclaveClusterState
import ConclaveRemote
import RaftCore

/// Announces this server's members of groups to each peer, and joins the members that peers announce.
struct GroupAnnouncer: Behavior {
    enum Message: RoutineMessage, Sendable {
        /// The group already has the members in `joined`, which may have left since.
        case opened(ClusterName, joined: [RemoteAddress])
        case changed(ClusterName, any AnyGroupCandidate)
        case announced(NodeID, [GroupUpdate])
        case remote(RemoteEvent)
        case retry
    }

    /// A message must fit within the lowest limit that the options allow.
    private static let updatesPerMessage = 8
    /// Beyond this many waiting updates, a peer gets all members again instead.
    private static let backlogLimit = 10_000

    private let local: LocalServer
    private let links: PeerLinks
    private let groups: GroupRegistry
    private var own: [ClusterName: [AnyHashable: RemoteAddress]] = [:]
    private var ownCount = 0
    /// The updates that each associated peer has yet to get.
    private var backlogs: [NodeID: ArraySlice<GroupUpdate>] = [:]
    private var isRetryDue = false

    init(_ local: LocalServer, _ links: PeerLinks, _ groups: GroupRegistry) {
        self.local = local
        self.links = links
        self.groups = groups
    }

    func started(_ context: borrowing Context<Message>) {
        links.events.subscribe(context.myself) { .remote($0) }
        groups.changes.subscribe(context.myself) { .changed($0.0, $0.1) }
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .opened(let name, let joined): open(name, joined)
        case .changed(let name, let candidate): look(at: candidate, in: name)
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
            let inbox = links.remote.inbox(at: server)
            while let next = backlogs[server].map({ Array($0.prefix(Self.updatesPerMessage)) }), !next.isEmpty {
                guard inbox.offer(.groups(server: local.id.rawValue, next)) == nil else {
                    if !exchange(&isRetryDue, with: true) {
                        context.after(.nanoseconds(local.times.tick), send: .retry)
                    }
                    break
                }
                backlogs[server]?.removeFirst(next.count)
            }
        }
    }

    private func group(_ name: ClusterName) -> (any AnyGroup)? { groups.table.withLock { $0[name] } }

    // MARK: This server's members

    private var allMembers: ArraySlice<GroupUpdate> {
        let joined = own.sorted { $0.key < $1.key }.flatMap { name, members in
            members.values.sorted { $0.export < $1.export }.map { GroupUpdate.joined(group: name.bytes, $0) }
        }
        return ([.reset] + joined)[...]
    }

    private mutating func look(at candidate: any AnyGroupCandidate, in name: ClusterName) {
        let update: GroupUpdate
        if let group = group(name), let address = candidate.address(in: group, links.remote) {
            guard own[name, default: [:]].updateValue(address, forKey: candidate.key) == nil else { return }
            update = .joined(group: name.bytes, address)
            ownCount += 1
        } else {
            guard let address = own[name]?.removeValue(forKey: candidate.key) else { return }
            if own[name]?.isEmpty == true { own[name] = nil }
            update = .left(group: name.bytes, address)
            ownCount -= 1
        }
        for server in Array(backlogs.keys) {
            backlogs[server]?.append(update)
            if backlogs[server, default: []].count > ownCount + Self.backlogLimit { backlogs[server] = allMembers }
        }
    }

    // MARK: The peers' members

    private func open(_ name: ClusterName, _ joined: [RemoteAddress]) {
        let current = groups.foreignMembers.withLock { $0.members(of: name) }
        guard !joined.isEmpty || !current.isEmpty, let group = group(name) else { return }
        let after = Set(current)
        for address in joined where !after.contains(address) { group.set(address, isMember: false, links.remote) }
        for address in current { group.set(address, isMember: true, links.remote) }
    }

    private func apply(_ update: GroupUpdate, of server: NodeID) {
        for change in groups.foreignMembers.withLock({ $0.apply(update, of: server) }) {
            group(change.group)?.set(change.address, isMember: change.isMember, links.remote)
        }
    }
}
