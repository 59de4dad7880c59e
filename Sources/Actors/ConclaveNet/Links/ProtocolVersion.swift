/// A version of the protocol between servers.
///
/// A build speaks its own version and at least the one before, so that the servers of a cluster can be upgraded one
/// after the other. Two servers speak the newest version that both know.
///
/// To extend the protocol, add a version here and make it the upper bound of `spoken`. Send new kinds of frames with
/// this version, see `PeerLink.Message.send`. They are dropped on links to older servers.
package struct ProtocolVersion: RawRepresentable, Hashable, Comparable, Sendable, CustomStringConvertible {
    package let rawValue: UInt16
    package init(rawValue: UInt16) { self.rawValue = rawValue }
    package static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
    package var description: String { "\(rawValue)" }

    /// Frames have no checksums. The accepting side sends nothing after its greeting.
    package static let v3 = ProtocolVersion(rawValue: 3)
    /// Frames have checksums. Both sides send empty frames as keepalives. The accepting side sends no other frames.
    package static let v4 = ProtocolVersion(rawValue: 4)
    /// A server may ask the leader how far its log is replicated.
    package static let v5 = ProtocolVersion(rawValue: 5)
    /// Servers report the versions of their state machines, and resolve host names.
    /// Large frames travel in pieces, which urgent frames overtake. The accepting side echoes marks. See `FrameKind`.
    package static let v6 = ProtocolVersion(rawValue: 6)
    /// A follower reports that its disk is full. A server without encryption refuses TLS with a reason.
    package static let v7 = ProtocolVersion(rawValue: 7)
    /// A follower takes a window of snapshot chunks.
    package static let v8 = ProtocolVersion(rawValue: 8)
    /// Each frame between Raft servers ends with the identity of the sender's cluster.
    package static let v9 = ProtocolVersion(rawValue: 9)
    package static let spoken = v3...v9
}

// What a peer of this version can do.
extension ProtocolVersion {
    var hasChecksums: Bool { self >= .v4 }
    var sendsKeepalives: Bool { self >= .v4 }
    var hasFrameParts: Bool { self >= .v6 }
    package var resolvesHostNames: Bool { self >= .v6 }
    package var reportsClockAndMachineVersion: Bool { self >= .v6 }
    var refusesTLSWithReason: Bool { self >= .v7 }
    package var takesWindowOfChunks: Bool { self >= .v8 }
    package var stampsIdentity: Bool { self >= .v9 }
}
