import Conclave
import Synchronization

/// The encoded form of a message that a check has made. It travels with the message through a router's mailbox.
///
/// Release it outside any lock.
final class KeptEncoding: Sendable {
    /// A backlog would otherwise take its memory twice. One message may exceed this, and later ones are encoded again.
    private static var limitBytes: Int { 4 << 20 }
    /// What a kept message takes besides its payload.
    private static var overheadBytes: Int { 256 }

    private let outgoing: OutgoingMessage
    private let session: Session

    /// Nil if the message must be encoded again.
    ///
    /// A copy of a reply is not kept, because an ask learns why its request was dropped from the reply's last copy.
    init?(_ outgoing: OutgoingMessage, for session: Session) {
        // Relaxed: the count guards no other data.
        let directory = session.directory
        guard outgoing.replies.isEmpty, directory.keptBytes.load(ordering: .relaxed) < Self.limitBytes else {
            return nil
        }
        directory.keptBytes.add(outgoing.payload.count + Self.overheadBytes, ordering: .relaxed)
        self.outgoing = outgoing
        self.session = session
    }

    deinit { session.directory.keptBytes.subtract(outgoing.payload.count + Self.overheadBytes, ordering: .relaxed) }

    /// Makes the caller the sender. Nil for another session, which may have another limit and other `Weight`s.
    func message(for session: Session) -> OutgoingMessage? {
        guard session === self.session else { return nil }
        outgoing.sender = .current
        return outgoing
    }
}
