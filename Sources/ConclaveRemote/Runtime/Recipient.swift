// The typed ends of a letter: an exported actor, or a reply that waits for its value.

import Conclave
import ConclaveCoding

/// Knows the type of the value in a letter. Bytes never reach an actor without being decoded as its own type.
protocol Recipient: AnyObject, Sendable {
    var valueType: Any.Type { get }

    /// May be called on any thread. The result must be called at most once, by the peer's actor.
    func decode(_ payload: UnsafeRawBufferPointer, for arrival: Arrival) throws -> Delivery

    typealias Delivery = (WaitingMessage?) -> Void
}

/// A copy of a reply whose number has gone to a peer.
protocol OpenReply: Recipient {
    var isAwaited: Bool { get }

    func fail(_ error: any Error)

    /// Destroys this copy. If it was the last, the ask fails.
    func release()
}

final class ExportedActor<Message: Decodable>: Recipient {
    private let actor: ActorRef<Message>

    init(_ actor: ActorRef<Message>) { self.actor = actor }

    var valueType: Any.Type { Message.self }

    func decode(_ payload: UnsafeRawBufferPointer, for arrival: Arrival) throws -> Delivery {
        var message = Decoded(try WireFormat.decode(Message.self, from: payload, context: arrival))
        return { [actor] waiting in
            if let waiting { waiting.send(message.take(), to: actor) } else { actor.send(message.take()) }
        }
    }
}

final class SentReply<Value: Decodable>: OpenReply, @unchecked Sendable {
    // SAFETY: `reply` belongs to the sender until a session has accepted its parcel, and then to the peer's actor.
    private var reply: Reply<Value>?

    init(_ reply: Reply<Value>) { self.reply = reply }

    var valueType: Any.Type { Value.self }
    var isAwaited: Bool { reply?.isAwaited == true }

    func fail(_ error: any Error) { reply.take()?(throwing: error) }

    func release() { reply = nil }

    func decode(_ payload: UnsafeRawBufferPointer, for arrival: Arrival) throws -> Delivery {
        var value = Decoded(try WireFormat.decode(Value.self, from: payload, context: arrival))
        return { _ in self.reply.take()?(value.take()) }
    }
}

/// Gives a value away without keeping a copy, so that the receiver has the last copy of the replies in it.
private struct Decoded<Value>: @unchecked Sendable {
    // SAFETY: the value was just decoded, so nothing else refers to it. It is taken once.
    private var value: Value?

    init(_ value: Value?) { self.value = value }

    mutating func take() -> sending Value {
        guard let taken = Decoded(value.take()).value else { preconditionFailure("a letter was delivered twice") }
        return taken
    }
}
