public import ConclaveNet
import ConclaveRaftLog
import ConclaveSystem
public import RaftCore

/// What a `ProcessCluster` of the product `ConclaveHarness` tells one of its servers.
///
/// ```swift
/// let node = try RaftNode(
///     server.raftOptions(cluster: "locks"),
///     machine: Locks(),
///     storage: .directory(server.directory),
///     transport: server.transport(),
///     in: system
/// )
/// ```
///
/// A server reads it with ``current()``, and starts its node with ``raftOptions(cluster:)`` and ``transport(secret:)``.
/// A server of an actor cluster passes it to `ActorClusterOptions`. All addresses are on 127.0.0.1.
public struct HarnessEnvironment: Hashable, Sendable {
    /// The server's id, from 1.
    public let id: NodeID
    /// The server's own directory. It is empty at the first start, and keeps its files across restarts.
    public let directory: String
    /// False after a restart.
    public let isFirstStart: Bool
    /// Where the server listens for the test's requests.
    public let clientPort: UInt16
    /// Where each server listens for the others, including this one. Connect only through ``routes``.
    public let peers: [NodeID: HostAddress]
    /// Through which address this server reaches each of the others.
    public let routes: [NodeID: HostAddress]
    /// Where the server listens for the others, if it needs a second port for them.
    public let actorPort: UInt16
    /// Through which address this server reaches the second port of each of the others.
    public let actorRoutes: [NodeID: HostAddress]

    package init(
        id: NodeID,
        directory: String,
        isFirstStart: Bool,
        clientPort: UInt16,
        peers: [NodeID: HostAddress],
        routes: [NodeID: HostAddress],
        actorPort: UInt16,
        actorRoutes: [NodeID: HostAddress]
    ) {
        self.id = id
        self.directory = directory
        self.isFirstStart = isFirstStart
        self.clientPort = clientPort
        self.peers = peers
        self.routes = routes
        self.actorPort = actorPort
        self.actorRoutes = actorRoutes
    }

    /// Reads this process's environment variables. Returns nil if no harness has started the process.
    ///
    /// - Throws: an error that names a variable that is missing or invalid.
    public static func current() throws -> HarnessEnvironment? { try read(CurrentProcess.environmentVariable) }

    /// The options of a founder, with its routes. The node also reports its role to the harness, on standard error.
    ///
    /// The node keeps a short log, so that it takes and sends snapshots within a short test.
    public func raftOptions(cluster: String) -> RaftNodeOptions {
        var options = RaftNodeOptions(cluster: cluster, id: id, members: Set(peers.keys))
        options.isNewCluster = isFirstStart
        options.routes = routes
        options.adaptToHarness()
        return options
    }

    /// Opens the server's port for the others.
    ///
    /// - Throws: `RaftPortTaken`.
    public func transport(secret: Secret? = nil) throws -> RaftTransport {
        .tcp(try RaftPort(peerPort), addresses: peers, secret: secret)
    }

    /// Adds a line to the harness's timeline at once. Lines of `print` wait in a buffer, and a kill loses them.
    ///
    /// ```swift
    /// system.onLog { server.log($0.text) }
    /// ```
    public func log(_ text: String) { HarnessReporter.write(text) }

    /// Where the server listens for the others: the port of its own entry in ``peers``.
    public var peerPort: UInt16 { peers[id]?.port ?? 0 }
}

extension RaftNodeOptions {
    package mutating func adaptToHarness() {
        internals.reportsToHarness = true
        // This limit grows with the state, so a test with much data does not spend its time on snapshots.
        snapshotPolicy.leastEntries = 25
        logTailEntries = 5
    }
}

// MARK: - Variables

extension HarnessEnvironment {
    private static let prefix = "CONCLAVE_HARNESS_"

    package var variables: [String: String] {
        let values = [
            "ID": "\(id.rawValue)", "DIRECTORY": directory, "FIRST_START": isFirstStart ? "1" : "0",
            "CLIENT_PORT": "\(clientPort)", "PEER_PORT": "\(peerPort)", "PEERS": Self.text(of: peers),
            "ROUTES": Self.text(of: routes), "ACTOR_PORT": "\(actorPort)", "ACTOR_ROUTES": Self.text(of: actorRoutes),
        ]
        return Dictionary(uniqueKeysWithValues: values.map { (Self.prefix + $0, $1) })
    }

    package static func read(_ variable: (String) -> String?) throws -> HarnessEnvironment? {
        guard variable(prefix + "ID") != nil else { return nil }
        func value<Value>(_ name: String, _ parse: (String) -> Value?) throws -> Value {
            if let value = variable(prefix + name).flatMap(parse) { return value }
            throw Unusable(
                "the variable \(prefix)\(name) is missing or invalid. Let a ProcessCluster start this program"
            )
        }
        let id = NodeID(try value("ID") { UInt64($0) })
        return HarnessEnvironment(
            id: id,
            directory: try value("DIRECTORY") { $0.isEmpty ? nil : $0 },
            isFirstStart: try value("FIRST_START") { ["0": false, "1": true][$0] },
            clientPort: try value("CLIENT_PORT") { UInt16($0) },
            peers: try value("PEERS") { addresses(in: $0).flatMap { $0[id] == nil ? nil : $0 } },
            routes: try value("ROUTES", addresses),
            actorPort: try value("ACTOR_PORT") { UInt16($0) },
            actorRoutes: try value("ACTOR_ROUTES", addresses)
        )
    }

    /// For example `1=127.0.0.1:7101,2=127.0.0.1:7102`.
    private static func text(of addresses: [NodeID: HostAddress]) -> String {
        addresses.sorted { $0.key < $1.key }.map { "\($0.rawValue)=\($1)" }.joined(separator: ",")
    }

    private static func addresses(in text: String) -> [NodeID: HostAddress]? {
        var addresses: [NodeID: HostAddress] = [:]
        for sides in text.split(separator: ",").map({ $0.split(separator: "=") }) {
            guard sides.count == 2, let id = UInt64(sides[0]), let address = try? HostAddress(String(sides[1])) else {
                return nil
            }
            addresses[NodeID(id)] = address
        }
        return addresses
    }
}

/// Writes a node's role and standing for its harness, in the format of `conclave node --json`.
struct HarnessReporter: Sendable {
    let id: NodeID

    /// The harness reads all the time, so this blocks only briefly. A write fails only if the harness has ended.
    static func write(_ line: String) { try? FileDescriptor.standardError.writeAll(Array("\(line)\n".utf8)) }

    func record(_ event: RaftEvent) {
        switch event {
        case .roleChanged(.leader, let term): report("leader", term)
        case .roleChanged(.follower, let term): report("follower", term)
        case .roleChanged(_, let term): report("candidate", term)
        // A follower's term can rise without a change of its role.
        case .leaderChanged(let leader?, let term) where leader != id: report("follower", term)
        default: break
        }
    }

    func record(_ standing: MemberStanding) {
        Self.write(#"{"event":"standing","id":\#(id.rawValue),"standing":"\#(standing.rawValue)"}"#)
    }

    private func report(_ role: String, _ term: Term) {
        Self.write(#"{"event":"role","id":\#(id.rawValue),"role":"\#(role)","term":\#(term.rawValue)}"#)
    }
}
