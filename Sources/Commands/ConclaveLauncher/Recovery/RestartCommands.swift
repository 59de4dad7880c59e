import ConclaveNet
import ConclaveRaftLog
import ConclaveStoreNode
import ConclaveSystem
import RaftCore

/// The commands that start a recovered store, and add the other servers again. They delete no data.
struct RestartCommands {
    /// The identity of the only member of the new cluster.
    let identity: LogIdentity
    private let command: ShellCommand
    private let launcher: LaunchedCluster?
    private let neighbours: [ServerDirectory]
    /// Whether another user owns the data. A server that this user starts would leave files that the owner cannot open.
    private let isForeign: Bool

    init(
        _ command: ShellCommand,
        _ identity: LogIdentity,
        _ launcher: LaunchedCluster?,
        _ neighbours: [ServerDirectory],
        owner: UInt32?
    ) {
        self.command = command
        self.identity = identity
        self.launcher = launcher
        self.neighbours = neighbours
        isForeign = owner != nil && owner != CurrentProcess.effectiveUser
    }

    /// How to prepare the other servers for a start with their usual options.
    static func emptying(for cluster: ClusterID) -> String {
        "Move the files out of each other server's directory, and create\n"
            + "the empty file \(JoinFile(cluster: cluster).name) there."
    }

    /// - Parameter members: those of the old cluster.
    func text(survivor path: String, _ members: Configuration) -> String {
        let own = server(identity.node, members)
        let others = members.members.filter { $0 != identity.node }.map { server($0, members) }
        let warning = """
            The other servers belong to the old cluster and are refused by the new one. Stop them. Never start them with
            their old data: a majority of them would continue the old cluster. Empty them and add them again.

            """
        let joinFile = launcher == nil ? JoinFile(cluster: identity.cluster) : nil
        let emptying = others.compactMap(\.directory).map { ServerDirectory.commandToEmpty($0, leaving: joinFile) }
        var text = others.isEmpty ? "" : warning
        if others.contains(where: { $0.directory == nil }) { text += Self.emptying(for: identity.cluster) + "\n" }
        for case let line? in emptying { text += "  \(line)\n" }
        text += "Start each server as usual, but without the old --cluster-id. Under systemd, use 'systemctl start'."
        if isForeign {
            return others.isEmpty ? text : text + " Then run:" + RepairAdvice.lines(others.map { add($0, to: own) })
        }
        return text
            + "\nFor a service, leave out the commands below that start a server. Otherwise add the other options that the\n"
            + "server had, such as those for secrets and encryption:\n"
            + RepairAdvice.lines(stepsByHand(own, in: path, others))
    }

    private func add(_ other: AdvisedServer, to own: AdvisedServer) -> String {
        "\(command.subcommand("add", "\(other.id)", other.peerAddress, "--port", own.clientPort))\(own.adminOptions)"
    }

    private func stepsByHand(_ own: AdvisedServer, in path: String, _ others: [AdvisedServer]) -> [String] {
        var steps = [start(own, in: path)]
        for other in others {
            steps.append(add(other, to: own))
            guard launcher == nil else { continue }
            let node = command.subcommand("node", "--id", "\(other.id)", "--join", own.clientAddress)
                .with("--client-port", other.clientPort).with("--peer-port", other.peerPort)
                .with("--cluster-id", "\(identity.cluster)").with("--data", other.directory ?? "/EMPTY-DIR")
            steps.append("\(node)\(other.serverOptions)")
        }
        return steps
    }

    private func start(_ own: AdvisedServer, in path: String) -> String {
        guard let launcher else {
            let node = command.subcommand("node", "--id", "\(own.id)", "--peers", "\(own.id)=\(own.peerAddress)")
            return "\(node.with("--client-port", own.clientPort).with("--data", path))\(own.serverOptions)"
        }
        let base = Int(own.clientPort).map { "\($0 - (own.id - 1))" }
        let cluster = command.subcommand("cluster", "--data", launcher.path, "--nodes", "\(launcher.nodes)")
        return "\(cluster.with("--port", base))\(own.serverOptions)"
    }

    private func server(_ id: NodeID, _ members: Configuration) -> AdvisedServer {
        let number = Int(clamping: id.rawValue)
        let record = members.record(of: id)
        let launched = launcher.map { "\($0.path)/\(ServerScan.directoryName(of: number))" }
        return AdvisedServer(
            id: number,
            directory: launched ?? neighbours.first { $0.id == id }?.path,
            client: record.flatMap { try? HostAddress($0.clientAddress) },
            peer: record.flatMap { try? HostAddress($0.peerAddress) },
            passwordFile: command.value(of: "--password-file")
        )
    }
}

/// The arguments for one server. What is unknown is a placeholder.
private struct AdvisedServer {
    let id: Int
    let directory: String?
    let client: HostAddress?
    let peer: HostAddress?
    let passwordFile: String?

    var clientPort: String { client.map { "\($0.port)" } ?? "CLIENT-PORT" }
    var peerPort: String { peer.map { "\($0.port)" } ?? "PEER-PORT" }
    var clientAddress: String { client?.description ?? "HOST:CLIENT-PORT" }
    var peerAddress: String { peer?.description ?? "HOST:PEER-PORT" }

    /// Empty, or begins with a space.
    var adminOptions: String {
        let password = passwordFile?.shellQuoted ?? (peer?.isLoopback == false ? "FILE" : nil)
        let host = peer.flatMap { $0 == .loopback(port: $0.port) ? nil : " --host \($0.host.shellQuoted)" }
        return (host ?? "") + (password.map { " --password-file \($0)" } ?? "")
    }

    var serverOptions: String { adminOptions + (peer?.isLoopback == false ? " --cluster-secret-file FILE" : "") }
}
