import Conclave
import Synchronization

/// Passes a store's events to the connections of subscribers.
///
/// This is a lock and not an actor, because the reply to PUBLISH needs the number of receivers while the entry is
/// applied. Messages wait in the table and not in mailboxes, so that their memory has a limit.
final class MessageHub: StoreListener {
    private struct State {
        var table: SubscriptionTable
        var keyEvents = KeyEventSelection()
        /// The connected clients that have ever subscribed or unsubscribed.
        var addresses: [UInt64: ClientAddress] = [:]
        /// Set while the watchdog waits for a subscriber.
        var watchdog: ActorRef<SubscriberWatchdog.Message>?
    }

    private let state: Mutex<State>
    /// Relaxed, because a write that follows a subscription reaches the applier through a mailbox, which orders them.
    private let isWatchingKeys = Atomic(false)

    private let isRepeatable: Bool

    /// - Parameters:
    ///   - totalLimitBytes: see `SubscriptionTable`.
    ///   - isRepeatable: whether to notify clients in the order of their IDs, as a simulation needs.
    init(totalLimitBytes: Int, isRepeatable: Bool) {
        state = Mutex(State(table: SubscriptionTable(totalLimitBytes: totalLimitBytes)))
        self.isRepeatable = isRepeatable
    }

    // MARK: For the store

    var wantsKeyEvents: Bool { isWatchingKeys.load(ordering: .relaxed) }

    @discardableResult
    func deliver(_ event: StoreEvent) -> Int {
        update { state in
            switch event {
            case .message(let channel, let payload): state.table.publish(payload, to: channel)
            case .key(let event, let key):
                state.keyEvents.messages(event, key).reduce(0) { $0 + state.table.publish($1.payload, to: $1.channel) }
            }
        }
    }

    func select(_ keyEvents: KeyEventSelection) { update { $0.keyEvents = keyEvents } }

    func eventsWereSkipped() { dropAllSubscribers() }

    // MARK: For the settings

    var keyEvents: KeyEventSelection { state.withLock { $0.keyEvents } }

    // MARK: For the watchdog

    func dropAllSubscribers() { update { $0.table.dropAllSubscribers() } }

    /// If there are no subscribers, the next subscription wakes the watchdog.
    func hasSubscribers(orWake watchdog: ActorRef<SubscriberWatchdog.Message>) -> Bool {
        state.withLock { state in
            state.watchdog = state.table.hasSubscriptions ? nil : watchdog
            return state.table.hasSubscriptions
        }
    }

    // MARK: For the connections

    func read<Value: Sendable>(_ body: (SubscriptionTable) -> Value) -> Value { state.withLock { body($0.table) } }

    func follow(_ settings: ServerSettings) {
        update { state in
            state.table.backlogLimitBytes = settings.subscriberBacklogBytes > 0 ? settings.subscriberBacklogBytes : .max
        }
    }

    /// Returns the confirmations that the client must send.
    /// - Parameter takesMessages: whether the result starts with all messages from before the change.
    func apply(_ change: SubscriptionChange, for client: ConnectedClient, takesMessages: Bool) -> [RESPReply] {
        let (pushes, watchdog) = update { state in
            state.addresses[client.id] = client.address
            let earlier = takesMessages ? state.table.takeMessages(for: client.id, upTo: .max) : []
            return (earlier + state.table.apply(change, for: client.id), state.watchdog.take())
        }
        watchdog?.send(.subscriberArrived)
        return pushes
    }

    func takeAllMessages(for client: UInt64) -> [RESPReply] {
        state.withLock { $0.table.takeMessages(for: client, upTo: .max) }
    }

    func takeMessages(for client: UInt64) -> [RESPReply] { state.withLock { $0.table.takeMessages(for: client) } }

    func reset(_ client: UInt64) { update { $0.table.reset(client) } }

    /// Ends the subscriptions of a client that is about to be disconnected.
    func drop(_ client: UInt64) {
        update { state in
            if state.addresses[client] != nil { state.table.drop(client) }
        }
    }

    func remove(_ client: UInt64) {
        update { state in
            if state.addresses.removeValue(forKey: client) != nil { state.table.remove(client) }
        }
    }

    /// Changes the state, then carries out the table's actions outside the lock.
    private func update<Value: Sendable>(_ change: (inout State) -> Value) -> Value {
        var sends: [(ClientAddress?, ClientConnectionMessage)] = []
        let value = state.withLock { state in
            let value = change(&state)
            isWatchingKeys.store(state.table.hasSubscriptions && state.keyEvents.selectsChannels, ordering: .relaxed)
            let actions = state.table.takeActions()
            for action in isRepeatable ? actions.sorted() : actions {
                switch action {
                case .wake(let client): sends.append((state.addresses[client], .messagesWaiting))
                case .disconnect(let client): sends.append((state.addresses[client], .disconnect))
                case .evict(let client, let reason): sends.append((state.addresses[client], .evict(reason)))
                }
            }
            return value
        }
        for (address, message) in sends { address?.send(message) }
        return value
    }
}
