/// Writes a message, made from an `Input`, to the memory that a signal is received at. It hides the message's type.
typealias MessageWriter<Input> = (Input, UnsafeMutableRawPointer) -> Void

func messageWriter<Input, Message>(_ makeMessage: @escaping (Input) -> Message) -> MessageWriter<Input> {
    { $1.initializeMemory(as: Message.self, to: makeMessage($0)) }
}

/// A signal whose `makeMessage` is a closure. Only the receiving actor calls it.
final class MessageSignal: Signal {
    private let packed: Baggage?
    private let receive: (UnsafeMutableRawPointer) -> Bool

    init(baggage: Baggage? = nil, receive: @escaping (UnsafeMutableRawPointer) -> Bool) {
        packed = baggage
        self.receive = receive
    }

    /// A message that travels as a signal: a full mailbox accepts it, and it never becomes a dead letter.
    convenience init<Message>(_ message: Message) {
        self.init(receive: {
            $0.initializeMemory(as: Message.self, to: message)
            return true
        })
    }

    override var baggage: Baggage? { packed }

    override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool { receive(destination) }
}

extension ActorCell {
    /// Adds a signal to the mailbox, in order with the messages.
    func deliver(_ signal: Signal, isLast: Bool = false) {
        let thread = ThreadState.current
        let node = signal.makeNode(thread)
        if !addSignal(node, thread, isLast: isLast) { refuseAfterEnd(node) }
    }

    /// See `Signal.makeMessage`.
    func deliver(baggage: Baggage? = nil, _ makeMessage: @escaping (UnsafeMutableRawPointer) -> Bool) {
        deliver(MessageSignal(baggage: baggage, receive: makeMessage))
    }
}
