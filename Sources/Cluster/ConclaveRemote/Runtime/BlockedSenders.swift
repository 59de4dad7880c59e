import Conclave

/// Why a session cannot queue a message now.
enum Shortage: Int, CaseIterable {
    /// Too many bytes of small records wait.
    case queue
    /// Too many bytes wait in lanes.
    case lanes
    /// The peer owes too many replies.
    case replies
}

/// A task in `sendWhenRoom`.
final class WaitingSender: @unchecked Sendable {
    // SAFETY: the lock of the session guards the variables. The rest is constant.
    enum Outcome {
        case waiting
        case sent
        case ended(ExitReason)
    }

    let outgoing: OutgoingMessage
    let kind: MessageHeader.Kind
    let original: Original
    /// Has no elements, and ends with the wait.
    let signal = AsyncStream<Never>.makeStream()
    fileprivate(set) var outcome = Outcome.waiting
    /// The position in the order of arrival.
    fileprivate var number: UInt64 = 0
    /// Nil while it waits for a credit. Otherwise a waiting send has its credit.
    fileprivate var shortage: Shortage?
    fileprivate var ticket = 0

    init(_ outgoing: OutgoingMessage, _ kind: MessageHeader.Kind, to original: Original) {
        self.outgoing = outgoing
        self.kind = kind
        self.original = original
    }

    func wake() { signal.continuation.finish() }
}

/// Senders in order of arrival, of which any can leave. Each operation takes constant time on average.
struct WaitingLine {
    private var senders: [Int: WaitingSender] = [:]
    /// Invariant: the first is in `senders`.
    private var tickets = 0..<0

    var first: WaitingSender? { tickets.isEmpty ? nil : senders[tickets.lowerBound] }

    fileprivate mutating func append(_ sender: WaitingSender) {
        sender.ticket = tickets.upperBound
        senders[sender.ticket] = sender
        tickets = tickets.lowerBound..<sender.ticket + 1
    }

    fileprivate mutating func remove(_ sender: WaitingSender) {
        senders[sender.ticket] = nil
        tickets = tickets.drop { senders[$0] == nil }
    }
}

/// The waiting senders of one session.
///
/// A waiting send first needs a credit, and waits in the line of its original. Then a sender waits in the line of
/// whatever the session lacks. Only the first sender of a line is tried, so the work does not depend on how many wait.
struct BlockedSenders {
    private var lines = Shortage.allCases.map { _ in WaitingLine() }
    private var lastNumber: UInt64 = 0
    private(set) var count = 0

    func first(lacking shortage: Shortage) -> WaitingSender? { lines[shortage.rawValue].first }

    /// The session must then try the senders that lack `queue`.
    mutating func add(_ sender: WaitingSender) {
        lastNumber += 1
        count += 1
        sender.number = lastNumber
        sender.original.waiters[sender.number] = sender
        guard sender.kind == .waitingSend else { return enter(sender, .queue) }
        sender.original.creditWaiters.append(sender)
        grantCredits(of: sender.original)
    }

    mutating func move(_ sender: WaitingSender, to shortage: Shortage) {
        leaveLine(sender)
        enter(sender, shortage)
    }

    mutating func recordSent(_ sender: WaitingSender) { remove(sender, .sent) }

    /// Removes a sender whose task is cancelled. The session must then try the senders that lack `queue`.
    mutating func withdraw(_ sender: WaitingSender) {
        remove(sender, .waiting)
        if sender.kind == .waitingSend, sender.shortage != nil { returnCredit(of: sender.original) }
    }

    /// The session must then try the senders that lack `queue`.
    mutating func returnCredit(of original: Original) {
        if original.creditsTaken > 0 { original.creditsTaken -= 1 }
        grantCredits(of: original)
    }

    /// Ends the original. Returns its senders, which the caller must wake.
    mutating func end(_ original: Original, _ reason: ExitReason) -> [WaitingSender] {
        original.endReason = reason
        let senders = original.waiters.inOrder
        for sender in senders { remove(sender, .ended(reason)) }
        return senders
    }

    private mutating func grantCredits(of original: Original) {
        while original.creditsTaken < original.address.credits, let next = original.creditWaiters.first {
            original.creditsTaken += 1
            move(next, to: .queue)
        }
    }

    private mutating func enter(_ sender: WaitingSender, _ shortage: Shortage) {
        sender.shortage = shortage
        lines[shortage.rawValue].append(sender)
    }

    private mutating func leaveLine(_ sender: WaitingSender) {
        guard let shortage = sender.shortage else { return sender.original.creditWaiters.remove(sender) }
        lines[shortage.rawValue].remove(sender)
    }

    private mutating func remove(_ sender: WaitingSender, _ outcome: WaitingSender.Outcome) {
        leaveLine(sender)
        sender.original.waiters[sender.number] = nil
        sender.outcome = outcome
        count -= 1
    }
}
