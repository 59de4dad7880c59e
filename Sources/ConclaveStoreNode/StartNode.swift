import Conclave
import ConclaveNet
import ConclaveProgram
import ConclaveRaft
import KeyValue
import RaftCore
import RaftLog

/// Assembles one server in `system`: its log, its links to peers, Raft, the store, and the page.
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
    let (log, recovered) = try openData(options)
    let identity = recovered.identity
    let reporter = try NodeReporter.start(in: system, id: options.id) {
        $0.print(json: options.json, host: options.access.host)
    }
    var configuration = options.raftConfiguration
    let transport = try listenForPeers(options, configuration, identity, in: system) { reporter.send(.network($0)) }

    let clientPort = clientSocket.localAddress?.port ?? options.clientPort
    let peerPort = transport.localAddress?.port ?? options.peerPort
    configuration.own = options.record(clientPort: clientPort, peerPort: peerPort, identity)
    configuration.onEvent = { reporter.send(.changed($0)) }
    if let lost = recovered.missing { reporter.send(.tell(.quarantined(id: options.id, entries: lost))) }
    configuration.onStanding = { reporter.send(.standing($0)) }
    let store = StoreBoard()
    let server = try RaftServer(
        configuration,
        machine: KeyValueMachine(board: store),
        log: log,
        recovered: recovered,
        transport: transport,
        in: system,
        probe: probe,
        onFailure: onFailure
    )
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
        events: try orFail { () throws(SocketError) in try system.socketEvents() },
        onEvent: { reporter.send(.client($0)) }
    )
    try service.listen(on: clientSocket, in: system)
    try NodePage(server: server, service: service, store: store, reporter: reporter).start(options, in: system)
    reporter.send(.tell(.ready(id: options.id, clientPort: clientPort, peerPort: peerPort)))
    return service
}

/// The limits that were asked for, with fewer clients if the process may not open enough files.
private func clientLimits(_ options: NodeOptions) throws -> ClientLimits {
    let wanted = options.resources.clients
    var limits = wanted
    limits.maximumClients = try OpenFiles.makeRoom(forClients: wanted.maximumClients)
    if limits != wanted {
        StandardStreams.log(
            "server \(options.id.rawValue) serves at most \(limits.maximumClients) clients, not "
                + "\(wanted.maximumClients): this process may not open more files. Raise the limit with "
                + "`ulimit -Hn`"
        )
    }
    return limits
}

private func listenForPeers(
    _ options: NodeOptions,
    _ configuration: RaftServerConfiguration,
    _ identity: LogIdentity,
    in system: ActorSystem,
    onEvent: @escaping @Sendable (NetworkEvent) -> Void
) throws -> TCPTransport {
    let handshake = Handshake(
        cluster: identity.cluster.number,
        node: options.id,
        incarnation: identity.incarnation,
        timing: configuration.options.leaseTiming
    )
    // There are no peers yet: consensus adds them when it starts.
    var links = TCPTransport.Configuration(handshake: handshake, peers: [:])
    links.secret = options.access.clusterSecret
    links.oldSecret = options.access.oldClusterSecretFile?.secret
    links.acceptsStrangers = true
    links.maximumConnections = OpenFiles.peerConnections
    links.proxy = options.peerProxy
    links.patience = configuration.options.linkPatience
    links.onEvent = onEvent
    return try orFail { () throws(SocketError) in
        // Urgent, so that peers do not wait for thousands of clients.
        let events = try system.socketEvents(.urgent)
        return try TCPTransport(listeningOn: options.access.host.with(port: options.peerPort), links, events: events)
    }
}

/// Converts a socket error, which has an external cause, to a `CommandFailure`.
private func orFail<Value>(_ body: () throws(SocketError) -> Value) throws -> Value {
    do { return try body() } catch { throw CommandFailure(code: .unavailable, message: "\(error)") }
}
