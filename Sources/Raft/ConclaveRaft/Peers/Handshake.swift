package import ConclaveNet
package import RaftCore

/// The introduction that a server sends in a link's greeting.
///
/// 64 bytes, all integers little endian: cluster (its high 8 bytes, then its low 8), node (8), incarnation (8), then
/// tick, heartbeat and shortest election timeout in nanoseconds (8 each), and clock drift in percent (8).
package struct Handshake: Hashable, Sendable {
    private static let sizeBytes = 64

    /// The `ClusterID`. Servers with different ids refuse each other.
    package var cluster: UInt128
    package var node: NodeID
    /// Chosen at random when the data is created, so it changes if a server loses its data (rule P28).
    package var incarnation: UInt64
    package var timing: LeaseTiming

    package init(cluster: UInt128, node: NodeID, incarnation: UInt64, timing: LeaseTiming = .none) {
        self.cluster = cluster
        self.node = node
        self.incarnation = incarnation
        self.timing = timing
    }

    package func greeting(versions: ClosedRange<ProtocolVersion> = ProtocolVersion.spoken) -> Greeting {
        Greeting(introduction, versions: versions, refusals: Refusal.ofServers)
    }
}

// MARK: - Refusing

extension Handshake {
    package typealias Refusal = LinkRefusal

    package enum Expected: Sendable {
        case exactly(NodeID)
        case anyOf(Set<NodeID>)
        case anyBut(NodeID)

        fileprivate func refusal(of node: NodeID) -> Refusal? {
            switch self {
            case .exactly(let expected): node == expected ? nil : .wrongNode
            case .anyOf(let nodes): nodes.contains(node) ? nil : .unknownNode
            case .anyBut(let other): node == other ? .wrongNode : nil
            }
        }
    }

    /// Checks the peer's cluster, id and timing. Nil means accepted.
    package func refusal(of other: Handshake, expecting expected: Expected) -> Refusal? {
        if other.cluster != cluster { return .wrongCluster }
        if let refusal = expected.refusal(of: other.node) { return refusal }
        return timing.agrees(with: other.timing) ? nil : .timing
    }
}

extension LinkRefusal {
    package static let wrongCluster = LinkRefusal(
        3,
        "another cluster: the data directory or the address belongs to a different cluster"
    )
    /// This side connected to one server, and another one answered.
    package static let wrongNode = LinkRefusal(
        4,
        "an unexpected server answers at this address: check the addresses of the servers"
    )
    /// The server is not in the configuration.
    package static let unknownNode = LinkRefusal(5, "the server is not a member of this cluster")
    /// The server has a new incarnation: its data was lost or replaced.
    package static let incarnation = LinkRefusal(
        6,
        "this number belonged to another data directory: if that is lost, remove the server and add it again"
    )
    /// One of the two servers grants leases, and their timing differs.
    package static let timing = LinkRefusal(
        7,
        "reads under a lease need the same drift of clocks and the same heartbeat on all servers, and these differ"
    )
    /// Never sent. It replaces `incarnation` if the server that refuses is the stranger. See `RefusalAdvice`.
    package static let byStranger = LinkRefusal(
        8,
        "the two servers have data of different clusters. A server can only join with an empty data directory"
    )
    /// Never sent. It replaces `incarnation` if the server that refuses may have missed a replacement.
    package static let outdated = LinkRefusal(
        9,
        "the two servers know different data directories under this id. If one of them was replaced, stop it. "
            + "A member that is behind catches up by itself"
    )

    package static let ofServers: [LinkRefusal] = [.wrongCluster, .wrongNode, .unknownNode, .incarnation, .timing]
}

// MARK: - Bytes

extension Handshake {
    private var introduction: [UInt8] {
        let words = [
            UInt64(cluster >> 64), UInt64(truncatingIfNeeded: cluster), node.rawValue, incarnation,
            timing.tickNanoseconds, timing.heartbeatNanoseconds, timing.electionNanoseconds, timing.driftPercent,
        ]
        return words.flatMap { word in withUnsafeBytes(of: word.littleEndian) { Array($0) } }
    }

    /// - Parameter introduction: from the peer's greeting; must be the same length as ours.
    package init(_ introduction: [UInt8]) {
        precondition(introduction.count == Self.sizeBytes, "a handshake has \(Self.sizeBytes) bytes")
        let words = introduction.withUnsafeBytes { bytes in
            (0..<8).map { UInt64(littleEndian: bytes.loadUnaligned(fromByteOffset: 8 * $0, as: UInt64.self)) }
        }
        self.init(
            cluster: UInt128(words[0]) << 64 | UInt128(words[1]),
            node: NodeID(words[2]),
            incarnation: words[3],
            timing: LeaseTiming(
                tickNanoseconds: words[4],
                heartbeatNanoseconds: words[5],
                electionNanoseconds: words[6],
                driftPercent: words[7]
            )
        )
    }
}
