/// Actors of one kind, one for each key, such as a customer, a room or a device.
///
/// The first message to a key starts its actor. An actor without messages for a while is stopped and uses no memory
/// until the next message starts it again. No message is lost in between.
///
/// ```swift
/// let rooms = try system.spawn("rooms") { KeyedActors(idleTime: .seconds(60)) { ChatRoom(topic: $0) } }
/// rooms.send(.join(user), to: "swift")
/// let users = try await rooms.ask("swift") { .count($0) }
/// ```
///
/// All messages must come this way. Those that are sent to an actor's own reference are lost if it is being stopped.
public struct KeyedActors<Key: Hashable & Sendable, Child: ActorBehavior>: Behavior {
    /// The messages of this actor. Use the methods of its reference instead.
    public typealias Message = KeyedMessage<Key, Child.Message>

    private struct Entry {
        let actor: ActorRef<Child.Message>
        /// Nanoseconds on the system's clock.
        var lastMessage: UInt64
        /// Messages that wait because the actor was told to stop. Nil: it was not.
        var held: [Child.Message]?
    }

    private struct IdleCheck {
        let key: Key
        let actor: ActorRef<Child.Message>
        let due: UInt64
    }

    private let idleTime: Duration
    private let options: SpawnOptions
    private let make: @Sendable (Key) throws -> Child
    private var entries: [Key: Entry] = [:]
    /// One for each actor that was not told to stop, sorted by time.
    private var checks: Ring<IdleCheck> = Ring()

    /// Makes the actor that starts and stops the others.
    ///
    /// - Parameters:
    ///   - idleTime: an actor without messages for this long is stopped, at the latest after twice this time. One that
    ///     has timers, background work or stashed messages continues.
    ///   - options: used for every actor. One that fails more often than its budget allows ends, and the next message
    ///     starts a new one.
    ///   - make: makes the behaviour for a key, once for each incarnation. It may load state that `stopping` has saved.
    public init(
        idleTime: Duration,
        options: SpawnOptions = .transient,
        _ make: @escaping @Sendable (Key) throws -> Child
    ) {
        precondition(idleTime > .zero, "actors must be idle for some time before they are stopped")
        self.idleTime = idleTime
        self.options = options
        self.make = make
    }

    /// It may take as long to stop as its actors need.
    public static var isSupervisor: Bool { true }

    /// Sets the rules. Starts no actor.
    public mutating func started(_ context: borrowing Context<Message>) throws { context.superviseDynamically() }

    /// Passes messages on, and starts and stops actors.
    public mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch (consume message).take() {
        case .deliver(let key, let message): deliver(consume message, to: key, context)
        case .checkIdle: stopIdle(context)
        case .isBusy(let key, let actor):
            guard entries[key]?.actor == actor else { return }
            let held = entries[key]?.held.take() ?? []
            planCheck(key, actor, context)
            for message in held { deliver(message, to: key, context) }
        case .ended(let key, let actor):
            guard entries[key]?.actor == actor else { return }
            for message in entries.removeValue(forKey: key)?.held ?? [] { deliver(message, to: key, context) }
        case .keys(let reply): reply(Array(entries.keys))
        }
    }

    /// Turns the messages that wait into dead letters.
    public mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        for entry in entries.values {
            for message in entry.held ?? [] { entry.actor.send(Transferred(message).value) }
        }
    }

    private mutating func deliver(
        _ message: consuming Child.Message,
        to key: Key,
        _ context: borrowing Context<Message>
    ) {
        if let place = entries.index(forKey: key) {
            if entries.values[place].held == nil {
                entries.values[place].lastMessage = context.now.nanoseconds
                entries.values[place].actor.send(Transferred(message).value)
            } else {
                entries.values[place].held?.append(message)
            }
            return
        }
        do {
            let actor = try start(key, context)
            entries[key] = Entry(actor: actor, lastMessage: context.now.nanoseconds)
            context.monitor(actor) { _ in Message(request: .ended(key, actor)) }
            planCheck(key, actor, context)
            actor.send(Transferred(message).value)
        } catch {
            context.refuse(consume message, to: "\(key)", .failed(error))
        }
    }

    private func start(_ key: Key, _ context: borrowing Context<Message>) throws -> ActorRef<Child.Message> {
        let child = ArgumentedChild(argument: key, make: make)
        do {
            return try context.spawn("\(key)", options: options, child.behavior)
        } catch SpawnError.nameTaken {
            // Another key has the same description.
            return try context.spawn(options: options, child.behavior)
        }
    }

    // MARK: Idle actors

    private mutating func planCheck(_ key: Key, _ actor: ActorRef<Child.Message>, _ context: borrowing Context<Message>)
    {
        if checks.isEmpty { context.after(idleTime, send: Message(request: .checkIdle)) }
        checks.append(IdleCheck(key: key, actor: actor, due: context.now.advanced(by: idleTime).nanoseconds))
    }

    private mutating func stopIdle(_ context: borrowing Context<Message>) {
        let now = context.now
        while let check = checks.first, check.due <= now.nanoseconds {
            _ = checks.popFirst()
            guard let entry = entries[check.key], entry.actor == check.actor else { continue }
            if now.nanoseconds - entry.lastMessage < idleTime.nanoseconds {
                checks.append(
                    IdleCheck(key: check.key, actor: check.actor, due: now.advanced(by: idleTime).nanoseconds)
                )
            } else {
                entries[check.key]?.held = []
                let (myself, key, actor) = (context.myself, check.key, check.actor)
                actor.cell.deliver(
                    IdleEnd(actor.cell) { myself.send(Message(request: .isBusy(key, actor))) }
                )
            }
        }
        guard let next = checks.first else { return }
        context.after(.nanoseconds(Int64(clamping: next.due - now.nanoseconds)), send: Message(request: .checkIdle))
    }
}

