import Conclave
import ConclaveClusterState
import ConclaveRaft
import ConclaveRemote
import RaftCore

/// Writes the membership actor's observations to `ActorSystem.onLog`.
struct ClusterLog {
    private static let trafficIntervalNanoseconds: Nanoseconds = 60_000_000_000

    private let local: LocalServer
    private let localStatus: LocalStatus
    private let replica: LocalReplica
    private let links: PeerLinks
    private let startedAt: Nanoseconds
    private var ownership = Ownership()
    private var members: [NodeID] = []
    private var voters: [NodeID] = []
    /// Nil until the first line about it.
    private var hasMajority: Bool?
    private var trafficDueAt: Nanoseconds
    private var reportedMessages: [NodeID: Int] = [:]
    private var reportedNames = 0
    /// The replica's revision at the last review of its sizes.
    private var reviewedRevision = 0
    private var missing = MissingConnections()
    private var joinWarnings = WarningLimit()

    init(_ local: LocalServer, _ localStatus: LocalStatus, _ replica: LocalReplica, _ links: PeerLinks) {
        self.local = local
        self.localStatus = localStatus
        self.replica = replica
        self.links = links
        startedAt = local.now
        trafficDueAt = startedAt + Self.trafficIntervalNanoseconds
    }

    /// The nanoseconds until `tick` has something to report on a server that runs alone.
    var idleTime: Nanoseconds {
        let content = replica.view.content
        guard content.revision == reviewedRevision else { return 0 }
        let hasLine = reportedNames != content.nameCount || replica.view.sizes.hasDue
        return hasLine ? local.idleTime(until: trafficDueAt) : .max
    }

    mutating func tick(_ raft: RaftStatus, at now: Nanoseconds) {
        let current = raft.configuration.members
        if exchange(&members, with: current) != current {
            local.log(.info, "the members are \(current.map(\.description).joined(separator: ", "))")
            if local.unconfirmedFounders?.isSuperset(of: current) == false {
                let risk = "If this server lost its storage, it could found a second cluster"
                local.log(.warning, "isNewCluster is set, but the cluster has grown. \(risk). Start it without")
            }
        }
        if exchange(&voters, with: raft.voters) != raft.voters {
            local.log(.info, "the voters are \(voters.map(\.description).joined(separator: ", "))")
        }
        if hasMajority != false, now >= startedAt + local.times.lease, !localStatus.hasMajority {
            hasMajority = false
            local.log(.warning, "no majority answers. References and groups still work; names and singletons do not")
        }
        warnOfMissingConnections(raft, at: now)
        reviewSizes()
        guard now >= trafficDueAt else { return }
        trafficDueAt = now + Self.trafficIntervalNanoseconds
        for member in replica.members(localStatus, links) {
            let count = member.messagesSent + member.messagesReceived
            guard reportedMessages.updateValue(count, forKey: member.id) ?? 0 != count else { continue }
            local.log(.info, "traffic with \(member.id): \(member.traffic)", ["peer": "\(member.id)"])
        }
        let names = replica.view.content.nameCount
        if exchange(&reportedNames, with: names) != names {
            local.log(.info, "registered names in the cluster: \(names)", ["count": "\(names)"])
        }
    }

    /// Stays silent while the replica may be replaying old entries.
    private mutating func reviewSizes() {
        let revision = replica.view.sizes.revision
        guard revision != reviewedRevision || replica.view.sizes.hasDue, localStatus.hasMajority else { return }
        reviewedRevision = revision
        replica.reviewSizes()
    }

    private mutating func warnOfMissingConnections(_ raft: RaftStatus, at now: Nanoseconds) {
        let active = localStatus.hasMajority ? ownership.memberships.filter { $0.phase == .active } : []
        let unreached = active.filter { $0.server != local.id && !localStatus.reaches($0.server, process: $0.process) }
        for server in missing.overdue(among: unreached.map(\.server), at: now) {
            guard let address = raft.configuration.records.first(where: { $0.id == server })?.clientAddress else {
                continue
            }
            let text =
                "\(server) is active, but its actors are not connected at \(address). Open the actors' ports in both "
                + "directions. If they are mapped to other numbers, set publishedActorPort"
            local.log(.warning, text, ["peer": "\(server)"])
        }
    }

    /// Logs what has changed. Stays silent while the replica may be replaying old entries.
    mutating func follow(_ new: Ownership, at now: Nanoseconds) {
        guard localStatus.hasMajority else { return }
        if exchange(&hasMajority, with: true) != true { local.log(.info, "a majority answers") }
        guard new != ownership else { return }
        let old = exchange(&ownership, with: new)
        for membership in old.memberships where new.membership(epoch: membership.epoch) == nil {
            let text = "\(membership.server) has left or was evicted. Its names are free, and its singletons move"
            local.log(.info, text, ["peer": "\(membership.server)"])
        }
        for membership in new.memberships where old.membership(epoch: membership.epoch)?.phase != membership.phase {
            // `Handover` has logged the notice.
            if membership.phase == .retiring, localStatus.isClosing(membership.server) { continue }
            let (level, text): (LogLine.Level, String) =
                switch membership.phase {
                case .active: (.info, "has joined")
                case .retiring: (.info, "is stopping")
                case .suspended: (.warning, "is suspended, because it was silent or has restarted")
                }
            local.log(level, "\(membership.server) \(text)", ["peer": "\(membership.server)"])
        }
        guard old.singletons != new.singletons else { return }
        for (name, placement) in new.singletons.sorted(by: { $0.key < $1.key }) {
            guard old.singletons[name]?.token != placement.token, let owner = new.membership(epoch: placement.owner)
            else {
                continue
            }
            let fields = ["name": name.text, "peer": "\(owner.server)", "token": "\(placement.token)"]
            local.log(.info, "the singleton \(name) is on \(owner.server), with token \(placement.token)", fields)
        }
    }

    func leaseEnded() {
        local.log(.warning, "the lease has ended, so this server's singletons and named actors are killed")
    }

    func limitReached(_ command: ClusterCommand) {
        if case .offer(let name, _) = command {
            local.log(.error, "\(name) does not run: a cluster has at most 1,000 singletons", ["name": name.text])
        } else {
            local.log(.error, "this server cannot join: a cluster has at most nine servers. Remove one")
        }
    }

    /// Stays silent for a lease, because the members may not have reported their versions yet.
    mutating func joinNotAdmitted(_ gap: VersionGap, at now: Nanoseconds) {
        guard joinWarnings.allows(at: now, every: local.times.refusalRetry, grace: local.times.lease) else { return }
        local.log(.warning, "this server has no vote, and cannot become active yet: \(gap)")
    }

    func record(_ event: RemoteEvent) {
        switch event {
        case .associated(let server, _): local.log(.info, "actors reach \(server)", ["peer": "\(server)"])
        case .lost(let server, let reason):
            let isExpected =
                reason == .stopped || replica.view.content.ownership.membership(of: server)?.phase != .active
            let traffic =
                replica.members(localStatus, links).first { $0.id == server }.map { ". Traffic: \($0.traffic)" } ?? ""
            let text = "actors no longer reach \(server): \(reason)\(traffic)"
            local.log(isExpected ? .info : .warning, text, ["peer": "\(server)"])
        }
    }
}
