package import Conclave
package import ConclaveNet
package import ConclaveRaft
package import ConclaveRaftLog
package import RaftCore
import SocketTestSupport
import Synchronization

/// Nodes on real threads and in real time, each with its own actor system and `MemoryDisk`. Any server can be started,
/// stopped, wiped and restarted.
package final class TestCluster<Machine: StateMachine>: Sendable {
    package enum Links: Sendable {
        /// Through `network`, which a test can cut and filter. The servers write no records into their log, and do not
        /// notice that another one was wiped.
        case memory
        /// Over TCP on 127.0.0.1, as in production.
        case tcp
    }

    /// What a server runs from one start to its stop.
    package struct Program {
        package typealias Serve = (RaftNode<Machine>, _ clients: Socket, ActorSystem) throws -> any Sendable

        let machine: Machine
        let serve: Serve?

        /// - Parameter serve: starts a service for the clients of a server on TCP, and returns it.
        package init(_ machine: Machine, serve: Serve? = nil) {
            self.machine = machine
            self.serve = serve
        }
    }

    private struct Running: Sendable {
        let system: ActorSystem
        let node: RaftNode<Machine>
        let service: (any Sendable)?
    }

    /// They stay open while a server is stopped, so that no other test takes them.
    private struct Ports: Sendable {
        let peers: RaftPort
        let clients: RaftPort
    }

    /// The founders.
    package let ids: [NodeID]
    package let network = RaftNetwork()
    package let board = EventBoard()
    /// Random, because servers of another test may still try to reach a port that this cluster has now.
    private let cluster = ClusterID.random()
    private let links: Links
    private let clocks: [NodeID: any TimeSource]
    private let program: @Sendable () -> Program
    private let configure: @Sendable (inout RaftServerConfiguration) -> Void
    private let diskTable = Mutex<[NodeID: MemoryDisk]>([:])
    private let portTable = Mutex<[NodeID: Ports]>([:])
    private let servers = Mutex<[NodeID: Running]>([:])

    /// - Parameters:
    ///   - count: the number of founders. Their ids begin at 1.
    ///   - started: how many servers start now; by default, the founders. Further servers wait to be added.
    ///   - clocks: for the servers that do not use the machine's clock.
    ///   - configure: changes a server's settings at each start.
    package init(
        founders count: Int,
        starting started: Int? = nil,
        links: Links,
        clocks: [NodeID: any TimeSource] = [:],
        program: @escaping @Sendable () -> Program,
        configure: @escaping @Sendable (inout RaftServerConfiguration) -> Void
    ) throws {
        ids = (1...count).map { NodeID(UInt64($0)) }
        self.links = links
        self.clocks = clocks
        self.program = program
        self.configure = configure
        for place in 0..<(started ?? count) { try start(NodeID(UInt64(place + 1))) }
    }

    // MARK: Starting and stopping

    /// - Parameter joins: whether a founder starts as a server that waits to be added.
    /// - Throws: the cause of a `RaftNodeError`.
    package func start(_ id: NodeID, joins: Bool = false) throws {
        var options = RaftNodeOptions(joining: "test", id: id)
        if ids.contains(id), !joins { options.members = Set(ids) }
        // No other server can confirm it to a single one.
        options.isNewCluster = ids.count == 1
        options.internals.clusterID = cluster
        options.internals.observer = BoardObserver(id: id, board: board)
        var transport = RaftTransport.inMemory(network)
        if links == .tcp {
            let peers = Dictionary(uniqueKeysWithValues: options.members.map { ($0, ports(of: $0).peers.number) })
            transport = .tcp(ports(of: id).peers, peers: peers)
            options.internals.clientAddress = HostAddress(ports(of: id).clients.address)
        }
        let system =
            if let clock = clocks[id] {
                ActorSystem("\(id)", scheduler: DispatchScheduler(workerCount: 2), time: clock)
            } else {
                ActorSystem.pauseless("\(id)")
            }
        let program = program()
        let storage = RaftStorage.memory(disk(of: id))
        let node: RaftNode<Machine>
        do {
            node = try RaftNode(options, machine: program.machine, storage: storage, transport: transport, in: system) {
                if links == .memory {
                    $0.own = nil
                    $0.newIncarnation = 3
                }
                configure(&$0)
            }
        } catch {
            throw error.cause
        }
        let service = try program.serve?(node, ports(of: id).clients.socket, system)
        servers.withLock { $0[id] = Running(system: system, node: node, service: service) }
    }

    package func stop(_ id: NodeID) async {
        guard let server = servers.withLock({ $0.removeValue(forKey: id) }) else { return }
        await server.system.shutdown()
        board.change { facts in
            facts.leaders[id] = nil
            facts.roles[id] = nil
            facts.standings[id] = nil
            facts.refused.remove(id)
        }
    }

    package func shutdown() async { for id in running { await stop(id) } }

    // MARK: Servers

    package var running: [NodeID] { servers.withLock { $0.keys.sorted() } }

    package func node(_ id: NodeID) -> RaftNode<Machine> {
        guard let server = servers.withLock({ $0[id] }) else { preconditionFailure("\(id) is not running") }
        return server.node
    }

    package func server(_ id: NodeID) -> RaftServer<Machine> { node(id).server }

    package func status(_ id: NodeID) -> RaftStatus { server(id).status.current }

    /// What `Program.serve` returned; nil while the server is stopped.
    package func service<Service>(_ id: NodeID, as type: Service.Type) -> Service? {
        servers.withLock { $0[id] }?.service as? Service
    }

    /// The address for other servers.
    package func peerAddress(_ id: NodeID) -> String { "\(ports(of: id).peers.address)" }

    /// The address for clients.
    package func clientAddress(_ id: NodeID) -> String { "\(ports(of: id).clients.address)" }

    /// Gives a stopped server other ports.
    package func move(_ id: NodeID) throws {
        let ports = Ports(peers: try RaftPort(), clients: try RaftPort())
        portTable.withLock { $0[id] = ports }
    }

    private func ports(of id: NodeID) -> Ports {
        portTable.withLock { table in
            if let known = table[id] { return known }
            do {
                let ports = Ports(peers: try RaftPort(), clients: try RaftPort())
                table[id] = ports
                return ports
            } catch {
                preconditionFailure("\(id) has no ports: \(error)")
            }
        }
    }

    // MARK: Disks

    /// The disks of all servers that were started.
    package var disks: [NodeID: MemoryDisk] { diskTable.withLock { $0 } }

    private func disk(of id: NodeID) -> MemoryDisk {
        if let disk = disks[id] { return disk }
        wipe(id)
        return disk(of: id)
    }

    /// Gives a stopped server another disk.
    package func restore(_ id: NodeID, _ disk: MemoryDisk) { diskTable.withLock { $0[id] = disk } }

    /// Gives a stopped server an empty disk.
    package func wipe(_ id: NodeID) { restore(id, MemoryDisk(location: "disk of \(id)")) }

    /// Opens the log of a server on a disk that no running server uses.
    package func openLog(of id: NodeID, on disk: MemoryDisk) throws -> (log: WriteAheadLog, recovered: Recovered) {
        try WriteAheadLog.open(
            disk: disk,
            identity: LogIdentity(cluster: cluster, node: id, incarnation: 0),
            ifMissing: .refuse,
            ifDamaged: .quarantine,
            options: RaftStorage.memory(disk).logOptions
        )
    }

    // MARK: Waiting

    /// Waits until all of `ids` follow the same leader.
    package func leader(among ids: [NodeID]? = nil) async -> NodeID {
        let ids = ids ?? self.ids
        return await wait { facts in
            guard let leader = facts.leaders[ids[0]], ids.contains(leader), facts.roles[leader] == .leader else {
                return nil
            }
            return ids.allSatisfy { facts.leaders[$0] == leader } ? leader : nil
        }
    }

    /// Waits until another server leads.
    package func leader(other than: NodeID) async -> NodeID {
        await wait { facts in
            facts.roles.first { $0.value == .leader && $0.key != than && facts.leaders[$0.key] == $0.key }?.key
        }
    }

    /// Waits until all founders on TCP follow the same leader and know each other's data directories.
    package func settledLeader() async -> NodeID {
        while true {
            let leaders = Set(ids.map { status($0).leader })
            let areKnown = ids.allSatisfy { id in
                status(id).configuration.records.count { $0.incarnation != nil } == ids.count
            }
            if leaders.count == 1, let leader = leaders.first ?? nil, areKnown { return leader }
            await Task.yield()
        }
    }

    private func wait(for find: @escaping @Sendable (EventBoard.Facts) -> NodeID?) async -> NodeID {
        while true {
            await board.wait { find($0) != nil }
            if let found = find(board.facts) { return found }
        }
    }
}
