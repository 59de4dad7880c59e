import Conclave
import ConclaveCoding
import ConclaveText
import RaftCore

/// A message or a reply's value between its receipt and its delivery. Also the context in which its references and
/// replies are decoded.
final class IncomingMessage: @unchecked Sendable {
    // SAFETY: one actor uses it at a time. The peer's actor makes and delivers it, and may let a child decode it.
    let session: Session
    private let header: MessageHeader
    private let export: Export?
    private let recipient: (any Recipient)?
    // SAFETY: no access to these properties spans a call of a user's code, so accesses cannot overlap.
    /// The replies that the decoder has read. Kept until it is known whether the whole value is readable.
    @exclusivity(unchecked) private var replies: [Int: Any] = [:]
    @exclusivity(unchecked) private var references = ReferenceCount()
    /// The references whose weight was added. Retained, so that the session cannot return it before a second read.
    @exclusivity(unchecked) private var weighed: [RemoteAddress: ActorHandle] = [:]
    private var result: Result<Recipient.Delivery, RemoteError>?

    init(_ header: MessageHeader, _ session: Session) {
        self.session = session
        self.header = header
        if header.kind == .value {
            export = nil
            recipient = session.openReply(header.target)
        } else if let found = session.directory.exports.find(header.target) {
            export = found.export
            recipient = found.recipient
        } else {
            export = nil
            recipient = nil
        }
    }

    var isMessage: Bool { header.kind != .value }

    /// Services get only the cluster's own messages.
    private var isForService: Bool { header.target <= UInt8.max }

    /// Delivers the value, or makes it a dead letter and fails its asks.
    func deliver(_ payload: UnsafeRawBufferPointer) {
        guard let recipient else { return finishWithoutRecipient() }
        do { try recipient.deliver(payload, for: self) } catch { fail(RemoteError(error), recipient) }
    }

    /// The first half of `deliver`, for any thread.
    func decode(_ payload: UnsafeRawBufferPointer) {
        guard let recipient else { return }
        do { result = .success(try recipient.decode(payload, for: self)) } catch {
            result = .failure(RemoteError(error))
        }
    }

    /// The second half of `deliver`.
    func finish() {
        guard let recipient else { return finishWithoutRecipient() }
        switch result.take() ?? .failure(RemoteError(typeName: "DecodingFailed", text: "the decoder did not return")) {
        case .success(let deliver): deliver(self)
        case .failure(let error): fail(error, recipient)
        }
    }

    // MARK: For the decoder

    func reference<Message: Codable>(at address: UnsafeRawBufferPointer) throws -> ActorRef<Message> {
        try references.add()
        let suffix = try AddressSuffix(after: address)
        let reference: ActorRef<Message> = try resolve(address)
        if let mapping = suffix.mapping { ActorHandle(reference).setRemoteMapping(mapping) }
        if suffix.weight > 0 { add(suffix.weight, to: ActorHandle(reference)) }
        return reference
    }

    /// A message has one weight for each reference, however often it holds the reference or its type reads it.
    private func add(_ weight: UInt64, to proxy: ActorHandle) {
        guard let outlet = proxy.outlet as? ProxyOutlet, weighed[outlet.original.address] == nil else { return }
        weighed[outlet.original.address] = proxy
        outlet.session?.addWeight(weight, to: outlet.original)
    }

    private func resolve<Message: Codable>(_ address: UnsafeRawBufferPointer) throws -> ActorRef<Message> {
        var reader = RecordReader(address)
        if try reader.varint() == session.server.rawValue, try reader.varint() == session.process,
            let known = session.knownProxy(of: try reader.varint(), taking: Message.self)?.reference(of: Message.self)
        {
            return known
        }
        reader = RecordReader(address)
        return session.directory.resolve(try RemoteAddress(from: &reader), of: Message.self)
    }

    func reply<Value: Encodable>(at index: Int) throws(RemoteError) -> Reply<Value> {
        // A type may read a field twice, for example to try two layouts.
        if let known = replies[index] as? Reply<Value> { return known }
        guard header.replyTimes.indices.contains(index), replies[index] == nil else {
            throw RemoteError(typeName: "UnknownReply", text: "the message has no such reply")
        }
        let reply: Reply<Value> = try session.makeReply(number(index), nanoseconds: header.replyTimes[index])
        replies[index] = reply
        return reply
    }

