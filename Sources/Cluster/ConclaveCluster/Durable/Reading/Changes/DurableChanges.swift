/// The changes of one kind of durable actor, in pages: see ``ActorCluster/changes(of:after:timeout:)``.
///
/// ```swift
/// var unpaid: [String: Order] = [:]
/// for try await page in cluster.changes(of: Order.self, after: nil) {
///     for change in page.changes {
///         let order = try change.state
///         unpaid[change.key] = order?.step == .charging ? order : nil
///     }
///     if page.isCurrent { show(unpaid) }
/// }
/// ```
///
/// - A reader that has applied all pages up to a current one has exactly the states of one moment. That moment is after
///   the iteration began.
/// - Keys arrive in the order of their last changes. A key that has changed ten times may arrive once.
/// - The first current page arrives even if it is empty, and however fast the kind changes. The sequence then waits for
///   further changes.
/// - If the type has changed since the position was made, keys arrive again, so that the copy gets the new fields.
/// - A slow reader delays no turn. It holds at most one state of each key.
///
/// The sequence ends only by an error. After `noMajority`, `timeout` or `stopped`, continue from the last position, on
/// any server. <doc:FeedRules> has the exact rules.
///
/// | error | when |
/// |---|---|
/// | `ClusterError` with `positionLost` | the position is too old, of another cluster or kind, or predates a restore |
/// | `noMajority`, `timeout` | the first page is late, or the reader has waited for 2 s without a majority |
/// | `invalid` | the position is damaged, or the kind is invalid |
/// | `limit`, `stopped` | too many kinds are followed, or too many readers wait; this server has stopped |
/// | `CancellationError` | the task is cancelled |
public struct DurableChanges<Actor: DurableBehavior>: AsyncSequence, Sendable {
    /// The last change of one key.
    public struct Change: Sendable {
        fileprivate let stored: StoredChanges.Change
        fileprivate let replica: LocalReplica

        /// The actor's key.
        public var key: String { stored.key }

        /// The key's state, or nil if the key was deleted. Each access gets a value of its own.
        ///
        /// - Throws: `ClusterError` with `incompatible` if this build cannot use the state. The sequence continues.
        public var state: Actor? {
            get throws {
                if let value = (stored.decoded as? DecodedState<Actor>)?.take() { return value }
                return try stored.stored.map { try Actor.read($0, of: stored.actor, in: replica) }
            }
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

        /// Waits for the next page, and decodes it in the caller's task. Returns nil only after it has thrown.
        public mutating func next() async throws -> Page? {
            guard let page = try await stored.next() else { return nil }
            let changes = page.changes.map { Change(stored: $0, replica: directory.access.replica) }
            return Page(changes: changes, end: page.end, isCurrent: page.isCurrent)
        }
    }

    let stored: StoredChanges

    /// Returns an iterator that begins at the position of the call.
    public func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(directory: stored.directory, stored: stored.makeAsyncIterator())
    }
}
