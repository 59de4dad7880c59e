extension ActorCluster {
    /// The keys of a kind that have changed after a position, with their states. Works on every server.
    ///
    ///     for try await page in cluster.changes(of: Order.self, after: try database.position()) {
    ///         try database.transaction {
    ///             for change in page.changes { try database.save(change.key, change.state) }
    ///             try database.save(position: page.end)
    ///         }
    ///     }
    ///
    /// ``DurableChanges`` has the guarantees. From the first iteration of a kind on, the cluster records its deletions,
    /// and cannot return to release 0.5.0. This server need not host the type.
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
        let stored = StoredChanges(
            durableActors,
            kind: kind,
            after: position,
            requiresKnownKind: false,
            timeout: timeout
        )
        return DurableChanges(stored: stored)
    }
}

/// The changes of one kind of durable actor, in pages: see ``ActorCluster/changes(of:after:timeout:)``.
///
/// - A reader that has applied all pages up to a current one has exactly the states of one moment. That moment is after
///   the iteration began.
/// - Keys arrive in the order of their last changes. A key that has changed ten times may arrive once.
/// - The first current page arrives even if it is empty, and however fast the kind changes. The sequence then waits for
///   further changes.
/// - A slow reader delays no turn. It holds at most one state of each key.
///
/// The sequence ends only by an error. After `noMajority`, `timeout` or `stopped`, continue from the last position, on
/// any server. <doc:ClusterRules> has the exact rules.
///
/// | error | when |
/// |---|---|
/// | `ClusterError` with `positionLost` | the position is too old, of another cluster or kind, or predates a restore |
/// | `noMajority`, `timeout` | the first page is late, or the reader has waited for 2 s without a majority |
/// | `incompatible` | the kind is not followed yet, and a member is down or runs release 0.5.0 or older |
/// | `invalid` | the position is damaged, or the kind is invalid |
/// | `limit`, `stopped` | too many kinds are followed, or too many readers wait; this server has stopped |
/// | `CancellationError` | the task is cancelled |
public struct DurableChanges<Actor: DurableBehavior>: AsyncSequence, Sendable {
    /// The last change of one key.
    public struct Change: Sendable {
        fileprivate let stored: StoredChanges.Change
        fileprivate let recordedFields: Set<UInt64>

        /// The actor's key.
        public var key: String { stored.key }

        /// The key's state, or nil if the key was deleted. Each access decodes it, in the caller's task.
        ///
        /// - Throws: `ClusterError` with `incompatible` if this build cannot use the state. The sequence continues.
        public var state: Actor? {
            get throws { try stored.stored.map { try Actor.read($0, of: stored.actor, recorded: recordedFields) } }
        }

        /// The stored form as JSON, also if this build cannot use it. Nil if the key was deleted.
        ///
        /// It has each `Date` as its seconds since 2001, and each `Decimal` as a number.
        public var storedJSON: String? { stored.storedJSON }
    }

    /// Up to 1,000 changes of distinct keys. It ends early with the state that reaches 1 MiB.
    public struct Page: Sendable {
        /// The oldest first.
        public let changes: [Change]
        /// The position after this page: at most 600 letters and digits. Store it together with the changes.
        public let end: String
        /// Whether a reader that has applied this page has exactly the states of one moment.
        public let isCurrent: Bool
    }

    /// One reader. It begins with the first call of `next`.
    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate let directory: DurableDirectory
        fileprivate var stored: StoredChanges.AsyncIterator

        /// Waits for the next page. Returns nil only after it has thrown.
        public mutating func next() async throws -> Page? {
            guard let page = try await stored.next() else { return nil }
            let version = UInt64(clamping: Actor.version)
            let fields = page.changes.first.map { directory.parts.recordedFields(of: $0.kind, version: version) } ?? []
            let changes = page.changes.map { Change(stored: $0, recordedFields: fields) }
            return Page(changes: changes, end: page.end, isCurrent: page.isCurrent)
        }
    }

    fileprivate let stored: StoredChanges

    /// Returns an iterator that begins at the position of the call.
    public func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(directory: stored.directory, stored: stored.makeAsyncIterator())
    }
}
