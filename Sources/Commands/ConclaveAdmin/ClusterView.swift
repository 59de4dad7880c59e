import ConclaveKeyValue
import ConclaveNet

/// What one server says about its cluster. Clusters that were started by hand share an id, but no data directory.
struct ClusterView {
    let endpoint: String
    private let info: RESPReply
    private let id: Int64
    private let members: Set<Int64>
    /// The known incarnations of the members and of this server, by id.
    private var incarnations: [Int64: String] = [:]

    /// Takes the replies to RAFT.INFO and RAFT.NODE.
    init(_ endpoint: String, info: RESPReply, members list: RESPReply) {
        self.endpoint = endpoint
        self.info = info
        id = info.field("node_id")?.number ?? 0
        members = Set(list.elements.compactMap { $0.field("id")?.number })
        for member in list.elements {
            if let id = member.field("id")?.number { incarnations[id] = member.field("incarnation")?.plainText }
        }
        incarnations[id] = info.field("incarnation")?.plainText
    }

    /// The errors of the servers that are not shown to be in the largest cluster, by endpoint.
    ///
    /// - Parameter infos: the answers to RAFT.INFO or RAFT.HEALTH. Only servers with a reply are asked again.
    static func errors(among infos: [Answer], _ options: AdminOptions, timeoutSeconds: Int) -> [String: String] {
        let servers = infos.compactMap { answer -> (address: HostAddress, info: RESPReply)? in
            guard let info = answer.reply, let address = try? HostAddress(answer.endpoint) else { return nil }
            return (address, info)
        }
        guard servers.count > 1 else { return [:] }
        let lists = Inquiry.askAll(servers.map(\.address), ["RAFT.NODE"], options, timeoutSeconds: timeoutSeconds)
        var errors: [String: String] = [:]
        var views: [ClusterView] = []
        for (server, list) in zip(servers, lists) {
            errors[list.endpoint] = list.fault
            // A server that waits to be added is in no cluster yet.
            guard let members = list.reply, !members.elements.isEmpty else { continue }
            views.append(ClusterView(list.endpoint, info: server.info, members: members))
        }
        let clusters = clusters(of: views).sorted { weight(of: $0) > weight(of: $1) }
        for view in clusters.dropFirst().joined() {
            errors[view.endpoint] = "not in the same cluster as \(clusters[0][0].endpoint): compare their members"
        }
        return errors
    }

    /// Of two clusters of one size, that with a leader comes first: after a recovery, an old survivor has none.
    static func weight(of cluster: [ClusterView]) -> (servers: Int, led: Int) {
        (cluster.count, cluster.count { $0.info.field("leader_id")?.number != nil })
    }

    /// A server that is behind may share members with only some of the others, so a chain of servers is enough.
    static func clusters(of views: [ClusterView]) -> [[ClusterView]] {
        var rest = views
        var clusters: [[ClusterView]] = []
        while !rest.isEmpty {
            var cluster = [rest.removeFirst()]
            while let place = rest.firstIndex(where: { cluster.contains(where: $0.sharesCluster) }) {
                cluster.append(rest.remove(at: place))
            }
            clusters.append(cluster)
        }
        return clusters
    }

    private func sharesCluster(with other: ClusterView) -> Bool {
        guard info.field("cluster_id") == other.info.field("cluster_id") else { return false }
        let leaders = Set([info, other.info].compactMap { $0.field("leader_id")?.number })
        if leaders.count > 1, info.field("term") == other.info.field("term") { return false }
        let common = incarnations.keys.filter { other.incarnations[$0] != nil }
        // Founders know only each other's ids at first.
        if common.isEmpty { return members.contains(other.id) && other.members.contains(id) }
        return common.contains { incarnations[$0] == other.incarnations[$0] }
    }
}
