import RaftCore

/// What each frame says about the log of its sender. See `ClusterIdentity`.
struct IdentityStamp: Hashable, Sendable {
    /// The raw value is the byte on the wire.
    enum Stage: UInt8, Sendable {
        /// The server has no entries, and has not heard from a leader that has an identity.
        case empty
        /// The log records no data directory yet. Another founder may still become the first leader that commits.
        case founding
        case founded
    }

    static let sizeBytes = 27

    var stage: Stage
    var identity: UInt64?
    var incarnation: UInt64
    /// See `RaftMessage.receiver`. In other frames, what the sender's configuration says about the receiver.
    var receiver: Listing
}

extension Listing {
    /// Whether this proves that a server belongs to the cluster.
    func vouches(for stamp: IdentityStamp) -> Bool {
        switch self {
        case .unrecorded: false
        case .founder: stamp.stage == .founding
        case .recorded(let incarnation): incarnation == stamp.incarnation
        }
    }
}

extension WireWriter {
    /// The stage (1), the identity's flag (1) and value (8), the incarnation (8), the listing's kind (1) and value (8).
    mutating func put(_ stamp: IdentityStamp) {
        put(stamp.stage.rawValue)
        put(stamp.identity != nil)
        put(stamp.identity ?? 0)
        put(stamp.incarnation)
        let (kind, value): (UInt8, UInt64) =
            switch stamp.receiver {
            case .unrecorded: (0, 0)
            case .founder: (1, 0)
            case .recorded(let incarnation): (2, incarnation)
            }
        put(kind)
        put(value)
    }
}

extension WireReader {
    mutating func takeStamp() throws(WireError) -> IdentityStamp {
        guard let stage = IdentityStamp.Stage(rawValue: try take()) else { throw .badStamp }
        let hasIdentity = try takeFlag()
        let identity: UInt64 = try take()
        let incarnation: UInt64 = try take()
        let kind: UInt8 = try take()
        let value: UInt64 = try take()
        let receiver: Listing =
            switch kind {
            case 0: .unrecorded
            case 1: .founder
            case 2: .recorded(incarnation: value)
            default: throw .badStamp
            }
        return IdentityStamp(
            stage: stage,
            identity: hasIdentity ? identity : nil,
            incarnation: incarnation,
            receiver: receiver
        )
    }
}
