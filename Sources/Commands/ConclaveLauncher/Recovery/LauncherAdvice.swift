import ConclaveNet
import ConclaveRaftLog
import ConclaveStoreNode
import RaftCore

/// What the operator of a launcher must do about servers that have lost their data.
struct LauncherAdvice {
    private let plan: ClusterPlan
    private let lost: Set<NodeID>
    private let path: String
    private let advice = RepairAdvice()
    /// The directories with data of this cluster.
    private let directories: [ServerDirectory]
    /// They differ from the plan after a recovery, or if the operator has changed them.
    private let members: Configuration

    /// Reads the data of all servers. `path` is the cluster's directory.
    init(_ plan: ClusterPlan, lost: Set<NodeID>, path: String) {
        self.plan = plan
        self.lost = lost
        self.path = path
        directories = plan.servers.map { ServerDirectory($0.directory) }.filter {
            $0.remains.identity?.cluster == plan.clusterID
        }
        members = ServerDirectory.members(in: directories) ?? Configuration(voters: plan.servers.map(\.id))
    }

    var hasMajority: Bool { members.isQuorum(Set(members.members).subtracting(lost)) }

    /// - Parameter isDamaged: whether the server cannot start from its files. Otherwise it runs without data.
    func replacement(of server: ServerPlan, isDamaged: Bool) -> String {
        let others = plan.servers.filter { !lost.contains($0.id) }
        let isLearner = members.staysLearner(server.id)
        let text = advice.replacement(
            of: server.id,
            emptying: isDamaged ? server.directory : nil,
            at: "\(plan.peerAddress(of: server))",
            through: others.map { "\(plan.access.localAddress(port: $0.clientPort))" },
            isMember: members.members.contains(server.id),
            isLearner: isLearner
        )
        let start =
            isDamaged
            ? "\nThe launcher starts the server as soon as its directory is empty."
            : "\nThe launcher runs the server, so leave its directory as it is."
        // The launcher would add a voter.
        guard canReplace, !isLearner else { return text + start + advice.caveat }
        return text + start + " To let the launcher do all this, stop it, and run:"
            + RepairAdvice.lines(["\(launcher(replacing: [server]))"]) + advice.caveat
    }

    var lostMajority: String {
        let opening =
            "too many servers have lost data for a majority. Stop the launcher. If files were only moved, put them "
            + "back in place of any new ones.\n"
        let survivor = directories.filter(\.remains.isRecoverable).max { $0.remains.last < $1.remains.last }
        guard let survivor else {
            return opening + "Otherwise " + RepairAdvice.restore(with: advice.command, beside: path) + advice.caveat
        }
        // Each commit is on a quorum. Unless the damaged servers form one, the newest log has all commits.
        // A server in quarantine runs, but is damaged too.
        let intact = directories.filter(\.remains.isIntact).compactMap(\.id)
        let damaged = lost.union(Set(members.members).subtracting(intact))
        let losses = members.isQuorum(damaged) ? survivor.remains.losses : "keeps all acknowledged writes"
        let others = plan.servers.filter { $0.id != survivor.id }
        let emptying = canReplace ? [] : others.map { ServerDirectory.commandToEmpty($0.directory) }
        return opening + "Otherwise run these commands. The first \(losses):"
            + RepairAdvice.lines(
                [advice.recovery(of: survivor.givenPath)] + emptying + ["\(launcher(replacing: others))"]
            ) + advice.caveat
    }

    private var canReplace: Bool { plan.servers.count >= ServerReplacement.smallestCluster }

    private func launcher(replacing servers: [ServerPlan]) -> ShellCommand {
        let ids = servers.map { "\($0.id.rawValue)" }.joined(separator: ",")
        return advice.command.without("-d", "--restore").with("--data", path).with("--replace", canReplace ? ids : nil)
    }
}
