// Passes committed entries to the state machine, no faster than it applies them.

extension RaftCore {
    /// Reports that the state machine has reached `index`, by applying entries or from a snapshot. Idempotent.
    package mutating func applied(_ index: LogIndex) {
        guard index > appliedIndex else { return }
        precondition(index <= handedToApply, "\(index) was applied, and only \(handedToApply) handed over")
        unappliedBytes -= log.payloadBytes(behind: appliedIndex, upTo: index)
        appliedIndex = index
    }

    /// Whether the unapplied backlog exceeds half its limit. The owner should call `applied` soon.
    package var isHalfUnapplied: Bool {
        2 * (handedToApply - appliedIndex) > limits.unappliedEntries || 2 * unappliedBytes > limits.unappliedBytes
    }

    private var hasCapacityToApply: Bool {
        handedToApply - appliedIndex < limits.unappliedEntries && unappliedBytes < limits.unappliedBytes
    }

    /// Whether `takeCommitted` would return entries.
    var mayApply: Bool { handedToApply < commitIndex && hasCapacityToApply }

    /// Whether committed entries wait for the state machine.
    var isApplyingLate: Bool { handedToApply < commitIndex && !hasCapacityToApply }

    /// The next committed entries, as many as the limits allow.
    mutating func takeCommitted() -> [LogEntry] {
        guard mayApply else { return [] }
        let available = limits.unappliedEntries - (handedToApply - appliedIndex)
        let batch = log.batch(
            from: handedToApply.next,
            count: min(commitIndex - handedToApply, available, limits.committedPerOutput),
            bytes: limits.unappliedBytes - unappliedBytes
        )
        handedToApply = handedToApply + batch.entries.count
        unappliedBytes += batch.bytes
        return batch.entries
    }

    /// A snapshot replaces the state machine and the entries passed to it.
    mutating func beginApplying(behind index: LogIndex) {
        handedToApply = index
        appliedIndex = index
        unappliedBytes = 0
    }
}
