/// Lets a simulation observe the store of a `KeyValueMachine`, and change its batches and answers.
package protocol StoreProbe: Sendable {
    /// Replaces `KeyValueStore.apply(batch:wantsReplies:)`, and must call it.
    func apply(_ batch: Bytes, to store: inout KeyValueStore, wantsReplies: Bool) throws -> [RESPReply]

    /// Returns the answers that the caller gets.
    func willAnswer(_ query: [KeyValueRead], with answers: [RESPReply]) -> [RESPReply]

    /// A snapshot has replaced the store.
    func restored(_ store: KeyValueStore)
}

extension SharedStoreState {
    /// Plants a bug: the listener does not learn that a snapshot has replaced the store. Only simulations call this.
    package func hideSkippedEvents() { if let listener { listen(SkipHidingListener(listener)) } }
}

private final class SkipHidingListener: StoreListener {
    private let listener: any StoreListener

    init(_ listener: any StoreListener) { self.listener = listener }

    var wantsKeyEvents: Bool { listener.wantsKeyEvents }

    func deliver(_ event: StoreEvent) -> Int { listener.deliver(event) }

    func select(_ keyEvents: KeyEventSelection) { listener.select(keyEvents) }

    func eventsWereSkipped() {}
}
