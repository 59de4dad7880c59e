import ConclaveClusterState

/// What a reader's type has failed to read in the states that the reader has passed. A pure value.
///
/// A type does not show the fields of its elements, or the cases of its enums. So a reader finds a change of those by
/// decoding the same states again, and comparing the summaries.
struct SkippedFields: Sendable {
    struct Summary: Equatable, Sendable {
        /// The type has read all earlier states completely.
        var firstStamp: Microseconds
        var digest: UInt64 = 0
    }

    static let limit = 4096

    private var hashes: Set<UInt64> = []
    /// Nil if the type has read everything.
    private(set) var summary: Summary?

    func beginning(at stamp: Microseconds) -> Self {
        var copy = self
        copy.summary?.firstStamp = stamp
        return copy
    }

    /// Call this in the order of the feed.
    mutating func add(_ changes: [StoredChanges.Change]) {
        for change in changes {
            for hash in change.unread where hashes.count < Self.limit && hashes.insert(hash).inserted {
                if summary == nil { summary = Summary(firstStamp: change.stored?.turnAt ?? 0) }
                summary?.digest &+= hash.mixed
            }
        }
    }
}
