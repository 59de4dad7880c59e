import Synchronization

/// What a read of stored states needs. It is one object, so that a `DurableDirectory` is cheap to copy.
final class ReadAccess: Sendable {
    let local: LocalServer
    let localStatus: LocalStatus
    let replica: LocalReplica
    let registry: KindRegistry
    let coders: IsolatedCoders
    /// Counts the lookups that did not suspend. Relaxed: it only spaces their yields.
    let directReads = Atomic(0)

    init(
        _ local: LocalServer,
        _ localStatus: LocalStatus,
        _ replica: LocalReplica,
        _ registry: KindRegistry,
        _ coders: IsolatedCoders
    ) {
        self.local = local
        self.localStatus = localStatus
        self.replica = replica
        self.registry = registry
        self.coders = coders
    }
}
