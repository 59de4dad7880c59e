extension ActorCluster {
    /// The keys of a kind that have changed after a position, with their states. Works on every server.
    ///
    /// ```swift
    /// for try await page in cluster.changes(of: Order.self, after: try database.position()) {
    ///     try database.transaction {
    ///         for change in page.changes { try database.save(change.key, change.state) }
    ///         try database.save(position: page.end)
    ///     }
    /// }
    /// ```
    ///
    /// ``DurableChanges`` has the guarantees. From the first iteration of a kind on, the cluster records its deletions.
    /// This server need not host the type.
    ///
    /// - Parameters:
    ///   - type: the durable actors to follow.
    ///   - position: the `end` of the last page that the reader has applied. Nil begins with all stored keys.
    ///   - timeout: how long the first page waits for a majority.
    public func changes<Actor: DurableBehavior>(
        of type: Actor.Type,
        after position: String? = nil,
        timeout: Duration = .seconds(10)
    ) -> DurableChanges<Actor> {
        let kind = Actor.kind
        var stored = StoredChanges(
            durableActors,
            kind: kind,
            after: position,
            requiresKnownKind: false,
            timeout: timeout
        )
        stored.type = ReaderType(digest: { Actor.readerDigest }, decode: { [replica] in Actor.decode($0, in: replica) })
        return DurableChanges(stored: stored)
    }
}
