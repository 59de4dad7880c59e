import ConclaveClusterState
import ConclaveRemote
import RaftCore

/// The members that peers have announced, also of groups that this server has not opened. A pure value.
///
/// Entries outlast a lost association, which ends their proxies. The next association begins with `reset`.
struct ForeignMembers: Sendable {
    /// The most memberships that are recorded for one peer.
    static let limit = 1_000_000

    private var groups: [ClusterName: Set<RemoteAddress>] = [:]
    private var counts: [NodeID: Int] = [:]

    /// Sorted by server, and then by age.
    func members(of name: ClusterName) -> [RemoteAddress] {
        (groups[name] ?? []).sorted { ($0.server, $0.export) < ($1.server, $1.export) }
    }

    /// Returns the changes that follow from a peer's update.
    mutating func apply(
        _ update: GroupUpdate,
        of server: NodeID
    ) -> [(group: ClusterName, address: RemoteAddress, isMember: Bool)] {
        switch update {
        case .reset:
            let all = groups.keys.sorted().flatMap { name in members(of: name).map { (name, $0) } }
            return all.filter { $0.1.server == server }.flatMap { apply(.left(group: $0.bytes, $1), of: server) }
        case .joined(let group, let address):
            guard let name = ClusterName(bytes: group), address.server == server, counts[server] ?? 0 < Self.limit,
                groups[name, default: []].insert(address).inserted
            else { return [] }
            counts[server, default: 0] += 1
            return [(name, address, true)]
        case .left(let group, let address):
            guard let name = ClusterName(bytes: group), address.server == server, groups[name]?.remove(address) != nil
            else { return [] }
            counts[server, default: 0] -= 1
            if groups[name]?.isEmpty == true { groups[name] = nil }
            return [(name, address, false)]
        }
    }
}