extension Context {
    /// Makes a dead letter of a message to a child that cannot be started, and fails the ask in it.
    fileprivate func refuse<Other>(_ message: consuming Other, to child: String, _ reason: ExitReason) {
        cell.system.publishDeadLetter(
            DeadLetter(messageType: Other.self, recipient: "\(cell.path)/\(child)", sender: nil, reason: .ended(reason))
        )
        var left: Other? = consume message
        ThreadState.current.withAskFailure(.stopped(by: reason)) { _ = left.take() }
    }
}

/// Ends an actor when it has received everything before this signal, unless it is busy.
private final class IdleEnd: Signal {
    private let cell: ActorCell
    private let noteBusy: () -> Void

    init(_ cell: ActorCell, noteBusy: @escaping () -> Void) {
        self.cell = cell
        self.noteBusy = noteBusy
    }

    override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
        if cell.relations?.isBusy == true { noteBusy() } else { cell.orderEnd(isFinal: true) }
        return false
    }
}

/// A message to `KeyedActors`.
public struct KeyedMessage<Key: Hashable & Sendable, ChildMessage> {
    enum Request {
        case deliver(Key, ChildMessage)
        case checkIdle
        /// The actor was told to stop, but has something to do.
        case isBusy(Key, ActorRef<ChildMessage>)
        case ended(Key, ActorRef<ChildMessage>)
        case keys(Reply<[Key]>)
    }
    let request: Request

    /// Returns the request as the only copy, so that an ask fails as soon as its message is destroyed.
    consuming func take() -> Request { request }

    /// A message to the actor with this key. For use in `Context.ask`.
    public static func to(_ key: Key, _ message: ChildMessage) -> Self { Self(request: .deliver(key, message)) }

    /// Replies with the keys of the actors that run, in no order.
    public static func keys(_ reply: Reply<[Key]>) -> Self { Self(request: .keys(reply)) }
}

extension KeyedMessage: Sendable where ChildMessage: Sendable {}
extension KeyedMessage.Request: Sendable where ChildMessage: Sendable {}

extension ActorRef {
    /// Sends a message to the actor with this key, and starts the actor if necessary. Returns at once.
    public func send<Key, ChildMessage>(_ message: consuming sending ChildMessage, to key: Key)
    where Message == KeyedMessage<Key, ChildMessage> {
        send(KeyedMessage(request: .deliver(key, message)))
    }

    /// Asks the actor with this key, and starts the actor if necessary.
    ///
    /// The other parameters and the errors are those of `ask`. If the actor cannot start, the error says why.
    nonisolated(nonsending) public func ask<Key, ChildMessage, Value>(
        _ key: Key,
        timeout: Duration = .seconds(5),
        _ request: (Reply<Value>) -> sending ChildMessage
    ) async throws -> sending Value where Message == KeyedMessage<Key, ChildMessage> {
        try await ask(timeout: timeout) { KeyedMessage(request: .deliver(key, request($0))) }
    }

    /// The keys of the actors that run, in no order.
    /// - Throws: `AskError`.
    public func keys<Key, ChildMessage>(timeout: Duration = .seconds(5)) async throws -> [Key]
    where Message == KeyedMessage<Key, ChildMessage> { try await ask(timeout: timeout) { .keys($0) } }
}
