import ConclaveClusterState

/// The calls of a shard, or of one of its keys.
///
/// A key gets a route of its own if its former owner is slow to answer a call that `offer` or `sendWhenRoom` has
/// accepted. That key then waits for the answer, and the rest of the shard continues at the new owner.
struct RouteID: Hashable, Comparable {
    let shard: ShardID
    let key: ClusterName?

    func hash(into hasher: inout Hasher) {
        shard.hash(into: &hasher)
        key?.hash(into: &hasher)
    }

    static func < (a: Self, b: Self) -> Bool {
        guard a.shard == b.shard else { return a.shard < b.shard }
        guard let first = a.key, let second = b.key else { return b.key != nil }
        return first < second
    }
}

/// One router's calls for one `RouteID`. A pure value.
///
/// After a move, nothing goes to the new owner until each call at the old one has its outcome or is given up. The
/// refused calls then go first. So a move loses nothing and reorders nothing. Giving up is safe for the order too:
/// whatever the old owner has committed came before the move.
struct ShardRoute {
    /// Where the calls in flight went.
    private var target: (epoch: UInt64, owner: MembershipEntry)?
    /// The numbers of the calls that cannot leave yet.
    private(set) var waiting: [UInt64] = []
    private(set) var inFlightCount = 0
    /// The owner of this epoch has refused a call.
    private var refusedEpoch: UInt64 = 0
    /// When the router noticed that the target has lost the shard.
    private(set) var movedAt: Nanoseconds?

    var hasWaitingCalls: Bool { !waiting.isEmpty }
    var hasCallsInFlight: Bool { inFlightCount > 0 }

    func isAimed(at server: ServerProcess) -> Bool { target?.owner.holder == server }

    /// Whether calls may go to the owner of this epoch.
    func isOpen(epoch: UInt64) -> Bool { epoch > refusedEpoch && (inFlightCount == 0 || epoch == target?.epoch) }

    mutating func hold(_ number: UInt64) { waiting.append(number) }

    /// A call in flight has its outcome. Returns whether calls wait.
    mutating func recordOutcome(_ number: UInt64, wasRefused: Bool) -> Bool {
        precondition(inFlightCount > 0, "an outcome arrives on a route without calls in flight")
        inFlightCount -= 1
        if wasRefused {
            refusedEpoch = target?.epoch ?? 0
            waiting.append(number)
        }
        return hasWaitingCalls
    }

    /// Whether the calls in flight have waited long enough for an owner that has lost the shard.
    mutating func isOverdue(epoch: UInt64, _ ownership: Ownership, at now: Nanoseconds, timeout: Nanoseconds) -> Bool {
        guard let target, inFlightCount > 0, epoch != target.epoch else { return false }
        let since = movedAt ?? now
        movedAt = since
        return now >= since + timeout || ownership.membership(epoch: target.owner.epoch)?.phase == .suspended
    }

    /// Returns a route without calls, for a key that leaves this one. Pass the key's calls to its `adopt`.
    func branch() -> ShardRoute {
        var route = self
        route.waiting = []
        route.inFlightCount = 0
        return route
    }

    mutating func adopt(_ number: UInt64, isInFlight: Bool) {
        if isInFlight { inFlightCount += 1 } else { hold(number) }
    }

    /// Forgets the calls in flight. Their outcome is unknown.
    mutating func giveUp() { inFlightCount = 0 }

    mutating func removeWaiting(where isRemoved: (UInt64) -> Bool) -> [UInt64] {
        let removed = waiting.filter(isRemoved)
        if !removed.isEmpty { waiting.removeAll(where: Set(removed).contains) }
        return removed
    }

    /// Lets the waiting calls and `newCount` new ones go to this owner, and returns the waiting ones, which go first.
    /// Returns nil if none may go yet.
    mutating func dispatch(newCount: Int, epoch: UInt64, owner: MembershipEntry) -> [UInt64]? {
        guard isOpen(epoch: epoch) else { return nil }
        target = (epoch, owner)
        movedAt = nil
        inFlightCount += waiting.count + newCount
        return waiting.isEmpty ? [] : exchange(&waiting, with: []).sorted()
    }
}
