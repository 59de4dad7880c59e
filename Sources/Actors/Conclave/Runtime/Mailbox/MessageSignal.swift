/// Writes a message, made from an `Input`, to the memory that a signal is received at. It hides the message's type.
@usableFromInline typealias MessageWriter<Input> = (Input, UnsafeMutableRawPointer) -> Void

@inlinable @inline(__always)
func messageWriter<Input, Message>(_ makeMessage: @escaping (Input) -> Message) -> MessageWriter<Input> {
    { $1.initializeMemory(as: Message.self, to: makeMessage($0)) }
}

/// The `MessageWriter` of a timer, monitor, ask or background work. Its owner's `deinit` must call `release`.
@usableFromInline
struct OwnedWriter<Input> {
    /// Nil once it is released.
    @usableFromInline var write: MessageWriter<Input>?

    init() {}

    @inlinable init(_ write: @escaping MessageWriter<Input>) { self.write = write }

    /// Avoids recursive release, because the closure may own another owner of a writer.
    @inline(__always)
    mutating func release() { ThreadState.current.release(write as Any) { write = nil } }
}

/// A signal whose `makeMessage` is a closure. Only the receiving actor calls it.
final class MessageSignal: Signal {
    private let receive: (UnsafeMutableRawPointer) -> Bool

    init(receive: @escaping (UnsafeMutableRawPointer) -> Bool) { self.receive = receive }

    /// A message that travels as a signal: a full mailbox accepts it, and it never becomes a dead letter.
    convenience init<Message>(_ message: Message) {
        self.init(receive: {
            $0.initializeMemory(as: Message.self, to: message)
            return true
        })
    }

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
    func deliver(_ makeMessage: @escaping (UnsafeMutableRawPointer) -> Bool) {
        deliver(MessageSignal(receive: makeMessage))
    }
}
