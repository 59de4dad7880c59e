import ConclaveClusterState

/// Tells without a load that a request id is new to an actor, as most are. A pure value.
///
/// It starts as a copy of the replica's tags. Within an epoch, only the actor's own turns add ids, and they all pass
/// through here.
struct RequestFilter: Sendable {
    /// With more tags, a search takes about as long as a load.
    private static let limit = 4096

    private var tags: [UInt16]
    /// The value at the time of the copy. The filter still has the ids that have expired since.
    let forgottenThrough: Microseconds

    /// Nil if the actor has too many ids.
    init?(_ log: RequestLog?, forgottenThrough: Microseconds) {
        tags = log?.tags ?? []
        self.forgottenThrough = forgottenThrough
        if isFull { return nil }
    }

    var isFull: Bool { tags.count > Self.limit }

    /// Returns false if the id may have been there before.
    @discardableResult
    mutating func insert(_ id: ClusterName) -> Bool {
        let tag = id.tag
        guard !tags.hasTag(tag) else { return false }
        tags.append(tag)
        return true
    }
}
