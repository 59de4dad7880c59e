/// The limits of feeds. Only simulations change them, for all servers alike.
package struct FeedLimits: Sendable {
    /// How long the record of a deletion stays: 40 days. A change needs a new `StoredVersion`.
    static let deletionTime = Microseconds(count: 40 * 86_400_000_000)
    /// One command removes at most this many expired records of a kind, so that it does not hold up the log.
    static let expiriesPerCommand = 10_000
    /// A page ends with the state that reaches this size.
    package static let pageBytes = 1 << 20

    package var pageChanges = 1000
    /// The maximum number of changes in `Feed.recent`.
    package var recentChanges = 32_768
    /// The maximum size of the records of one kind's deletions. It decides what commands do.
    package var deletionBytes = 128 << 20

    package init() {}

    /// What a kind keeps of them while a server is short of memory.
    var reservedDeletionBytes: Int { deletionBytes / 32 }
}

/// The last change of one key. Ordered by its place alone.
@frozen
@usableFromInline
package struct KeyChange: Comparable, Sendable {
    /// The stamp of the command, and the key.
    @usableFromInline package let place: Timed<ClusterName>
    /// Nil for a deletion.
    @usableFromInline package var state: StoredState?

    @inlinable
    package init(place: Timed<ClusterName>, state: StoredState? = nil) {
        self.place = place
        self.state = state
    }

    @inlinable package static func == (a: Self, b: Self) -> Bool { a.place == b.place }

    @inlinable package static func < (a: Self, b: Self) -> Bool { a.place < b.place }
}

/// What the table keeps of one followed kind. A pure value.
///
/// Each key has at most one last change: a state with its `turnAt`, or the record of its deletion.
package struct Feed: Sendable {
    /// Tells this feed from those of other kinds and clusters.
    package let id: UInt64
    /// The stamp of the last command that has changed the kind, or that has begun the feed. No change is later.
    package private(set) var changedAt: Microseconds
    /// The stamp of the latest deletion whose record was dropped, or 0.
    package private(set) var droppedThrough: Microseconds
    /// Invariant: none of these keys has a state.
    package private(set) var deletions = DueQueue()
    private(set) var deletionBytes = 0
    package internal(set) var gaps = FeedGaps()

    // No snapshot has these, and no command's result depends on them.

    /// Invariant: it has each last change that is later than `recentAfter`. Older ones need a scan of the kind.
    package private(set) var recent = SortedSet<KeyChange>()
    package private(set) var recentAfter: Microseconds

    init(id: UInt64, changedAt: Microseconds, droppedThrough: Microseconds = 0) {
        self.id = id
        self.changedAt = changedAt
        self.droppedThrough = droppedThrough
        recentAfter = changedAt
    }

    /// It decides what commands do, so it is part of the format, and no `MemoryCost`.
    static func deletionBytes(of key: ClusterName) -> Int { 128 + key.count }

    /// When the oldest record expires.
    var expiresAt: Microseconds? { deletions.next.map { $0 + FeedLimits.deletionTime } }

    mutating func record(_ change: DurableTable.Replacement, at stamp: Microseconds, _ limits: FeedLimits) {
        guard change.old != nil || change.new != nil else { return }
        let actor = change.actor
        gaps.end(before: stamp)
        changedAt = stamp
        if let old = change.old { removeRecent(actor.key, at: old.turnAt) } else { removeDeletion(of: actor) }
        addRecent(KeyChange(place: Timed(time: stamp, value: actor.key), state: change.new), limits)
        guard change.new == nil else { return }
        addDeletion(of: actor, at: stamp)
        dropDeletions(keepingBytes: limits.deletionBytes)
    }

    mutating func beginGap() { gaps.begin(after: changedAt) }

    // MARK: Deletions

    /// - Precondition: the key has no record.
    mutating func addDeletion(of actor: ActorKey, at stamp: Microseconds) {
        deletions.add(actor, at: stamp)
        deletionBytes += Self.deletionBytes(of: actor.key)
    }

    mutating func dropDeletions(keepingBytes limit: Int) { while deletionBytes > limit { dropOldestDeletion() } }

    mutating func dropExpiredDeletions(at now: Microseconds) {
        for _ in 0..<FeedLimits.expiriesPerCommand {
            guard now >= expiresAt ?? .max else { return }
            dropOldestDeletion()
        }
    }

    private mutating func dropOldestDeletion() {
        guard let actor = deletions.first, let stamp = deletions.next else {
            preconditionFailure("\(deletionBytes) bytes are counted for no record of a deletion")
        }
        droppedThrough = stamp
        removeDeletion(of: actor)
    }

    private mutating func removeDeletion(of actor: ActorKey) {
        guard let stamp = deletions.times(in: actor.shard)[actor.key] else { return }
        deletions.remove(actor)
        deletionBytes -= Self.deletionBytes(of: actor.key)
        removeRecent(actor.key, at: stamp)
    }

    // MARK: Recent changes

    private mutating func addRecent(_ change: KeyChange, _ limits: FeedLimits) {
        // One import may have more keys than the limit.
        guard change.place.time > recentAfter else { return }
        recent.insert(change)
        guard recent.count > limits.recentChanges, let oldest = recent.first else { return }
        recent.remove(oldest)
        recentAfter = oldest.place.time
    }

    private mutating func removeRecent(_ key: ClusterName, at stamp: Microseconds) {
        if stamp >= recentAfter { recent.remove(KeyChange(place: Timed(time: stamp, value: key))) }
    }
}
