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
    private enum Position {
        /// A call runs at once, unless a group is left.
        case current
        /// Only the calls of a group run.
        case behind
        /// Like `behind`, but no call can run before the inbox changes.
        case blocked
    }

    /// The oldest calls at the gate, held or waiting. While there are any, no other call runs.
    private struct Group {
        /// At least 1.
        var callCount: Int
        /// The last send that the calls wait for. Nil until their first load.
        var lastSend: UInt64?
    }

    private var position = Position.current
    /// Whether the last load has found sends, which may not all be handled. A resting gate keeps this.
    var hasSeenSends = false
    /// At least the calls at the gate that have arrived since the latest commit began.
    private var lateCount = 0
    private var group: Group?

    var isBehind: Bool { position != .current }

    var groupCount: Int { group?.callCount ?? 0 }

    var needsLoad: Bool { hasSeenSends || group != nil }

    /// How many of the waiting calls may try to run.
    func runnableCount(waiting: Int, held: @autoclosure () -> Int, hasMail: Bool) -> Int {
        switch (position, group) {
        case (.blocked, _) where !hasMail: 0
        case (_, let group?): group.callCount - held()
        case (.current, nil): waiting
        case (.behind, nil), (.blocked, nil): 0
        }
    }

    mutating func callArrived() { lateCount += 1 }

    mutating func commitBegan() { lateCount = 0 }

    mutating func leaveGroup(count: Int) {
        group?.callCount -= count
        if groupCount == 0 { group = nil }
    }

    /// The log or a load has shown that the calls must wait for sends.
    mutating func fallBehind() { position = .blocked }

    /// Call this if the gate is behind, the replica has applied or refused a commit, and no call is held or running.
    mutating func formGroup(waiting: Int) {
        guard group == nil else { return }
        if waiting > lateCount { group = Group(callCount: waiting - lateCount) }
        position = .behind
    }

    /// Takes the `DurableTable.awaitedSends` of a load. Returns the last send that its calls must wait for, if any.
    mutating func loaded(_ sends: ClosedRange<UInt64>?, hasCalls: Bool) -> UInt64? {
        hasSeenSends = sends != nil
        position = isBehind && hasSeenSends ? .behind : .current
        // A load without calls may have begun before the group was formed.
        guard hasCalls else { return nil }
        guard group != nil else { return sends?.upperBound }
        let last = group?.lastSend ?? sends?.upperBound ?? 0
        group?.lastSend = last
        return sends?.contains(last) == true ? last : nil
    }
}
