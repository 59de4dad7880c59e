import RaftCore

/// Pending commands from this server's clients. A pure value.
///
/// Each proposal belongs to one term. A leader uses its own term, and a follower names the term in its message. Leaders
/// of other terms refuse that message. Terms never decrease along the log. So when an entry of a later term is
/// committed, an earlier command that was not committed by then never will be. Such a command may be proposed again
/// without the risk of applying it twice.
struct PendingProposals<Completion> {
    struct Proposal {
        var payload: [UInt8]
        var completion: Completion
        /// The term in which the command was proposed. Nil while the command waits for a leader.
        var term: Term?
        /// When its client stops waiting, in ticks. Invariant: not earlier than for the previous proposal.
        var deadline: UInt64
    }

    /// A command of at most this size gets no extra time for its transfer.
    static var promptBytes: Int { 1 << 20 }

    /// By sequence number, starting with `firstSequence`. Nil if a command has ended.
    private var slots: [Proposal?] = []
    private var firstSequence: UInt64 = 1
    /// All slots before this one are nil.
    private var head = 0
    private(set) var count = 0
    private(set) var payloadBytes = 0
    private var committedTerm = Term.zero

    /// The number of slots, including those of finished commands.
    var slotCount: Int { slots.count }

    var nextSequence: UInt64 { firstSequence + UInt64(slots.count) }

    mutating func add(_ proposal: Proposal) {
        assert((slots.last ?? nil).map { $0.deadline <= proposal.deadline } ?? true, "deadlines must not go back")
        slots.append(proposal)
        count += 1
        payloadBytes += proposal.payload.count
    }

    /// Ends a committed command. Returns nil if its client has stopped waiting.
    mutating func complete(_ sequence: UInt64) -> Completion? {
        guard let slot = slot(sequence), let proposal = slots[slot] else { return nil }
        release(slot, proposal)
        return proposal.completion
    }

    /// Call this when an entry of `term` commits. Returns commands from earlier terms, which can no longer commit.
    mutating func lostCommands(committed term: Term) -> [UInt64] {
        guard term > committedTerm else { return [] }
        committedTerm = term
        return sequences { $0.term.map { $0 < term } ?? false }
    }

    func waiting() -> [UInt64] { sequences { $0.term == nil } }

    /// The first of these commands: at most `bound` bytes together, but at least one.
    func prefix(of sequences: [UInt64], upToBytes bound: Int) -> ArraySlice<UInt64> {
        var bytes = 0
        return sequences.prefix { sequence in
            let isFirst = bytes == 0
            bytes += payload(sequence)?.count ?? 0
            return isFirst || bytes <= bound
        }
    }

    func payload(_ sequence: UInt64) -> [UInt8]? { slot(sequence).flatMap { slots[$0]?.payload } }

    /// Changes a payload without copying it. Its length must stay the same.
    mutating func changePayload(_ sequence: UInt64, _ change: (inout [UInt8]) -> Void) {
        guard let slot = slot(sequence), var proposal = slots[slot].take() else { return }
        change(&proposal.payload)
        slots[slot] = proposal
    }

    /// Whether an unfinished command was last proposed in this term.
    func isProposed(_ sequence: UInt64, in term: Term) -> Bool {
        slot(sequence).flatMap { slots[$0] }.map { $0.term == term } ?? false
    }

    /// Sets the term in which a command was proposed. Nil marks the command as waiting.
    mutating func setTerm(_ sequence: UInt64, _ term: Term?) {
        if let slot = slot(sequence) { slots[slot]?.term = term }
    }

    /// Ends the commands whose deadline has passed. `mayBeDone` is true if the command may have been applied.
    /// - Parameter transfer: the term of a leader that is in contact, and the slowest link to allow for. A long command
    ///   of that term is probably still on its way, so it gets the time to send what exceeds `promptBytes`.
    /// - Parameter isAwaited: whether an overdue command with this payload continues to wait.
    mutating func expire(
        at now: UInt64,
        transfer: (term: Term, bytesPerTick: Int)? = nil,
        unless isAwaited: ([UInt8]) -> Bool = { _ in false }
    ) -> [(completion: Completion, mayBeDone: Bool)] {
        var expired: [(Completion, Bool)] = []
        // The oldest are first. Sequence numbers stay valid when `release` moves the slots.
        for sequence in firstSequence + UInt64(head)..<nextSequence {
            guard let slot = slot(sequence), let proposal = slots[slot] else { continue }
            guard proposal.deadline <= now else { break }
            if let transfer, proposal.term == transfer.term {
                let extraTicks = max(0, proposal.payload.count - Self.promptBytes) / transfer.bytesPerTick
                if now - proposal.deadline < extraTicks { continue }
            }
            if isAwaited(proposal.payload) { continue }
            expired.append((proposal.completion, proposal.term != nil))
            release(slot, proposal)
        }
        return expired
    }

    /// Ends proposed commands, because their outcome can no longer be seen.
    mutating func takeSubmitted(where isTaken: (_ payload: [UInt8]) -> Bool = { _ in true }) -> [Completion] {
        sequences { $0.term != nil && isTaken($0.payload) }.compactMap { complete($0) }
    }

    private func sequences(where isWanted: (Proposal) -> Bool) -> [UInt64] {
        (head..<slots.count).compactMap { slot in
            slots[slot].map(isWanted) == true ? firstSequence + UInt64(slot) : nil
        }
    }

    private func slot(_ sequence: UInt64) -> Int? {
        guard sequence >= firstSequence, sequence < nextSequence else { return nil }
        return Int(sequence - firstSequence)
    }

    private mutating func release(_ slot: Int, _ proposal: Proposal) {
        slots[slot] = nil
        count -= 1
        payloadBytes -= proposal.payload.count
        while head < slots.count, slots[head] == nil { head += 1 }
        // Removing from the front is O(n), so do it rarely.
        if head > 1024, head * 2 > slots.count {
            slots.removeFirst(head)
            firstSequence += UInt64(head)
            head = 0
        }
    }
}
