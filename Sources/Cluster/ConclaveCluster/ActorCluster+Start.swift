public import Conclave
import ConclaveClusterState
import ConclaveNet
import ConclaveRaft
import ConclaveRaftLog
import Dispatch
import RaftCore

extension ActorCluster {
    /// Starts a cluster of one server that keeps its data in `directory`. See ``ActorClusterOptions/init(directory:)``.
    ///
    /// ```swift
    /// let cluster = try await ActorCluster(directory: "bank-data", in: system)
    /// let accounts = try cluster.host(Account.self)
    /// ```
    ///
    /// - Throws: `RaftNodeError` if another process uses the directory, if its data is damaged, or if its cluster has
    ///   other servers.
    public convenience init(directory: String, in system: ActorSystem) async throws {
        try await self.init(ActorClusterOptions(directory: directory), in: system)
    }

    /// Starts a server from its storage, or initializes empty storage.
    ///
    /// Does not wait for the other servers. Calls that need a majority wait for it until their timeout.
    ///
    /// - Throws: `ClusterError` for invalid options; `RaftPortTaken`; `RaftNodeError` if the storage or the addresses
    ///   cannot be used, a secret is missing, or required encryption lacks a working OpenSSL or a secret of 16 bytes.
    public convenience init(_ options: ActorClusterOptions, in system: ActorSystem) async throws {
        var options = options
        options.refusals = RefusalLog(clock: system.clock)
        options.storage.startsSmall = options.runsAlone
        let machine = ClusterMachine(options)
        // Looking up the own name and reading the log block the thread.
        let opened: OpenedServer = try await withCheckedThrowingContinuation { continuation in
            DispatchQueue(label: "conclave.cluster").async { [options] in
                let opened = ActorOrigin.library.marking { Result { try OpenedServer(options, machine, in: system) } }
                continuation.resume(with: opened)
            }
        }
        options.restoreTime = opened.restoreTime
        options.durable.hasThreads = true
        options.fitBudget(to: .current)
        options.leaseClock = { Microseconds(clamping: AgreedClock.systemMonotonic()).nanoseconds }
        do {
            try self.init(
                options,
                address: opened.address,
                server: opened.node.server,
                replicaView: machine.replicaView,
                transport: opened.transport,
                process: .random(in: .min ... .max),
                in: system
            )
        } catch {
            opened.node.server.node.stop()
            throw error
        }
        for server in Set(options.routes.keys).symmetricDifference(options.actorRoutes.keys).sorted() where server != id
        {
            let text =
                "only one of the two ports of \(server) has a route, so this server connects to the other directly"
            local.log(.warning, text + ". Set both `routes` and `actorRoutes`")
        }
        guard options.runsAlone, opened.node.server.beganEmpty else { return }
        // The disk may be lost or not mounted.
        let text = "\(options.storage.location) had no data, so a new cluster begins there"
        local.log(.warning, text + ". If this is not the first start, stop and check the directory")
    }
}

/// A running Raft node, and a second transport, so that messages never queue before Raft's heartbeats.
private struct OpenedServer: Sendable {
    /// Empty if the server runs alone.
    let address: String
    let node: RaftNode<ClusterMachine>
    let transport: any Transport
    let restoreTime: Microseconds?

    init(_ options: ActorClusterOptions, _ machine: ClusterMachine, in system: ActorSystem) throws {
        try options.restoreIfDue()
        if options.runsAlone {
            var raft = try options.raftOptions(on: .current)
            raft.internals.clusterID = options.restoredCluster
            let network = RaftTransport.inMemory(RaftNetwork())
            node = try RaftNode(raft, machine: machine, storage: options.storage, transport: network, in: system)
            address = ""
            transport = NoPeers()
        } else {
            (node, address, transport) = try Self.listen(options, machine, in: system)
        }
        do { restoreTime = try options.storage.restoreTime().map { Microseconds(count: $0) } } catch {
            node.server.node.stop()
            throw error
        }
        options.recordName(wasRestored: restoreTime != nil)
    }

    private static func listen(
        _ options: ActorClusterOptions,
        _ machine: ClusterMachine,
        in system: ActorSystem
    ) throws -> (RaftNode<ClusterMachine>, address: String, any Transport) {
        var raft = try options.raftOptions(on: .current)
        let actorRoutes = try options.checked(options.actorRoutes)
        var addresses = try options.peers.mapValues(HostAddress.init(ofServer:))
        guard let own = addresses[options.id] else { preconditionFailure("the options were not checked") }
        let port = try options.port ?? RaftPort(on: own)
        let address = own.port == 0 ? own.with(port: port.number) : own
        addresses[options.id] = address

        let takesFreePort = own.isLoopback || own.port == 0
        let actorPort = try RaftPort(
            on: HostAddress(port.address.with(port: options.actorPort ?? (takesFreePort ? 0 : port.number &+ 1)))
        )
        raft.internals.clientAddress = address.with(port: options.publishedActorPort ?? actorPort.number)
        let events = try system.socketEvents(.urgent)
        let node = try RaftNode(
            raft,
            machine: machine,
            storage: options.storage,
            transport: .tcp(port, addresses: addresses, secret: options.secret, oldSecret: options.oldSecret),
            in: system
        )

        // The inverted number makes Raft's links and the actors' links refuse each other.
        let identity = node.identity
        var handshake = Handshake(
            cluster: ~identity.cluster.number,
            node: options.id,
            incarnation: identity.incarnation
        )
        handshake.timing.electionNanoseconds = options.remote.peerTimeout.nanoseconds / 2  // see `linkTimeout`
        var links = TCPTransport.Configuration(handshake: handshake, peers: [:])
        links.acceptsStrangers = true
        links.routes = actorRoutes
        links.peerTimeout = options.remote.peerTimeout
        links.secret = options.secret
        links.oldSecret = options.oldSecret
        links.encrypt(options.encryption)
        links.refusals = options.refusals
        let failures = LinkLog(options.id, links: "the actors' link", in: system)
        links.onEvent = { failures.recordOnlyEncryption($0) }
        return (node, address.description, TCPTransport(listeningOn: actorPort.socket, links, events: events))
    }
}

/// The actors' transport of a server that runs alone.
private final class NoPeers: Transport {
    func start<Message>(under context: borrowing Context<Message>, sink: any TransportSink) {}

    func setPeers(_ peers: [NodeID: HostAddress]) {}

    func send(_ frame: [UInt8], to peer: NodeID) {}
}
