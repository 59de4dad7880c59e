/// Lets a simulation observe the store of a `KeyValueMachine`, and change the batches that it applies.
package protocol StoreProbe: Sendable {
    /// Replaces `KeyValueStore.apply(batch:wantsReplies:)`, and must call it.
    func apply(_ batch: Bytes, to store: inout KeyValueStore, wantsReplies: Bool) throws -> [RESPReply]

    /// A snapshot has replaced the store.
    func restored(_ store: KeyValueStore)
}
