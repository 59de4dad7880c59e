import Conclave

/// A letter between its receipt and its delivery. Also the context in which its references and replies are decoded.
final class Arrival: @unchecked Sendable {
    // SAFETY: one actor uses it at a time. The peer's actor makes and delivers it, and may let a child decode it.
    let session: Session
    private let letter: Letter
    private let export: Exports.Export?
    private let recipient: (any Recipient)?
    /// The replies that the decoder has read. Kept until it is known whether the whole value is readable.
    private var replies: [Int: Any] = [:]
    private var result: Result<Recipient.Delivery, RemoteError>?

    init(_ letter: Letter, _ session: Session) {
        self.session = session
        self.letter = letter
        export = letter.kind == .value ? nil : session.directory.exports.find(letter.target)
        recipient = letter.kind == .value ? session.openReply(letter.target) : export?.recipient
    }

    var isMessage: Bool { letter.kind != .value }

    func decode(_ payload: UnsafeRawBufferPointer) {
        guard let recipient else { return }
        do { result = .success(try recipient.decode(payload, for: self)) } catch {
            result = .failure(RemoteError(error))
        }
    }

    /// Called by the decoder.
    func reply<Value: Encodable>(at index: Int) throws(RemoteError) -> Reply<Value> {
        // A type may read a field twice, for example to try two layouts.
        if let known = replies[index] as? Reply<Value> { return known }
        guard letter.replyTimes.indices.contains(index), replies[index] == nil else {
            throw RemoteError(typeName: "UnknownReply", text: "the message has no such reply")
        }
        let reply: Reply<Value> = try session.makeReply(number(index), nanoseconds: letter.replyTimes[index])
        replies[index] = reply
        return reply
    }

    private func number(_ index: Int) -> UInt64 { letter.firstReply + UInt64(index) }

    /// Delivers the value, or makes it a dead letter and fails its asks.
    func finish() {
        guard let recipient else { return finishWithoutRecipient() }
        switch result.take() ?? .failure(RemoteError(typeName: "DecodingFailed", text: "the decoder did not return")) {
        case .success(let deliver):
            dropReplies(.unanswered) { replies[$0] == nil }
            release()
            guard let export else { return session.takeReply(letter.target) == nil ? noteLate() : deliver(nil) }
            deliver(waitingMessage(for: export))
        case .failure(let error):
            for index in letter.replyTimes.indices {
                session.expire(number(index))
                session.post(.thrown(reply: number(index), .other(error)), .none)
            }
            release()
            let path = export?.actor.path ?? "an asker"
            session.directory.root.noteDeadLetter(for: path, of: recipient.valueType, .failed(error))
            if letter.kind == .value { session.takeReply(letter.target)?.fail(error) }
            freePlace()
        }
    }

    /// In order, because a reply that the value did not keep fails its ask here.
    private func release() { for index in letter.replyTimes.indices { replies[index] = nil } }

    private func finishWithoutRecipient() {
        dropReplies(isMessage ? .noProcess : .unanswered) { _ in true }
        guard isMessage else { return noteLate() }
        session.directory.root.noteDeadLetter(for: "the ended actor \(letter.target)", of: Any.self, .noProcess)
        freePlace()
    }

    private func waitingMessage(for export: Exports.Export) -> WaitingMessage? {
        switch letter.kind {
        case .message, .value: return nil
        case .request: return session.makeWaitingRequest(for: export.actor, reply: letter.firstReply)
        case .patient:
            let message = session.makePatient(for: export, number: letter.target)
            if message == nil { freePlace() }
            return message
        }
    }

    private func dropReplies(_ error: AskError, where isDropped: (Int) -> Bool) {
        for index in letter.replyTimes.indices where isDropped(index) {
            session.post(.dropped(reply: number(index), error), .none)
        }
    }

    private func freePlace() { if letter.kind == .patient { session.post(.room(export: letter.target), .none) } }

    private func noteLate() { session.directory.root.noteLateReply() }
}

/// Decodes one large letter and ends, so that other senders' messages need not wait for it.
struct Unpacker: Behavior {
    let arrival: Arrival
    let bytes: [UInt8]
    let offset: Int

    mutating func receive(_ message: consuming Void, _ context: borrowing Context<Void>) throws {
        try context.blocking { [self] in
            bytes.withUnsafeBytes { arrival.decode(UnsafeRawBufferPointer(rebasing: $0[offset...])) }
        }
        context.stop()
    }
}
