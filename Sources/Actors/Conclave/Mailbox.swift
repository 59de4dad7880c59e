/// An actor's mailbox, chosen when the actor is spawned.
///
/// `ActorRef.offer` has an example.
///
/// The capacity limits only messages. Monitors, exits, timers and answers are never refused, and keep their place among
/// the messages. Each monitor, link, timer and open ask adds at most one node.
public enum Mailbox: Hashable, Sendable {
    /// The default and fastest mailbox, which accepts every message.
    case unbounded
    /// Holds up to `capacity` messages (at least 1), not counting the one being handled.
    case bounded(_ capacity: Int, overflow: Overflow)

    /// What happens to a message sent to a full mailbox, besides being counted and reported in an event.
    public enum Overflow: Hashable, Sendable {
        /// `ActorRef.offer` returns the new message to its sender, and `send` makes it a dead letter, with a warning.
        case rejectNewest
        /// The oldest message becomes a dead letter to make space.
        case dropOldest
        /// Like `rejectNewest`, but the loss is intended, so the log does not warn of it.
        case dropNewest
        /// The sender waits for capacity: `ActorRef.sendWhenRoom` suspends it, and an ask waits within its timeout.
        ///
        /// `send` cannot wait, and makes the new message a dead letter.
        case suspendSender
        /// The new message becomes a dead letter, and the receiver fails with `MailboxOverflow`.
        ///
        /// It fails when its current handler has returned. An asynchronous handler is cancelled, as in a stop.
        /// The sender is not affected. A restart keeps the mailbox.
        case fail
    }
}

/// The error of an actor whose mailbox overflowed with the rule `fail`.
public struct MailboxOverflow: Error, Hashable, CustomStringConvertible {
    /// The capacity of the mailbox, which was full.
    public let capacity: Int

    /// For tests of code that handles this error.
    public init(capacity: Int) { self.capacity = capacity }

    /// A human-readable description.
    public var description: String {
        "the mailbox already held \(capacity) messages, its maximum"
    }
}

/// Why `ActorRef.sendWhenRoom` did not deliver a message.
public enum SendError: Error, CustomStringConvertible {
    /// The actor ended before there was free space, or is finishing its mail, so the message became a dead letter.
    case ended(ExitReason)

    /// A human-readable description.
    public var description: String {
        switch self {
        case .ended(let reason): "the actor ended before its mailbox had room: \(reason)"
        }
    }
}
