import Conclave
import ConclaveKeyValue
import ConclaveNet
import ConclaveProgram
import ConclaveRaft
import ConclaveRaftLog
import RaftCore

/// Assembles one server in `system`: a `RaftNode` with the store, the port for clients, and the page.
func startNode(
    _ options: NodeOptions,
    in system: ActorSystem,
    probe: (any ServerProbe)?,
    onFailure: @escaping @Sendable (ExitReason) -> Void
) throws -> KeyValueService {
    let limits = try clientLimits(options)
    let clientSocket = try orFail { () throws(SocketError) in
        try Socket.listen(on: options.access.host.with(port: options.clientPort))
    }
    let clientPort = clientSocket.localAddress?.port ?? options.clientPort
    // A directory that cannot be used is reported before a peer port that is taken.
    var raft = options.raftOptions(cluster: try options.findClusterID())
    let hasJoinFile = try JoinFile(in: options.dataDirectory) != nil
    if hasJoinFile {
        raft.members = []
        raft.isNewCluster = false
    }
    let peerPort = try RaftPort(on: HostAddress(options.access.host.with(port: options.peerPort)))
    let reporter = try NodeReporter.start(in: system, id: options.id, directory: options.dataDirectory) {
        $0.print(json: options.json, host: options.access.host)
    }
    raft.internals.clientAddress = options.access.advertisedHost.with(port: clientPort)
    raft.internals.observer = ReportingObserver(
        id: options.id,
        json: options.json,
        reporter: reporter,
        onFailure: onFailure
    )
    raft.internals.probe = probe
    let store = SharedStoreState(clock: try ClockShiftFile.clock(reading: options.clockShiftFile))
    let node = try RaftNode(
        raft,
        machine: KeyValueMachine(sharedState: store),
        storage: .directory(options.dataDirectory),
        transport: .tcp(
            peerPort,
            addresses: options.addresses(peerPort: peerPort.number).filter { !hasJoinFile || $0.key == options.id },
            secret: options.access.clusterSecret,
            oldSecret: options.access.oldClusterSecretFile?.secret
        ),
        in: system
    )
    let server = node.server
    let identity = node.identity
    let information = ServerInformation(
        of: server,
        store: store,
        clientPort: Int(clientPort),
        conclaveVersion: conclaveVersion,
        clusterID: "\(identity.cluster)",
        incarnation: identity.incarnation
    )
    let service = KeyValueService(
        server,
        information: information,
        limits: limits,
        password: options.access.password,
        onEvent: { reporter.send(.client($0)) }
    )
    let events = try orFail { () throws(SocketError) in try system.socketEvents() }
    try service.listen(on: clientSocket, events: events, in: system, shardCount: options.threads)
    try NodePage(server: server, service: service, store: store, reporter: reporter).start(options, in: system)
    reporter.send(.tell(.ready(id: options.id, clientPort: clientPort, peerPort: peerPort.number)))
    return service
}

/// The limits that were asked for, with fewer clients if the process may not open enough files.
private func clientLimits(_ options: NodeOptions) throws -> ClientLimits {
    let wanted = options.resources.clients
    var limits = wanted
    limits.maximumClients = try OpenFiles.makeSpace(forClients: wanted.maximumClients)
    if limits != wanted {
        StandardStreams.log(
            "server \(options.id.rawValue) serves at most \(limits.maximumClients) clients, not "
                + "\(wanted.maximumClients): this process may not open more files. Raise the limit with "
                + "`ulimit -Hn`"
        )
    }
    limits.commandTime = .milliseconds(options.resources.requestTimeoutMilliseconds)
    return limits
}

private struct ReportingObserver: NodeObserver {
    let id: NodeID
    let json: Bool
    let reporter: ActorRef<NodeReporter.Message>
    let onFailure: @Sendable (ExitReason) -> Void

    func opened(_ recovered: Recovered) {
        for note in recovered.notes { StandardStreams.log("server \(id.rawValue): \(note)") }
        if let lost = recovered.missing { reporter.send(.tell(.quarantined(id: id, entries: lost))) }
    }

    func record(_ event: RaftEvent) {
        reporter.send(.changed(event))
        if json, case .error(let text) = event { reporter.send(.problem(NodeProblem(.error, text))) }
    }

    func record(_ event: NetworkEvent) { reporter.send(.network(event)) }
    func record(_ standing: MemberStanding) { reporter.send(.standing(standing)) }
    func failed(_ reason: ExitReason) { onFailure(reason) }
}

/// Converts a socket error, which has an external cause, to a `CommandFailure`.
private func orFail<Value>(_ body: () throws(SocketError) -> Value) throws -> Value {
    do { return try body() } catch { throw CommandFailure(code: .unavailable, message: "\(error)") }
}
