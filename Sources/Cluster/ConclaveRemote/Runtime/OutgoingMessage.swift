import Conclave
import ConclaveBytes
import ConclaveCoding
import ConclaveText
import RaftCore

/// An encoded message or value, with the replies inside it.
///
/// The replies get their numbers only when a session accepts it, so a failed send leaves nothing in its tables.
final class OutgoingMessage: Encoding, @unchecked Sendable {
    // SAFETY: only the initialiser changes the variables, and the encoder that it calls. `KeptEncoding` sets
    // `sender` before a session sees it. `isSent` is set under the session's lock, and read only in `deinit`. No access
    // spans a call of a user's code.
    /// Nil for tasks and threads, which count as one sender.
    @exclusivity(unchecked) var sender = ActorHandle.current
    @exclusivity(unchecked) private(set) var payload: [UInt8] = []
    @exclusivity(unchecked) private(set) var replies: [any OpenReply] = []
    @exclusivity(unchecked) private var replyTimes: [UInt64] = []
    /// The first reply belongs to an ask of `proxy`.
    @exclusivity(unchecked) private(set) var isRequest = false
    private let proxy: ActorHandle?

    /// Runs the value's own code, so the caller must hold no lock.
    convenience init(_ value: some Encodable, for session: Session, to proxy: ActorHandle? = nil) throws(RemoteError) {
        try self.init(value, session.directory, to: session.server, proxy, limitBytes: session.messageLimitBytes)
    }

    init(_ value: some Encodable, _ directory: Directory, to server: NodeID, _ proxy: ActorHandle?, limitBytes: Int)
        throws(RemoteError)
    {
        self.proxy = proxy
        super.init(directory, to: server)
        var bytes: [UInt8] = []
        do {
            try WireFormat.encodeWhole(value, into: &bytes, limit: limitBytes, context: self)
        } catch {
            if let error = error as? LostProperties { log(error, to: server) }
            throw RemoteError(error)
        }
        payload = bytes
    }

    /// The caller of `send`, or of a reply, never learns of the error.
    private func log(_ error: LostProperties, to server: NodeID) {
        let cause = error.description.printable
        let now = directory.system.clock.steadyNow
        let level: LogLine.Level = directory.refusalWarnings.withLock { $0.allows(cause, at: now) } ? .warning : .debug
        let text = "\(directory.id): a value for \(server) is not sent: \(cause)"
        directory.system.logLines.publish(LogLine(level, text, event: "cluster", ["node": "\(directory.id)"]))
    }

    /// Returns the index that stands for the reply in the payload.
    func add<Value: Decodable>(_ reply: Reply<Value>) throws(RemoteError) -> Int {
        let limit = min(WireLimit.repliesInMessage, directory.options.openReplyLimit)
        guard replies.count < limit else {
            throw RemoteError(typeName: "TooManyReplies", text: "a message may hold at most \(limit) replies")
        }
        if replies.isEmpty, let proxy { isRequest = reply.asks(proxy) }
        replies.append(SentReply(reply))
        replyTimes.append(reply.remainingTime.nanoseconds)
        return replies.count - 1
    }

    func record(_ kind: MessageHeader.Kind, target: UInt64, firstReply: UInt64) -> FrameRecord {
        .message(
            MessageHeader(
                kind: kind,
                target: target,
                firstReply: firstReply,
                replyTimes: replyTimes,
                sizeBytes: payload.count
            )
        )
    }

    /// Releases the replies of a message that no session has accepted.
    func releaseReplies() { for reply in replies { reply.release() } }
}
