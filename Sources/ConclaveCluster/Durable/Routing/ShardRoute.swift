/// One router's letters for one shard, by number. A pure value; times are nanoseconds.
///
/// After a move, nothing goes to the new owner until each letter at the old one has its verdict or is given up. The
/// refused letters then go first. So a move loses nothing and reorders nothing. Giving up is safe for the order too:
/// whatever the old owner has committed came before the move.
struct ShardRoute {
    /// Empty arrays up to this size keep their memory.
    private static let keptCapacity = 16

    /// Where the letters in flight went.
    private(set) var target: (epoch: UInt64, owner: Tenure)?
    private var waiting: [UInt64] = []
    private var flying: [UInt64] = []
    /// The owner of this epoch has refused a letter.
    private var refusedEpoch: UInt64 = 0
    private var givesUpAt: UInt64?

    var isEmpty: Bool { waiting.isEmpty && flying.isEmpty }
    var hasWaitingLetters: Bool { !waiting.isEmpty }
    var hasLettersInFlight: Bool { !flying.isEmpty }

    mutating func add(_ number: UInt64) { waiting.append(number) }

    /// Returns false if the letter is not in flight.
    mutating func land(_ number: UInt64, wasRefused: Bool) -> Bool {
        guard let index = flying.firstIndex(of: number) else { return false }
        flying.remove(at: index)
        if flying.isEmpty, flying.capacity > Self.keptCapacity { flying = [] }
        if wasRefused {
            refusedEpoch = target?.epoch ?? 0
            waiting.append(number)
        }
        return true
    }

    /// Whether the letters in flight have waited long enough for an owner that has lost the shard.
    mutating func isOverdue(epoch: UInt64, _ ownership: Ownership, at now: UInt64, patience: UInt64) -> Bool {
        guard let target, !flying.isEmpty, epoch != target.epoch else { return false }
        let deadline = givesUpAt ?? now + patience
        givesUpAt = deadline
        return now >= deadline || ownership.tenure(epoch: target.owner.epoch)?.phase == .suspended
    }

    /// Removes the letters in flight. Their outcome is unknown.
    mutating func giveUp() -> [UInt64] { exchange(&flying, with: []).sorted() }

    mutating func removeWaiting(where isRemoved: (UInt64) -> Bool) -> [UInt64] {
        let removed = waiting.filter(isRemoved)
        if !removed.isEmpty { waiting.removeAll(where: Set(removed).contains) }
        return removed
    }

    /// Calls `send` for each letter that may go to this owner now, in order.
    mutating func depart(epoch: UInt64, owner: Tenure, _ send: (UInt64) -> Void) {
        guard !waiting.isEmpty, epoch > refusedEpoch, flying.isEmpty || epoch == target?.epoch else { return }
        (target, givesUpAt) = ((epoch, owner), nil)
        if waiting.count > 1 { waiting.sort() }
        for number in waiting {
            flying.append(number)
            send(number)
        }
        waiting.removeAll(keepingCapacity: waiting.capacity <= Self.keptCapacity)
    }
}
