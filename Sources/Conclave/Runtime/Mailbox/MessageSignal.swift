/// A message that travels as a signal: a full mailbox accepts it, and it never becomes a dead letter.
final class MessageSignal<Message>: Signal {
    private let message: Message

    init(_ message: Message) { self.message = message }

    override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
        destination.bindMemory(to: Message.self, capacity: 1).initialize(to: message)
        return true
    }
}
