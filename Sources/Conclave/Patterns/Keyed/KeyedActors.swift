/// Actors of one kind, one for each key, such as a customer, a room or a device.
///
/// The first message to a key starts its actor. An actor that stays idle is stopped and uses no memory
/// until the next message starts it again. No message is lost in between.
///
/// ```swift
/// let rooms = try system.spawn("rooms") { KeyedActors(idleTime: .seconds(60)) { ChatRoom(topic: $0) } }
/// rooms.send(.join(user), to: "swift")
/// let users = try await rooms.ask("swift") { .count($0) }
/// ```
///
/// If an actor ends for any reason, a new one receives the messages in its mailbox, in order. They become dead letters
/// if the actor ended before receiving any message, because a new actor would probably end the same way. Stashed
/// messages always become dead letters.
///
/// Send all messages with their key. An actor's own reference is valid only until the actor ends.
///
/// While one actor starts, messages to all keys wait. Load slow state in a message that `started` sends to its own
/// actor. A `receiveTimeout` does not keep an idle actor alive. A full mailbox never suspends the sender:
/// `suspendSender` acts like `dropNewest`.
public struct KeyedActors<Key: Hashable & Sendable, Child: ActorBehavior>: Behavior {
    /// The messages of this actor. Use the methods of its reference instead.
    public typealias Message = KeyedMessage<Key, Child.Message>

    private struct IdleCheck {
        let key: Key
        /// See `KeyedChild.number`.
        let child: Int
        let due: ActorClock.Instant
    }

    private let idleTime: Duration
    private let options: SpawnOptions
    private let make: @Sendable (Key) throws -> Child
    private var children: [Key: KeyedChild<Child.Message>] = [:]
    private var starts = 0
    /// One check per actor, sorted by due time. Invariant: a timer is running whenever a check is queued.
    private var checks: Ring<IdleCheck> = Ring()

    /// Makes the actor that starts and stops the others.
    ///
    /// - Parameters:
    ///   - idleTime: how long an actor may go without messages. It is stopped within twice this time, unless it has
    ///     timers, background work, outstanding asks or stashed messages.
    ///   - options: used for every actor. An actor ends if it exceeds its restart budget, and the next message
    ///     starts a new one.
    ///   - make: makes the behaviour for a key, once for each incarnation. It may load state that `stopping` has saved.
    public init(
        idleTime: Duration,
        options: SpawnOptions = .transient,
        _ make: @escaping @Sendable (Key) throws -> Child
    ) {
        precondition(idleTime.nanoseconds > 0, "actors must be idle for some time before they are stopped")
        self.idleTime = idleTime
        var options = options
        // Only a bounded mailbox can be closed in one step: see `KeyedChild`.
        if case .unbounded = options.mailbox { options.mailbox = .bounded(.max, overflow: .dropNewest) }
        self.options = options
        self.make = make
    }

    /// A supervisor may take as long to stop as its children need.
    public static var isSupervisor: Bool { true }

    /// Sets up supervision. Actors start on demand.
    public mutating func started(_ context: borrowing Context<Message>) throws { context.superviseDynamically() }

    /// Passes messages on, and starts and stops actors.
    public mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch (consume message).take() {
        case .deliver(let key, let message): deliver(consume message, to: key, context)
        case .checkIdle: stopIdle(context)
        case .ended(let key, let reason):
            guard let child = children.removeValue(forKey: key) else { preconditionFailure("\(key) ended twice") }
            while let message = child.takeUnreceived() {
                if child.hasReceived {
                    deliver(consume message, to: key, context)
                } else {
                    context.refuse(consume message, to: "\(key)", reason)
                }
            }
        case .keys(let reply): reply(childrenInOrder.map(\.key))
        }
    }

    /// Turns undelivered messages into dead letters.
    public mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        for (key, child) in childrenInOrder {
            while let message = child.takeUnreceived() { context.refuse(consume message, to: "\(key)", reason) }
        }
    }

    /// The children in start order. Dictionary order would differ between two runs of a simulation.
    private var childrenInOrder: [(key: Key, value: KeyedChild<Child.Message>)] {
        children.sorted { $0.value.number < $1.value.number }
    }

    private mutating func deliver(
        _ message: consuming Child.Message,
        to key: Key,
        _ context: borrowing Context<Message>
    ) {
        let now = context.now
        if let child = children[key] { return child.send(consume message, at: now) }
        let actor: ActorRef<Child.Message>
        do { actor = try start(key, context) } catch {
            return context.refuse(consume message, to: "\(key)", .failed(error))
        }
        starts += 1
        let child = KeyedChild(actor, number: starts, at: now)
        children[key] = child
        context.monitor(actor) { Message(request: .ended(key, $0)) }
        if checks.isEmpty { context.after(idleTime, send: Message(request: .checkIdle)) }
        checks.append(IdleCheck(key: key, child: starts, due: now.advanced(by: idleTime)))
        child.send(consume message, at: now)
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

    private mutating func stopIdle(_ context: borrowing Context<Message>) {
        let now = context.now
        while let check = checks.first, check.due <= now {
            _ = checks.popFirst()
            guard let child = children[check.key], child.number == check.child else { continue }
            if child.lastMessage.duration(to: now) >= idleTime { child.stopUnlessBusy() }
            checks.append(IdleCheck(key: check.key, child: check.child, due: now.advanced(by: idleTime)))
        }
        if let next = checks.first { context.after(now.duration(to: next.due), send: Message(request: .checkIdle)) }
    }
}

extension Context {
    /// Turns an undeliverable message into a dead letter, and fails any ask that it carries.
    fileprivate func refuse<Other>(_ message: consuming Other, to child: String, _ reason: ExitReason) {
        cell.system.publishDeadLetter(
            DeadLetter(messageType: Other.self, recipient: "\(cell.path)/\(child)", sender: nil, reason: .ended(reason))
        )
        var left: Other? = consume message
        ThreadState.current.withAskFailure(.stopped(by: reason)) { _ = left.take() }
    }
}
