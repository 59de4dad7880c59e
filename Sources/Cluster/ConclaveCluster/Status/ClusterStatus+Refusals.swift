import ConclaveNet
import ConclaveRaft
public import RaftCore

extension ClusterStatus {
    /// A connection that this server or the other side has refused, once or repeatedly for the same reason.
    public struct Refusal: Hashable, Sendable, CustomStringConvertible {
        /// The kind of refusal. Later versions may add kinds.
        public struct Reason: Hashable, Sendable, CustomStringConvertible {
            /// The name of the kind.
            public let description: String

            /// The secrets differ, or only one side has one.
            public static let secret = Reason(description: "secret")
            /// Only one side encrypts, or the TLS handshake has failed.
            public static let encryption = Reason(description: "encryption")
            /// The other side belongs to another cluster. Servers with a secret report this as ``otherServer``.
            public static let otherCluster = Reason(description: "otherCluster")
            /// The connection was meant for another server, of this cluster or of another one.
            public static let otherServer = Reason(description: "otherServer")
            /// The servers have no version of the protocol in common.
            public static let version = Reason(description: "version")
            /// The cluster knows the id from another directory.
            public static let storage = Reason(description: "storage")
            /// The other side is not a server of Conclave.
            public static let otherProgram = Reason(description: "otherProgram")
            /// Any other reason, which the refusal's description names.
            public static let other = Reason(description: "other")
        }

        /// The other server. Nil if it has connected, and was refused before it gave its id.
        public let server: NodeID?
        /// The address that this server has dialled, or the host from which the other side has connected.
        ///
        /// Another server may have chosen it, so escape it in a page or a terminal.
        public let address: String
        /// Whether the other side has made the connection.
        public let isInbound: Bool
        /// Whether the other side has refused this server, and not the other way round.
        public let isByPeer: Bool
        /// The kind of refusal.
        public let reason: Reason
        /// A message that says what is wrong and what to do.
        public let description: String
        /// How often it has happened.
        public let count: Int
        /// The time since it last happened.
        public let age: Duration
    }
}

extension ClusterStatus.Refusal {
    init(_ entry: RefusalList.Entry, age: Duration) {
        server = entry.peer.id
        address = entry.peer.address
        isInbound = entry.peer.isInbound
        isByPeer = entry.isByPeer
        reason = Self.reasons.first { $0.0.code == entry.refusal.code }?.1 ?? .other
        description = entry.refusal.description
        count = entry.count
        self.age = age
    }

    private static let reasons: [(LinkRefusal, Reason)] = [
        (.wrongSecret, .secret), (.secretMissing, .secret), (.encryptionMissing, .encryption),
        (.wrongCluster, .otherCluster), (.wrongRecipient, .otherServer), (.wrongNode, .otherServer),
        (.version, .version), (.incarnation, .storage), (.byStranger, .storage), (.outdated, .storage),
        (.badMagic, .otherProgram),
    ]
}
