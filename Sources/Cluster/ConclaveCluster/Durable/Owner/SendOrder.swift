/// Keeps the calls at one gate behind the sends that were committed before them. A pure value.
///
/// The owner's replica may lack such a send. Usually it does not, so a call runs at once, and its commit is refused if
/// the inbox has a send that the call has overtaken.
///
/// A steady stream of sends would refuse each commit. So a gate that has fallen *behind* its sends works in groups. The
/// result of any commit proves that the replica has all that was committed before that commit began. The calls that
/// had arrived by then form the *group*. They wait for the sends of the next load and for no later ones, and their
/// commits need no check. The gate is no longer behind when a load finds no send.
struct SendOrder: Sendable {
    /// The oldest calls at the gate, held or waiting. While there are any, no other call runs.
    private(set) var groupCount = 0
    /// The last send that the group waits for. Nil until its first load.
    private var groupFollows: UInt64?
    /// At least the calls at the gate that have arrived since the latest commit began.
    private var lateCount = 0
    private(set) var isBehind = false
    /// Whether the last load has found sends, which may not all be handled. A resting gate keeps this.
    var hasSeenSends = false
    /// Whether the last load has found that the calls cannot run before the inbox changes.
    private var isBlocked = false

    var needsLoad: Bool { hasSeenSends || groupCount > 0 }

    /// How many of the waiting calls may try to run.
    func runnableCount(waiting: Int, held: @autoclosure () -> Int, hasMail: Bool) -> Int {
        if isBlocked, !hasMail { return 0 }
        if groupCount > 0 { return groupCount - held() }
        return isBehind ? 0 : waiting
    }

    mutating func callArrived() { lateCount += 1 }

    mutating func commitBegan() { lateCount = 0 }

    mutating func leaveGroup(count: Int) { groupCount -= count }

    /// The log or a load has shown that the calls must wait for sends.
    mutating func fallBehind() {
        isBehind = true
        isBlocked = true
    }

    /// Call this when the replica has applied a commit or refused it, and no call is held or running.
    mutating func formGroup(waiting: Int) {
        guard groupCount == 0 else { return }
        groupCount = max(0, waiting - lateCount)
        groupFollows = nil
        isBlocked = false
    }

    /// Takes the `DurableTable.awaitedSends` of a load. Returns the last send that its calls must wait for, if any.
    mutating func loaded(_ sends: ClosedRange<UInt64>?, hasCalls: Bool) -> UInt64? {
        isBlocked = false
        hasSeenSends = sends != nil
        if sends == nil { isBehind = false }
        // A load without calls may have begun before the group was formed.
        guard hasCalls else { return nil }
        guard groupCount > 0 else { return sends?.upperBound }
        let last = groupFollows ?? sends?.upperBound ?? 0
        groupFollows = last
        return sends?.contains(last) == true ? last : nil
    }
}
