public import RaftCore

/// One join of one process, during which it may own names, singletons and shards. A server has at most one membership.
///
///     join → active → retiring → (leave)
///               ↓        ↓
///               suspended → (evict or leave)
///
/// An active membership may also leave. A suspended one never becomes active again: its server joins with a new epoch.
@usableFromInline
package struct MembershipEntry: Hashable, Sendable {
    @usableFromInline
    package enum Phase: UInt8, Sendable {
        case active = 1
        /// The server stops gracefully. It keeps its lease, but gets no more singletons.
        case retiring = 2
        /// The lease cannot be renewed, but may still be running.
        case suspended = 3
    }

    @usableFromInline package let server: NodeID
    @usableFromInline package let process: UInt64
    package let epoch: UInt64
    /// Stored, so that an eviction waits long enough even if the servers' options differ.
    package let leaseNanoseconds: Nanoseconds
    /// The highest ticket of an applied `register` or `release`. A command with a lower one was overtaken by its retry.
    var lastTicket: UInt64 = 0
    package var phase = Phase.active
    /// See `ActorClusterOptions.mayVote`.
    package var mayVote = true
}

/// The actor that has a name.
@usableFromInline
package struct NameBinding: Hashable, Sendable {
    package let epoch: UInt64
    package let token: UInt64
    package let address: StoredAddress
}

/// Where a singleton runs, and where it could.
@usableFromInline
package struct Placement: Hashable, Sendable {
    /// The epochs that have offered to run it. Invariant: ascending, not empty, and each has a membership.
    package var candidates: [UInt64]
    /// One of `candidates`. Nil if none of them is active.
    package var owner: UInt64?
    /// The fencing token of the latest owner.
    package var token: UInt64 = 0
    /// Empty until the owner has started its instance.
    package var address: StoredAddress = []
}

/// The memberships and singletons: the part of the state that each server follows. Small, and cheap to copy.
@usableFromInline
package struct Ownership: Hashable, Sendable {
    /// Invariant: ascending by epoch.
    package var memberships: [MembershipEntry]
    package var singletons: [ClusterName: Placement] = [:]
    /// The time of the last `restored` command.
    package var restoreTime: Microseconds?

    package init(memberships: [MembershipEntry] = []) { self.memberships = memberships }

    package func membership(of server: NodeID) -> MembershipEntry? { memberships.first { $0.server == server } }

    package func membership(epoch: UInt64?) -> MembershipEntry? { memberships.first { $0.epoch == epoch } }

    package func canTakeVote(_ server: NodeID) -> Bool {
        membership(of: server).map { $0.phase == .active && $0.mayVote } ?? false
    }

    /// The active candidate with the fewest singletons, and of those the oldest. Takes `avoided` only as a last resort.
    func bestOwner(among candidates: [UInt64], avoiding avoided: UInt64?) -> UInt64? {
        let active = candidates.filter { membership(epoch: $0)?.phase == .active }
        let ranks = active.map { epoch in
            (epoch == avoided ? 1 : 0, singletons.values.count { $0.owner == epoch }, epoch)
        }
        return ranks.min { $0 < $1 }?.2
    }

    /// The first active candidate that is younger than `previous`, or else the oldest.
    func nextOwner(among candidates: [UInt64], after previous: UInt64?) -> UInt64? {
        let active = candidates.filter { membership(epoch: $0)?.phase == .active }
        return active.first { $0 > previous ?? 0 } ?? active.first
    }
}
