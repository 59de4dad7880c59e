import Conclave
import ConclaveNet
import ConclaveRaft
import KeyValue
import RaftCore
import RaftLog

/// Runs one server until SIGTERM or SIGINT.
///
/// The contract with launchers and users:
/// - It listens only on `options.access.host`, on `options.clientPort` and `options.peerPort`.
/// - With `options.json`, standard output has one line per `NodeEvent` or `ReportRequest`. Human-readable text goes to
///   standard error.
/// - It returns after SIGTERM or SIGINT, when everything is stopped and on disk. The exit code is then 0. With
///   `--until-stdin-closes`, the end of standard input has the same effect.
/// - It throws `CommandFailure`: `.dataError` for corrupt data or data of another cluster, `.unavailable` for a port in
///   use, `.ioError` for a file that cannot be read or written.
/// - Its files are in `options.dataDirectory`, where the names `pid` and `log` belong to the launcher.
func runNode(_ options: NodeOptions, probe: (any ServerProbe)?) async throws {
    for warning in options.access.warnings { StandardStreams.log("warning: \(warning)") }
    let signals = StopSignals()
    let (ends, end) = AsyncStream.makeStream(of: ExitReason?.self)
    let received = signals.received
    let watching = Task { for await _ in received { end.yield(nil) } }
    defer { withExtendedLifetime(signals) { watching.cancel() } }

    let system = ActorSystem("node-\(options.id.rawValue)", workers: options.threads)
    let service: KeyValueService
    do {
        service = try startNode(options, in: system, probe: probe) { end.yield($0) }
    } catch {
        await system.shutdown()
        throw failure(of: error)
    }
    for await reason in ends {
        if reason == nil { await service.finish(within: .seconds(1)) }
        await system.shutdown()
        guard let reason else { return }
        throw CommandFailure(code: .ioError, message: "server \(options.id.rawValue) stopped: \(reason)")
    }
}

private func startNode(
    _ options: NodeOptions,
    in system: ActorSystem,
    probe: (any ServerProbe)?,
    onFailure: @escaping @Sendable (ExitReason) -> Void
) throws -> KeyValueService {
    let wanted = options.resources.clients
    var clientLimits = wanted
    clientLimits.maximumClients = try OpenFiles.makeRoom(forClients: wanted.maximumClients)
    if clientLimits != wanted {
        StandardStreams.log(
            "server \(options.id.rawValue) serves at most \(clientLimits.maximumClients) clients, not "
                + "\(wanted.maximumClients): this process may not open more files. Raise the limit with "
                + "`ulimit -Hn`"
        )
    }
    let clientSocket = try orFail { () throws(SocketError) in
        try Socket.listen(on: options.access.host.with(port: options.clientPort))
    }
    let disk = try PosixDisk(directory: options.dataDirectory, createIfMissing: true)
    let (log, recovered) = try openLog(options, of: cluster(of: options, disk), on: disk)
    for note in recovered.notes { StandardStreams.log("server \(options.id.rawValue): \(note)") }

    let reporter = try NodeReporter.start(in: system, id: options.id) {
        $0.print(json: options.json, host: options.access.host)
    }
    let cluster = recovered.identity.cluster
    var configuration = options.founding
    configuration.options.timing.leaseDriftPercent = options.leaseDriftPercent
    configuration.options.memoryLimit = options.memoryLimit
    configuration.options.snapshotPolicy.logBytes = options.resources.snapshotBytes
    configuration.options.snapshotPolicy.entries = options.resources.snapshotEntries
    configuration.options.setTimes(heartbeat: options.times.heartbeat, electionTimeout: options.times.electionTimeout)
    let handshake = Handshake(
        cluster: cluster.number,
        node: options.id,
        incarnation: recovered.identity.incarnation,
        timing: configuration.options.leaseTiming
    )
    // There are no peers yet: consensus adds them when it starts.
    var transportOptions = TCPTransport.Configuration(handshake: handshake, peers: [:])
    transportOptions.secret = options.access.clusterSecret
    transportOptions.acceptsStrangers = true
    transportOptions.maximumConnections = OpenFiles.peerConnections
    transportOptions.proxy = options.peerProxy
    transportOptions.patience = configuration.options.linkPatience
    transportOptions.onEvent = { reporter.send(.network($0)) }
    let transport = try orFail { () throws(SocketError) in
        // Urgent, so that peers do not wait for thousands of clients.
        let events = try system.socketEvents(.urgent)
        return try TCPTransport(
            listeningOn: options.access.host.with(port: options.peerPort),
            transportOptions,
            events: events
        )
    }

    let clientPort = clientSocket.localAddress?.port ?? options.clientPort
    let peerPort = transport.localAddress?.port ?? options.peerPort
    configuration.own = options.record(clientPort: clientPort, peerPort: peerPort, recovered.identity)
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
        clusterID: "\(cluster)",
        incarnation: recovered.identity.incarnation
    )
    let service = KeyValueService(
        server,
        information: information,
        limits: clientLimits,
        password: options.access.password,
        events: try orFail { () throws(SocketError) in try system.socketEvents() },
        onEvent: { reporter.send(.client($0)) }
    )
    try service.listen(on: clientSocket, in: system)
    try NodePage(server: server, service: service, store: store, reporter: reporter).start(options, in: system)
    reporter.send(.tell(.ready(id: options.id, clientPort: clientPort, peerPort: peerPort)))
    return service
}

