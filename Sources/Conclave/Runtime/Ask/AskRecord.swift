internal import Synchronization

/// Tracks whether an actor answers quickly enough to borrow a task's thread.
///
/// A task that lends its thread can notice neither timeout nor cancellation, and Swift has only one such thread for
/// each processor. So an actor must first answer some asks quickly on its own system's threads.
struct AskRecord: Equatable, AtomicRepresentable {
    /// 0 if the actor may never use a task's thread. Otherwise 1, plus one for each quick answer, up to `best`.
    private var score: UInt8

    static let new = AskRecord(score: 1)
    static let refused = AskRecord(score: 0)

    /// Quick answers before the first loan.
    static var trial: UInt8 { 8 }
    /// Quick loans needed to offset a slow one. A busy machine preempts one in every few hundred loans.
    static var amends: UInt8 { 100 }
    /// Nanoseconds. The kernel rarely preempts a thread for longer, so a longer loan disqualifies the actor.
    static var longestPreemption: UInt64 { 20_000_000 }
    private static var best: UInt8 { new.score + trial + amends }

    private init(score: UInt8) { self.score = score }

    var isOnTrial: Bool { score > 0 && score <= Self.trial }
    var isTrusted: Bool { score > Self.trial }
    /// Whether another quick answer would change nothing.
    var isBest: Bool { score == Self.best }

    /// The actor has answered an ask within `AskRecord.limit`, wherever it ran.
    mutating func noteQuickAnswer() { if score > 0, score < Self.best { score += 1 } }

    /// The actor has kept a task's thread for longer than `AskRecord.limit`.
    mutating func noteSlowLoan(_ nanoseconds: UInt64) {
        score = score == Self.best && nanoseconds <= Self.longestPreemption ? score - Self.amends : 0
    }

    /// The longest quick answer in nanoseconds, the same as a batch's time limit.
    static var limit: UInt64 { BatchLimit.nanoseconds }

    static func encodeAtomicRepresentation(_ value: consuming AskRecord) -> UInt8.AtomicRepresentation {
        UInt8.encodeAtomicRepresentation(value.score)
    }
    static func decodeAtomicRepresentation(_ storage: consuming UInt8.AtomicRepresentation) -> AskRecord {
        AskRecord(score: UInt8.decodeAtomicRepresentation(storage))
    }
}
