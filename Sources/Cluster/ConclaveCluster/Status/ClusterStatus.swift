import ConclaveClusterState
import ConclaveRemote
import ConclaveText
public import Conclave
public import ConclaveNet
public import ConclaveRaft
public import RaftCore

/// What one server knows about its cluster. Without a majority, that may be out of date.
///
/// ```swift
/// for member in cluster.status.members { print(member.id, member.isConnected) }
/// ```
public struct ClusterStatus: Hashable, Sendable {
    /// A server of the cluster, and this server's traffic with it since the start.
    public struct Member: Hashable, Sendable {
        /// The server's id.
        public let id: NodeID
        /// Whether it counts toward a majority.
        public let isVoter: Bool
        /// Whether it may take names and singletons. False while it joins, catches up, stops, or is taken for failed.
        public let isActive: Bool
        /// Whether this server's actors reach its actors. True for this server itself.
        public let isConnected: Bool
        /// Whether Raft's and the actors' links to it are up, and all traffic with it is encrypted. For this server
        /// itself, whether its encryption is on.
        public let isEncrypted: Bool
        /// Messages and replies sent to it.
        public let messagesSent: Int
        /// Messages and replies received from it.
        public let messagesReceived: Int
        /// Bytes sent to it, without Raft's.
        public let bytesSent: Int
        /// Bytes received from it, without Raft's.
        public let bytesReceived: Int
        /// Bytes that wait to be sent to it.
        public let queuedBytes: Int
    }

    /// A name or a singleton, and its place.
    public struct Name: Hashable, Sendable {
        /// The name.
        public let name: String
        /// The server that owns it. Nil for a singleton that no active server can run.
        public let server: NodeID?
        /// The fencing token of the latest owner.
        public let token: UInt64
    }

    /// The turns or the attempts of one kind that have ended on this server since its start.
    public struct Count: Hashable, Sendable {
        /// The number of turns or attempts, including those that failed.
        public let total: Int
        /// The number that threw, trapped or were refused, including attempts that timed out.
        public let failed: Int
    }

    /// The server that reports.
    public let id: NodeID
    /// Whether a majority has answered this server within the last lease. If not, names and singletons do not work.
    public let hasMajority: Bool
    /// Nil unless this server knows that it is behind the leader.
    public let catchUp: CatchUpProgress?
    /// Raft's leader, if this server knows one.
    public let leader: NodeID?
    /// Why this server's last snapshot failed. Nil once a snapshot has succeeded. Until then, its log grows.
    public let snapshotFailure: String?
    /// The members, sorted by id. Empty on a server that has not been added yet.
    public let members: [Member]
    /// This server's setting. ``Member/isEncrypted`` shows its effect on each link.
    public let encryption: LinkEncryption
    /// The refused connections of the last ten minutes, the latest first: at most 16 to this server, and 16 from it.
    ///
    /// An entry is removed when a connection with its server succeeds in the same direction.
    public let refusals: [Refusal]
    /// The singletons, sorted by name.
    public let singletons: [Name]
    /// The number of registered names in the whole cluster.
    public let nameCount: Int
    /// The registered names, sorted. If there are more than 100, any 100 of them.
    public let names: [Name]
    /// For each kind of durable actor that this server hosts, its turns. A turn that has run again counts once.
    public let turns: [String: Count]
    /// For each kind of job that this server runs, its attempts. One that was cancelled or lost does not count.
    public let jobAttempts: [String: Count]
    /// The size of all state, each kind's largest key, and their limits.
    public let sizes: Sizes
}

extension ClusterStatus: CustomStringConvertible {
    /// One line for the cluster, and one for each member, refusal, singleton, listed name, and kind of actor or job.
    /// The sizes and their warnings follow.
    public var description: String {
        let majority = hasMajority ? "has a majority" : "has NO majority"
        var lines = ["cluster: \(id) \(majority), leader \(leader?.description ?? "unknown"), names: \(nameCount)"]
        if let snapshotFailure { lines.append("  the last snapshot has failed: \(snapshotFailure)") }
        if let catchUp { lines[0] += ", catching up: \(catchUp)" }
        for member in members {
            var facts = [member.isVoter ? "voter" : "learner", member.isActive ? "active" : "not active"]
            if member.id != id, member.isEncrypted { facts.append("encrypted") }
            if member.id != id { facts += [member.isConnected ? "connected" : "not connected", member.traffic] }
            lines.append("  member \(member.id)  \(facts.joined(separator: ", "))")
        }
        for refusal in refusals {
            let peer = "\(refusal.server?.description ?? "a peer") at \(refusal.address.jsonQuoted)"
            lines.append("  refused \(refusal.isByPeer ? "by " : "")\(peer)  \(refusal)")
        }
        for (kind, entry) in singletons.map({ ("singleton", $0) }) + names.map({ ("name", $0) }) {
            let place = entry.server?.description ?? "no server"
            lines.append("  \(kind) \(entry.name.jsonQuoted)  on \(place), token \(entry.token)")
        }
        for (what, counts) in [("turns", turns), ("job attempts", jobAttempts)] {
            for (kind, count) in counts.sorted(by: { $0.key < $1.key }) {
                lines.append("  \(what) \(kind.jsonQuoted)  \(count.total), of which \(count.failed) failed")
            }
        }
        return (lines + sizes.lines).joined(separator: "\n")
    }
}

extension ClusterStatus.Member {
    var traffic: String {
        "sent \(messagesSent) (\(bytesSent) bytes), received \(messagesReceived) (\(bytesReceived) bytes), "
            + "\(queuedBytes) bytes queued"
    }
}

extension SystemSnapshot {
    /// The members, names and traffic of the system's `ActorCluster`; nil if it has none.
    public var cluster: ClusterStatus? { addition as? ClusterStatus }
}

extension LocalReplica {
    func members(_ localStatus: LocalStatus, _ links: PeerLinks) -> [ClusterStatus.Member] {
        let raft = raft.status.current
        let configuration = raft.configuration
        let ownership = view.content.ownership
        let allTraffic = links.remote.traffic
        return configuration.members.map { member in
            let traffic = allTraffic.first { $0.server == member } ?? RemoteTraffic(server: member)
            let isEncrypted = raft.encryptedPeers.contains(member) && links.remote.isEncrypted(member)
            return ClusterStatus.Member(
                id: member,
                isVoter: configuration.isVoter(member),
                isActive: ownership.membership(of: member).map(localStatus.isActive) == true
                    && (member != local.id || localStatus.epoch != nil),
                isConnected: member == local.id || traffic.process != nil,
                isEncrypted: member == local.id ? raft.encryption != .off : isEncrypted,
                messagesSent: traffic.messagesSent,
                messagesReceived: traffic.messagesReceived,
                bytesSent: traffic.bytesSent,
                bytesReceived: traffic.bytesReceived,
                queuedBytes: traffic.queuedBytes
            )
        }
    }
}
