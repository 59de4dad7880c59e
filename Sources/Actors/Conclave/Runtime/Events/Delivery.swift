/// A message of a topic or a group for one actor, before it is sent.
@usableFromInline
struct Delivery: @unchecked Sendable {
    // SAFETY: the message was sent, and only the publisher's task uses a delivery.

    /// Makes the message's node for one of the membership's references. Called at most once for each delivery.
    @usableFromInline typealias MakeNode = (ActorCell) -> NodePointer

    private let membership: Membership
    private let makeNode: MakeNode
    /// Nil unless the message goes to a key, and the caller has asked for that key.
    private(set) var key: KeyID?

    @usableFromInline
    init(to membership: Membership, _ makeNode: @escaping MakeNode) {
        self.membership = membership
        self.makeNode = makeNode
    }

    @inlinable
    static func nodeMaker<Message>(_ message: Message) -> MakeNode {
        { [kept = Transferred(message)] in ActorRef($0).makeNode(kept.value) }
    }

    @usableFromInline
    mutating func findKey<Message>(of message: Message) { key = membership.route.addressee(of: message) }

    func send() { membership.send(node: makeNode(membership.actor)) }

    /// The actors whose handlers are in `sendWhenRoom`, with the number of their calls. They make no room meanwhile.
    ///
    /// No handler waits for one of these. So no cycle of waits can form: its last actor to enter finds the next here.
    private static let senders = Guarded([ObjectIdentifier: Int]())

    private static func count(_ change: Int, for sender: ActorCell?) {
        guard let id = sender.map(ObjectIdentifier.init) else { return }
        SimulatedEffect.record(.shares)
        senders.withLock { counts in
            let count = counts[id, default: 0] + change
            counts[id] = count == 0 ? nil : count
        }
    }

    private var isForSender: Bool {
        let id = ObjectIdentifier(membership.receiver)
        return Self.senders.withLock { $0[id] != nil }
    }

    /// Never inlined: the task may resume on another thread, and the compiler must not reuse the old thread's state.
    @inline(never)
    private func beginSend() throws -> PendingSend? { try membership.route.beginSend(makeNode(membership.route)) }

    /// Sends one after another. A receiver's error does not keep the others from getting their messages.
    ///
    /// Leaves the caller's Swift actor even if all have room, so that a loop of calls does not occupy it.
    static func sendWhenRoom(_ deliveries: [Delivery]) async throws {
        let sender = HandlerTask.current?.actor
        count(1, for: sender)
        defer { count(-1, for: sender) }
        var failure: (any Error)?
        for delivery in deliveries {
            do {
                guard let pending = try delivery.beginSend() else { continue }
                if sender != nil, delivery.isForSender { pending.queue() } else { try await pending.finish() }
            } catch SendError.ended(let reason) {
                // The receiver has left, which is no error of the caller.
                delivery.membership.route.resolved.warnOfRefusal(after: reason)
            } catch let error as CancellationError {
                throw error
            } catch {
                failure = failure ?? error
            }
        }
        if let failure { throw failure }
    }
}
