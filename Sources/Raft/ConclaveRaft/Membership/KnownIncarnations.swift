import RaftCore
import Synchronization

/// The incarnations of the members' data directories, for checking handshakes (rule P28). Each comes from the current
/// configuration or, until the configuration records it, from an earlier handshake.
///
/// A server whose data directory was wiped rejoins with a new incarnation. It must not vote or acknowledge, because the
/// others rely on what it had promised.
///
/// Limitation: a founder that was wiped before this server met it, or before the log recorded it, cannot be detected.
/// The leader records the incarnations it has met with its next heartbeat.
///
/// The check protects the cluster from one wiped server, but not from a wiped majority, which knows no incarnations.
/// Therefore servers without data found a cluster only when all founders are connected and have no data either, or when
/// the owner says that the cluster is new (`RaftCore.awaitsFounding`).
final class KnownIncarnations: Sendable {
    private struct Known {
        var written: [NodeID: UInt64] = [:]
        /// Members with no incarnation in the configuration, and the incarnations seen since startup.
        var unwritten: Set<NodeID> = []
        var met: [NodeID: UInt64] = [:]

        mutating func follow(_ configuration: Configuration) {
            written = [:]
            for record in configuration.records { written[record.id] = record.incarnation }
            unwritten = Set(configuration.members).subtracting(written.keys)
            met = met.filter { unwritten.contains($0.key) }
        }
    }

    private let known: Mutex<Known>

    init(_ configuration: Configuration) {
        var known = Known()
        known.follow(configuration)
        self.known = Mutex(known)
    }

    func follow(_ configuration: Configuration) { known.withLock { $0.follow(configuration) } }

    /// Returns false if `peer` is known with another data directory. Remembers a member's first incarnation.
    /// - Parameter isBound: false before the cluster is founded, and for a server that has not taken part in it. Such a
    ///   server may restart with an empty directory. Otherwise the others would refuse it and wait for it forever.
    func admit(_ peer: NodeID, _ incarnation: UInt64, isBound: Bool = true) -> Bool {
        known.withLock { known in
            if let written = known.written[peer] { return written == incarnation }
            guard known.unwritten.contains(peer) else { return true }
            if isBound, let met = known.met[peer] { return met == incarnation }
            known.met[peer] = incarnation
            return true
        }
    }
}
