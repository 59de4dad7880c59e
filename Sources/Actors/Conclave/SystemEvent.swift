/// A message that no actor received.
public struct DeadLetter: Sendable {
    /// The type of the message, which has itself been destroyed.
    public let messageType: Any.Type
    /// The path of the actor it was sent to.
    public let recipient: String
    /// The path of the actor that sent it, if known.
    public let sender: String?
    /// Why it was not received.
    public let reason: Reason

    /// Why it was not received.
    public enum Reason: Sendable {
        /// The recipient had already ended, or ended before it received the message.
        ///
        /// A message that could not travel between servers has the reason `failed`, although its recipient lives.
        case ended(ExitReason)
        /// The recipient's mailbox was full and applied this overflow rule.
        case mailboxFull(Mailbox.Overflow)
        /// It was queued when the recipient restarted with `discardMailbox`.
        case recipientRestarted
        /// Abandoned code sent it: see `SystemEvent.handlerOverdue`.
        case senderAbandoned
    }
}

/// An event that an operator may want to see or count.
///
/// ```swift
/// system.onEvent { event in
///     switch event {
///     case .restartIntensityExceeded(let path, let child): logger.critical("\(path) gave up over \(child)")
///     default: break
///     }
/// }
/// ```
public enum SystemEvent: Sendable {
    case deadLetter(DeadLetter)
    /// A handler or a hook threw.
    case actorFailed(path: String, error: any Error)
    /// A new incarnation has started; `restarts` counts this actor's restarts.
    case actorRestarted(path: String, restarts: Int)
    /// A failed actor waits for this long before its next start.
    case restartDelayed(path: String, by: Duration)
    /// An actor has ended and is not restarted.
    case actorStopped(path: String, reason: ExitReason)
    /// A message found a bounded mailbox full, bringing this actor's total to `overflows`.
    case mailboxOverflowed(path: String, Mailbox.Overflow, overflows: Int)
    /// A handler has held its worker for longer than the system's watchdog allows.
    case workerBlocked(BlockedWorker)
    /// `child` may be restarted only `left` more times before it exceeds its restart intensity.
    case restartsNearlyUsedUp(path: String, child: String, left: Int)
    /// A child of a `DynamicSupervisor` failed too often and is not restarted, while its siblings keep running.
    case restartsUsedUp(path: String, child: String)
    /// A handler or hook had not returned when its actor should have ended.
    case handlerOverdue(OverdueHandler)
    /// A parent ends because a child failed too often.
    case restartIntensityExceeded(path: String, child: String)
}

extension DeadLetter.Reason: CustomStringConvertible {
    /// A human-readable description.
    public var description: String {
        switch self {
        case .ended(let reason): "ended(\(reason))"
        case .mailboxFull(let overflow): "mailboxFull(\(overflow))"
        case .recipientRestarted: "recipientRestarted"
        case .senderAbandoned: "senderAbandoned"
        }
    }
}

extension SystemEvent: CustomStringConvertible {
    /// A human-readable description.
    public var description: String {
        switch self {
        case .deadLetter(let letter): "\(letter)"
        case .actorFailed(let path, let error): "\(path) failed: \(error)"
        case .actorRestarted(let path, let restarts): "\(path) was restarted for the \(ordinal(restarts)) time"
        case .restartDelayed(let path, let delay): "\(path) will be restarted in \(delay)"
        case .actorStopped(let path, let reason): "\(path) ended: \(reason)"
        case .mailboxOverflowed(let path, let overflow, let overflows):
            "the mailbox of \(path) was full for the \(ordinal(overflows)) time: \(overflow)"
        case .workerBlocked(let worker):
            "\(worker.actor?.forLog ?? "a task") has kept its thread from other actors for too long. "
                + "Put code that blocks or computes for long into context.blocking"
        case .restartsNearlyUsedUp(let path, let child, let left):
            "\(child) fails often: after \(left == 0 ? "one more failure" : "\(left + 1) more failures") "
                + "\(path == "/" ? "the system" : path) gives up"
        case .restartsUsedUp(let path, let child):
            "\(path) no longer restarts \(child), which failed too often; its siblings keep running"
        case .restartIntensityExceeded("/", let child):
            "the system ends with all its actors: \(child) was restarted too often"
        case .restartIntensityExceeded(let path, let child):
            "\(path) ends with all its children: \(child) was restarted too often"
        case .handlerOverdue(let handler):
            "\(handler.actor.forLog) had to end while a handler or hook was still running: "
                + (handler.isAbandoned ? "that code was abandoned" : "its parent waits for it")
        }
    }
}

extension DeadLetter: CustomStringConvertible {
    /// A human-readable description.
    public var description: String {
        let sender = sender.map { " from \($0)" } ?? ""
        return "\(recipient) did not receive a message\(sender) of type \(messageType): \(reason)"
    }
}

/// "1st", "2nd", "3rd", "11th".
private func ordinal(_ number: Int) -> String {
    let ending =
        switch (number % 100, number % 10) {
        case (11...13, _): "th"
        case (_, 1): "st"
        case (_, 2): "nd"
        case (_, 3): "rd"
        default: "th"
        }
    return "\(number)\(ending)"
}

/// A handler or hook that had not returned when its actor should have ended.
public struct OverdueHandler: Sendable {
    /// The path of the handler's actor.
    public let actor: String
    /// The type of the actor's messages.
    public let messageType: Any.Type
    /// Whether the handler was abandoned, so that its actor could end or restart.
    ///
    /// If false, abandoned handlers already occupy too many threads, and the parent waits until one of them returns.
    public let isAbandoned: Bool
}
