/// A server's own data directory. An id can be reused, so only an id and a directory identify a server (rule P43).
package struct DataDirectory: Hashable, Sendable {
    /// A random number from when the directory was created.
    package let incarnation: UInt64
    /// Whether the directory was added to a running cluster. It then never passes for a founder.
    package var isJoiner: Bool

    package init(incarnation: UInt64, isJoiner: Bool) {
        self.incarnation = incarnation
        self.isJoiner = isJoiner
    }

    package func isNamed(by listing: Listing) -> Bool { listing == .founder ? !isJoiner : listing.allows(incarnation) }
}

/// Which data directory an id stands for.
package enum Listing: Hashable, Sendable {
    /// Any directory: the id belongs to no member, or to a learner that is not recorded yet.
    case unrecorded
    /// A voter that is not recorded. It is a founder, because a leader records a learner before it promotes it.
    case founder
    case recorded(incarnation: UInt64)

    /// Nil unless the directory is recorded.
    package var incarnation: UInt64? { if case .recorded(let incarnation) = self { incarnation } else { nil } }

    /// False if another directory is recorded. Only a directory itself knows whether it is a founder's.
    package func allows(_ other: UInt64?) -> Bool { other == nil || incarnation == nil || incarnation == other }
}

extension Configuration {
    /// What this configuration alone says. A running server may know more: see `RaftCore.expectedDirectory(of:)`.
    package func listing(of id: NodeID) -> Listing {
        if let incarnation = record(of: id)?.incarnation { return .recorded(incarnation: incarnation) }
        return isVoter(id) ? .founder : .unrecorded
    }
}
