// The typed ends of a message: an exported actor, or a reply that waits for its value.

import Conclave
import ConclaveCoding

/// Knows the type of the value in a message. Bytes never reach an actor without being decoded as its own type.
protocol Recipient: AnyObject, Sendable {
    var valueType: Any.Type { get }

    /// Decodes the value and delivers it. Only the peer's actor calls this.
    func deliver(_ payload: UnsafeRawBufferPointer, for incoming: IncomingMessage) throws

    /// Like `deliver`, in two steps. Any thread may call this. The peer's actor calls the result, at most once.
    func decode(_ payload: UnsafeRawBufferPointer, for incoming: IncomingMessage) throws -> Delivery

    typealias Delivery = (IncomingMessage) -> Void
}

/// A copy of a reply whose number has gone to a peer.
protocol OpenReply: Recipient {
    var isAwaited: Bool { get }

    func fail(_ error: any Error)

    /// Destroys this copy. If it was the last, the ask fails.
    func release()
}

final class ExportedActor<Message: Codable>: Recipient {
    private let actor: ActorRef<Message>

    init(_ actor: ActorRef<Message>) { self.actor = actor }

    var valueType: Any.Type { Message.self }

    func deliver(_ payload: UnsafeRawBufferPointer, for incoming: IncomingMessage) throws {
        send(try readMessage(payload, for: incoming), incoming)
    }

    func decode(_ payload: UnsafeRawBufferPointer, for incoming: IncomingMessage) throws -> Delivery {
        var message = Decoded<Message>(try readMessage(payload, for: incoming))
        return { self.send(message.take(), $0) }
    }

    @inline(__always)
    private func readMessage(_ payload: UnsafeRawBufferPointer, for incoming: IncomingMessage) throws -> sending Message
    {
        // SAFETY: the message was just decoded, so nothing else refers to it.
        nonisolated(unsafe) let message: Message = try incoming.readMessage(payload)
        return message
    }

    private func send(_ message: consuming sending Message, _ incoming: IncomingMessage) {
        if let waiting = incoming.acceptMessage() { waiting.send(message, to: actor) } else { actor.send(message) }
    }
}

final class SentReply<Value: Decodable>: OpenReply, @unchecked Sendable {
    // SAFETY: `reply` belongs to the sender until a session has accepted its message, and then to the peer's actor.
    private var reply: Reply<Value>?

    init(_ reply: Reply<Value>) { self.reply = reply }

    var valueType: Any.Type { Value.self }
    var isAwaited: Bool { reply?.isAwaited == true }

    func fail(_ error: any Error) { reply.take()?(throwing: error) }

    func release() { reply = nil }

    func deliver(_ payload: UnsafeRawBufferPointer, for incoming: IncomingMessage) throws {
        answer(try read(payload, for: incoming), incoming)
    }

    func decode(_ payload: UnsafeRawBufferPointer, for incoming: IncomingMessage) throws -> Delivery {
        var value = Decoded<Value>(try read(payload, for: incoming))
        return { self.answer(value.take(), $0) }
    }

    private func answer(_ value: consuming sending Value, _ incoming: IncomingMessage) {
        if incoming.acceptValue(), let reply = reply.take() { reply(value) }
    }
}

@inline(__always)
private func read<Value: Decodable>(_ payload: UnsafeRawBufferPointer, for incoming: IncomingMessage) throws
    -> sending Value
{
    // SAFETY: the value was just decoded, so nothing else refers to it.
    nonisolated(unsafe) let value = try WireFormat.decode(Value.self, from: payload, context: incoming)
    return value
}

/// Gives a value away without keeping a copy, so that the receiver has the last copy of the replies in it.
private struct Decoded<Value>: @unchecked Sendable {
    // SAFETY: the value was just decoded, so nothing else refers to it. It is taken once.
    private var value: Value?

    init(_ value: Value?) { self.value = value }

    mutating func take() -> sending Value {
        guard let taken = Decoded(value.take()).value else { preconditionFailure("a message was delivered twice") }
        return taken
    }
}