    private func number(_ index: Int) -> UInt64 { header.firstReply + UInt64(index) }

    // MARK: For the recipient

    /// Refuses a message with a field that the type would ignore. A service skips such a field, so that a later release
    /// can add one.
    func readMessage<Message: Codable>(_ payload: UnsafeRawBufferPointer) throws -> Message {
        guard !isForService else { return try WireFormat.decode(Message.self, from: payload, context: self) }
        return try WireFormat.decodeMessage(Message.self, from: payload, context: self) {
            references = ReferenceCount()
        }
    }

    /// Call this when a message is decoded. If there is a result, send the message through it.
    func acceptMessage() -> WaitingMessage? {
        accept()
        return export.flatMap(waitingMessage)
    }

    /// Call this when the value of a reply is decoded. Returns whether the reply is still open.
    func acceptValue() -> Bool {
        accept()
        if session.takeReply(header.target) != nil { return true }
        recordLate()
        return false
    }

    private func accept() {
        dropReplies(.unanswered) { replies[$0] == nil }
        release()
    }

    private func fail(_ error: RemoteError, _ recipient: any Recipient) {
        if let export { logRefusal(error, for: export.actor.path) }
        for index in header.replyTimes.indices {
            session.expire(number(index))
            session.post(.thrown(reply: number(index), .other(error)), .none)
        }
        release()
        let path = export?.actor.path ?? "an asker"
        let isAsk = !header.replyTimes.isEmpty || header.kind == .value
        session.directory.root.recordDeadLetter(for: path, of: recipient.valueType, .failed(error), isReported: isAsk)
        if header.kind == .value { session.takeReply(header.target)?.fail(error) }
        returnCredit()
    }

    /// The sender of a message without a reply never learns of the error.
    private func logRefusal(_ error: RemoteError, for path: String) {
        let directory = session.directory
        let now = directory.system.clock.steadyNow
        let level: LogLine.Level = directory.refusalWarnings.withLock { $0.allows(path, at: now) } ? .warning : .debug
        let subject = "a message from \(session.server) to \(path.printable)"
        let text = "\(directory.id): \(subject) is unreadable: \(error.description.printable)"
        let fields = ["node": "\(directory.id)", "actor": path]
        directory.system.logLines.publish(LogLine(level, text, event: "cluster", fields))
    }

    /// In order, because a reply that the value did not keep fails its ask here.
    private func release() { for index in header.replyTimes.indices { _ = replies.removeValue(forKey: index) } }

    private func finishWithoutRecipient() {
        dropReplies(isMessage ? .noProcess : .unanswered) { _ in true }
        guard isMessage else { return recordLate() }
        if !isForService {
            let root = session.directory.root
            let isAsk = !header.replyTimes.isEmpty
            root.recordDeadLetter(for: "the ended actor \(header.target)", of: Any.self, .noProcess, isReported: isAsk)
        }
        returnCredit()
    }

    private func waitingMessage(for export: Export) -> WaitingMessage? {
        switch header.kind {
        case .message, .value: return nil
        case .request: return session.makeWaitingRequest(for: export.actor, reply: header.firstReply)
        case .waitingSend:
            let message = session.makeWaitingSend(for: export, number: header.target)
            if message == nil { returnCredit() }
            return message
        }
    }

    private func dropReplies(_ error: AskError, where isDropped: (Int) -> Bool) {
        for index in header.replyTimes.indices where isDropped(index) {
            session.post(.dropped(reply: number(index), error), .none)
        }
    }

    private func returnCredit() {
        if header.kind == .waitingSend { session.post(.credit(export: header.target), .none) }
    }

    private func recordLate() { session.directory.root.recordLateReply() }
}

/// Decodes one large message and ends, so that other senders' messages need not wait for it.
struct Unpacker: Behavior {
    let incoming: IncomingMessage
    let bytes: [UInt8]
    let offset: Int

    mutating func receive(_ message: consuming Void, _ context: borrowing Context<Void>) throws {
        try context.blocking { [self] in
            bytes.withUnsafeBytes { incoming.decode(UnsafeRawBufferPointer(rebasing: $0[offset...])) }
        }
        context.stop()
    }
}
