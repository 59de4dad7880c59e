internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveNet
internal import ConclaveRaft
internal import ConclaveRaftLog
internal import RaftCore
internal import Synchronization

/// A cluster under one name. A restore or a recovery begins the next era, whose log has its own checkers.
struct Era: Sendable {
    let cluster: ClusterID
    let watch: RaftWatch
    /// Whether servers take no snapshots, and send few entries at a time. A joiner then replays each configuration.
    let replaysLog: Bool
}

/// One data directory on its machine, with the options of its next start.
final class Installation: Sendable {
    struct Options {
        /// Raft's port. The next one is for clients or actors. With host names, each such pair has its own name.
        var port: UInt16
        /// With host names, the end of the machine's IP address.
        var machine: UInt16
        /// The ports of `--peers`. Empty means `--join`.
        var peers: [NodeID: UInt16] = [:]
        var isNewCluster = false
    }

    struct RestoredData {
        let disk: MemoryDisk
        let timeMicroseconds: UInt64
    }

    static let ids = (1...9).map { NodeID($0) }

    /// Names the server in the simulation, and is its incarnation. Servers 2, 12 and 22 all have the id 2.
    let number: NodeID
    let era: Era
    let restored: RestoredData?
    private let portTable: PortTable
    private let current: Mutex<Options>
    private let reportedRemoval = Mutex(false)

    init(_ number: NodeID, in era: Era, _ options: Options, _ portTable: PortTable, restored: RestoredData? = nil) {
        self.number = number
        self.era = era
        self.portTable = portTable
        self.restored = restored
        current = Mutex(options)
    }

    static func number(of id: NodeID, predecessors: Int) -> NodeID { NodeID(id.rawValue + 10 * UInt64(predecessors)) }
    private static func host(_ port: UInt16) -> String { "db-\(port & ~1).test" }

    var id: NodeID { NodeID(number.rawValue % 10) }
    var name: String { "server-\(number.rawValue)" }
    var identity: LogIdentity { LogIdentity(cluster: era.cluster, node: id, incarnation: number.rawValue) }
    /// Whether the server's standing has ever been `removed`.
    var hasReportedRemoval: Bool { reportedRemoval.withLock { $0 } }

    /// The port and the machine may change only while the server is down.
    var options: Options {
        get { current.withLock { $0 } }
        set { current.withLock { $0 = newValue } }
    }

    var record: MemberRecord {
        MemberRecord(id, peerAddress: address(options.port), clientAddress: address(options.port + 1))
    }

    func configure(_ configuration: inout RaftServerConfiguration) {
        let options = options
        let founders = options.peers.map { MemberRecord($0, peerAddress: address($0 == id ? options.port : $1)) }
        configuration.id = id
        configuration.cluster = era.cluster
        configuration.own = record
        configuration.founders = Configuration(voters: founders.map(\.id), records: founders)
        configuration.isNewCluster = options.isNewCluster
        configuration.onStanding = { [self] in if $0 == .removed { reportedRemoval.withLock { $0 = true } } }
        guard era.replaysLog else { return }
        configuration.options.snapshotPolicy = SnapshotPolicy()
        configuration.options.limits.entriesPerMessage = 4
        configuration.options.limits.inflightMessages = 2
    }

    // MARK: Ports

    /// The address at which other servers are told to look for this port.
    func address(_ port: UInt16) -> String {
        portTable.names == nil ? HostAddress.loopback(port: port).description : "\(Self.host(port)):\(port)"
    }

    var host: String { Self.host(options.port) }

    /// Where this server listens for Raft.
    var socket: SocketAddress {
        let options = options
        guard portTable.names != nil else { return .loopback(port: options.port) }
        let ip = "10.0.\(options.machine >> 8).\(options.machine & 0xff)"
        do { return try SocketAddress(host: ip, port: options.port, loopbackOnly: false) } catch {
            preconditionFailure("\(error)")
        }
    }

    func transport(_ handshake: Handshake, over network: SimulatedNetwork, on machine: SimulatedMachine)
        -> any Transport
    {
        let transport = AddressedTransport(of: number, handshake, at: socket, over: network, portTable, on: machine)
        portTable.add(transport)
        return transport
    }

    func actorTransport(over network: SimulatedNetwork, on machine: SimulatedMachine, wrapSink: @escaping SinkWrapper)
        -> any Transport
    {
        let handshake = Handshake(cluster: ~era.cluster.number, node: id, incarnation: number.rawValue)
        let transport = AddressedTransport(
            of: number,
            handshake,
            at: socket.with(port: options.port + 1),
            over: network,
            portTable,
            on: machine,
            wrapSink: wrapSink
        )
        portTable.add(transport)
        return transport
    }

    func closePorts() { for port in options.port...options.port + 1 { portTable.close(socket.with(port: port)) } }
}
