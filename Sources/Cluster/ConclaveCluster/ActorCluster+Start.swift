public import Conclave
import ConclaveNet
import ConclaveRaft
import ConclaveRaftLog
import Dispatch
import RaftCore

extension ActorCluster {
    /// Starts a server from its storage, or initializes empty storage.
    ///
    /// Does not wait for the other servers. Calls that need a majority wait for it until their timeout.
    ///
    /// - Throws: `ClusterError` for invalid options; `RaftPortTaken`; `RaftNodeError` if the storage or the addresses
    ///   cannot be used, a secret is missing, or encryption lacks OpenSSL or a secret of 16 bytes.
    public convenience init(_ options: ActorClusterOptions, in system: ActorSystem) async throws {
        let machine = ClusterMachine(options)
        // Looking up the own name and reading the log block the thread.
        let opened: OpenedServer = try await withCheckedThrowingContinuation { continuation in
            DispatchQueue(label: "conclave.cluster").async { [options] in
                continuation.resume(with: Result { try OpenedServer(options, machine, in: system) })
            }
        }
        var options = options
        options.restoreTime = opened.restoreTime
        do {
            try self.init(
                options,
                address: opened.address.description,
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
    }
}

/// A running Raft node, and a second transport, so that messages never queue before Raft's heartbeats.
private struct OpenedServer: Sendable {
    let address: HostAddress
    let node: RaftNode<ClusterMachine>
    let transport: TCPTransport
    let restoreTime: UInt64?

    init(_ options: ActorClusterOptions, _ machine: ClusterMachine, in system: ActorSystem) throws {
        var raft = try options.raftOptions()
        var addresses = try options.peers.mapValues(HostAddress.init(ofServer:))
        guard let own = addresses[options.id] else { preconditionFailure("the options were not checked") }
        let port = try options.port ?? RaftPort(on: own)
        address = own.port == 0 ? own.with(port: port.number) : own
        addresses[options.id] = address

        let takesFreePort = own.isLoopback || own.port == 0
        let actorPort = try RaftPort(
            on: HostAddress(port.address.with(port: options.actorPort ?? (takesFreePort ? 0 : port.number &+ 1)))
        )
        raft.internals.clientAddress = address.with(port: options.publishedActorPort ?? actorPort.number)
        let events = try system.socketEvents(.urgent)
        node = try RaftNode(
            raft,
            machine: machine,
            storage: options.storage,
            transport: .tcp(port, addresses: addresses, secret: options.secret, oldSecret: options.oldSecret),
            in: system
        )
        do { restoreTime = try options.storage.restoreTime() } catch {
            node.server.node.stop()
            throw error
        }

        // The inverted number makes Raft's links and the actors' links refuse each other.
        let identity = node.identity
        var handshake = Handshake(
            cluster: ~identity.cluster.number,
            node: options.id,
            incarnation: identity.incarnation
        )
        handshake.timing.electionNanoseconds = options.remote.patience.nanoseconds / 2  // see `linkPatience`
        var links = TCPTransport.Configuration(handshake: handshake, peers: [:])
        links.acceptsStrangers = true
        // A server of release 0.2.0 states no timing, and expects an answer within 3 s.
        links.patience = options.remote.patience
        links.patienceOfUntimedPeers = .seconds(3)
        links.secret = options.secret
        links.oldSecret = options.oldSecret
        links.encryption = options.encryption
        let failures = TLSFailureLog(options.id, links: "the actors' link", in: system)
        links.onEvent = { failures.note($0) }
        transport = TCPTransport(listeningOn: actorPort.socket, links, events: events)
    }
}
