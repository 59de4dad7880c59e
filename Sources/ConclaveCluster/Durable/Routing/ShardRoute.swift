/// One router's letters for one shard. A pure value; times are nanoseconds.
///
/// After a move, nothing goes to the new owner until each letter at the old one has its verdict or is given up. The
/// refused letters then go first. So a move loses nothing and reorders nothing. Giving up is safe for the order too:
/// whatever the old owner has committed came before the move.
struct ShardRoute {
    /// Where the letters in flight went.
    private var target: (epoch: UInt64, owner: MembershipEntry)?
    /// The numbers of the letters that cannot leave yet.
    private var waiting: [UInt64] = []
    private var flyingCount = 0
    /// The owner of this epoch has refused a letter.
    private var refusedEpoch: UInt64 = 0
    private var givesUpAt: UInt64?

    var hasWaitingLetters: Bool { !waiting.isEmpty }
    var hasLettersInFlight: Bool { flyingCount > 0 }

    func isAimed(at server: ServerProcess) -> Bool { target?.owner.holder == server }

    mutating func hold(_ number: UInt64) { waiting.append(number) }

    /// A letter in flight has its verdict. Returns whether letters wait.
    mutating func land(_ number: UInt64, wasRefused: Bool) -> Bool {
        flyingCount -= 1
        if wasRefused {
            refusedEpoch = target?.epoch ?? 0
            waiting.append(number)
        }
        return hasWaitingLetters
    }

    /// Whether the letters in flight have waited long enough for an owner that has lost the shard.
    mutating func isOverdue(epoch: UInt64, _ ownership: Ownership, at now: UInt64, patience: UInt64) -> Bool {
        guard let target, flyingCount > 0, epoch != target.epoch else { return false }
        let deadline = givesUpAt ?? now + patience
        givesUpAt = deadline
        return now >= deadline || ownership.membership(epoch: target.owner.epoch)?.phase == .suspended
    }

    /// Forgets the letters in flight. Their outcome is unknown.
    mutating func giveUp() { flyingCount = 0 }

    mutating func removeWaiting(where isRemoved: (UInt64) -> Bool) -> [UInt64] {
        let removed = waiting.filter(isRemoved)
        if !removed.isEmpty { waiting.removeAll(where: Set(removed).contains) }
        return removed
    }

    /// Lets the waiting letters and `newCount` new ones go to this owner, and returns the waiting ones, which go first.
    /// Returns nil if none may go yet.
    mutating func depart(newCount: Int, epoch: UInt64, owner: MembershipEntry) -> [UInt64]? {
        guard epoch > refusedEpoch, flyingCount == 0 || epoch == target?.epoch else { return nil }
        (target, givesUpAt) = ((epoch, owner), nil)
        flyingCount += waiting.count + newCount
        return waiting.isEmpty ? [] : exchange(&waiting, with: []).sorted()
    }
}