/// Opens the server's log, or creates one.
///
/// - Throws: `CommandFailure` for a server without data that must not take part in elections, `LogError`.
func openLog(
    _ options: NodeOptions,
    of cluster: ClusterID,
    on disk: any Disk
) throws -> (log: WriteAheadLog, recovered: Recovered) {
    var (log, recovered) = try WriteAheadLog.openServer(options.id, of: cluster, on: disk)
    do {
        try options.founding.checkFounding(recovered)
    } catch {
        throw CommandFailure(
            code: .dataError,
            message: """
                server \(options.id.rawValue) has no data in \(options.dataDirectory), and --peers names no other server that \
                could confirm that the cluster is new. If this is its first start, pass --new-cluster. If it is not, put the \
                data back
                """
        )
    }
    guard let term = options.adoptedTerm, term > recovered.hardState.term else { return (log, recovered) }
    // Adopting a term lets the server take part in elections. If it has lost its data, it could vote twice (rule P28).
    guard !recovered.isUnused else {
        throw CommandFailure(
            code: .dataError,
            message: """
                --adopt-term is for a server with data, and server \(options.id.rawValue) has none in \
                \(options.dataDirectory); start it without --adopt-term
                """
        )
    }
    (recovered.hardState.term, recovered.hardState.vote) = (term, nil)
    try log.append(hardState: recovered.hardState)
    try log.sync()
    return (log, recovered)
}

private func failure(of error: any Error) -> any Error {
    switch error {
    case let error as LogError: CommandFailure(code: error.exitCode, message: "\(error)")
    case let error as RestoreError: CommandFailure(code: .dataError, message: "\(error)")
    case let error as DiskError: CommandFailure(code: .ioError, message: "\(error)")
    default: error
    }
}

/// The id of this server's cluster. On its first start, a server that joins asks another server for it.
private func cluster(of options: NodeOptions, _ disk: PosixDisk) throws -> ClusterID {
    if let named = options.clusterID { return named }
    if let known = try WriteAheadLog.identity(on: disk) { return known.cluster }
    guard let server = options.join else { return .unnamed }
    var connection = try RESPClient.open(
        ClientOptions(host: server.host, port: server.port, resp3: true, password: options.access.password)
    )
    guard let text = try connection.ask(["RAFT.INFO"]).field("cluster_id")?.plainText, let id = ClusterID(hex: text)
    else {
        throw CommandFailure(code: .unavailable, message: "\(server) is not a Conclave server")
    }
    return id
}

extension NodeOptions {
    /// The number of servers assumed to share this machine. A server that joins one on its own host assumes three
    /// others.
    private var servers: Int {
        guard let own = peers.first(where: { $0.id == id }) else {
            return join?.host == access.advertisedHost.host ? 4 : 1
        }
        return peers.count { $0.address.host == own.address.host }
    }

    /// Threads beyond a server's share of the processors only add context switches.
    var threads: Int { resources.threads ?? max(1, ActorSystem.processorCount / servers) }

    /// By default, an equal share for each server on this machine.
    var memoryLimit: MemoryLimit {
        let share = { AvailableMemory.current.share(ofServers: servers, isLimitShared: false) }
        return MemoryLimit(totalBytes: resources.memoryBytes ?? share())
    }

    /// What this server tells the others about itself.
    fileprivate func record(clientPort: UInt16, peerPort: UInt16, _ identity: LogIdentity) -> MemberRecord {
        let peerAddress = peers.first { $0.id == id }?.address ?? access.advertisedHost.with(port: peerPort)
        return MemberRecord(
            id,
            peerAddress: "\(peerAddress)",
            clientAddress: "\(access.advertisedHost.with(port: clientPort))",
            incarnation: identity.incarnation
        )
    }

    /// What the server knows about its cluster. The founders are unknown if it joins one.
    fileprivate var founding: RaftServerConfiguration {
        var configuration = RaftServerConfiguration(
            id: id,
            founders: Configuration(
                voters: peers.map(\.id),
                records: peers.map { MemberRecord($0.id, peerAddress: "\($0.address)") }
            ),
            seed: UInt64.random(in: .min ... .max),
            process: UInt64.random(in: .min ... .max)
        )
        configuration.isNewCluster = isNewCluster
        return configuration
    }
}

/// Converts a socket error, which has an external cause, to a `CommandFailure`.
private func orFail<Value>(_ body: () throws(SocketError) -> Value) throws -> Value {
    do { return try body() } catch { throw CommandFailure(code: .unavailable, message: "\(error)") }
}

extension LogError {
    fileprivate var exitCode: ExitCode {
        switch self {
        case .wrongCluster, .wrongNode, .unknownVersion, .corrupt, .noServerToRepairFrom, .missing, .lost, .gap,
            .snapshotDamaged:
            .dataError
        case .alreadyInUse: .unavailable
        case .diskFull, .io, .failed: .ioError
        }
    }
}
