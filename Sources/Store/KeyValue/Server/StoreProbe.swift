/// Lets a simulation observe the store of a `KeyValueMachine`, and plant bugs in it.
package protocol StoreProbe: Sendable {
    /// Replaces `KeyValueStore.apply(batch:wantsReplies:)`, and must call it.
    func apply(_ batch: Bytes, to store: inout KeyValueStore, wantsReplies: Bool) throws -> [RESPReply]

    /// A snapshot has replaced the store.
    func restored(_ store: KeyValueStore)

    /// Nil, unless a planted bug answers the query. Called only if a key has a deadline. `now` is the server's time.
    func answer(_ query: [KeyValueRead], from store: KeyValueStore, now: UnixMilliseconds) -> [RESPReply]?

    /// False plants a bug: a snapshot does not disconnect the subscribers.
    var reportsSkippedEvents: Bool { get }
}
