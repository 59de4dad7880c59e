/// Why an ask failed.
///
/// ```swift
/// do {
///     print(try await rates.ask { .rate("EUR", $0) })
/// } catch AskError.timeout {
///     print("no answer")
///     rates.kill()
/// }
/// ```
///
/// Printed, an error with a ``FailedAsk`` names the actor that was asked and the type of its messages.
public enum AskError: Error, Sendable {
    /// No reply came in time, though the actor may still handle the request.
    ///
    /// A pool or a durable actor throws it a little earlier for a request that has waited too long to start.
    /// `mayHaveTakenEffect` is then false. See <doc:Overload>.
    case timeout(ask: FailedAsk?)
    /// The actor had stopped before it received the request.
    case noProcess(ask: FailedAsk?)
    /// The actor ended without a reply, or had already failed or been killed.
    case stopped(ExitReason)
    /// The incarnation ended before it replied, and the next one does not receive the request.
    ///
    /// There is no next one if the restart intensity is used up.
    case restarted(after: ExitReason)
    /// The actor dropped the reply token.
    case unanswered(ask: FailedAsk?)
    /// An actor asked itself, which would deadlock.
    case selfCall
    /// The actor's bounded mailbox was full.
    case mailboxFull(ask: FailedAsk?)

    /// A timeout that names no ask, for your own code to throw.
    public static var timeout: AskError { .timeout(ask: nil) }
    /// The error `noProcess` without an ask.
    public static var noProcess: AskError { .noProcess(ask: nil) }
    /// The error `unanswered` without an ask.
    public static var unanswered: AskError { .unanswered(ask: nil) }
    /// The error `mailboxFull` without an ask.
    public static var mailboxFull: AskError { .mailboxFull(ask: nil) }

    /// This error with the ask that has failed, unless it names one already.
    func naming(_ ask: @autoclosure () -> FailedAsk) -> AskError {
        switch self {
        case .timeout(nil): .timeout(ask: ask())
        case .noProcess(nil): .noProcess(ask: ask())
        case .unanswered(nil): .unanswered(ask: ask())
        case .mailboxFull(nil): .mailboxFull(ask: ask())
        default: self
        }
    }

    /// The error of an ask to an actor that has ended.
    package static func afterEnd(_ reason: ExitReason) -> AskError {
        reason.isNormal ? .noProcess : .stopped(by: reason)
    }

    static func stopped(by reason: ExitReason) -> AskError { .stopped(firstCause(of: reason)) }

    static func restarted(by reason: ExitReason) -> AskError { .restarted(after: firstCause(of: reason)) }

    /// Unwraps a failure caused by another failed ask, so that errors do not grow along a chain of actors.
    private static func firstCause(of reason: ExitReason) -> ExitReason {
        guard case .failed(let error) = reason, let failure = error as? AskError else { return reason }
        return switch failure {
        case .stopped(.failed(let cause)), .restarted(after: .failed(let cause)): .failed(cause)
        default: reason
        }
    }
}

extension AskError: CustomStringConvertible {
    /// A human-readable description.
    public var description: String {
        func text(_ cause: String, _ ask: FailedAsk?) -> String { ask.map { "\(cause) (\($0))" } ?? cause }
        return switch self {
        case .timeout(let ask?) where ask.isRefused:
            text("the request has waited too long to be handled in time, and has had no effect", ask)
        case .timeout(let ask): text("the actor did not reply in time", ask)
        case .noProcess(let ask): text("the actor has ended", ask)
        case .stopped(let reason): "the actor ended without a reply: \(reason)"
        case .restarted(let reason): "the actor was restarted before it replied: \(reason)"
        case .unanswered(let ask): text("the actor dropped the request without a reply", ask)
        case .selfCall: "an actor cannot ask itself"
        case .mailboxFull(let ask): text("the actor's mailbox is full", ask)
        }
    }
}

/// The ask that an `AskError` is about. It has nothing of the message's contents.
public final class FailedAsk: Sendable, CustomStringConvertible {
    // A class, because the runtime copies an `AskError` at each end of an actor.

    /// The path of the actor that was asked. For an ask by key, it is the actor that has the keys.
    public let actor: String
    /// The type of that actor's messages.
    public let messageType: Any.Type
    /// The timeout that has passed, or nil if the ask has failed in another way.
    public let timeout: Duration?
    /// Whether the request has not started, and never will.
    let isRefused: Bool

    init(_ asked: ActorCell, timeout: Duration?, isRefused: Bool = false) {
        self.isRefused = isRefused
        actor = asked.path
        messageType = asked.header.pointee.runtime.messageType
        self.timeout = timeout
    }

    /// A human-readable description.
    public var description: String {
        "asked \(actor.forLog) with a message of type \(readableName(of: messageType))"
            + (timeout.map { " and a timeout of \($0)" } ?? "")
    }
}

/// The name of a type with those that it is nested in, because most types of messages are called `Message`.
func readableName(of type: Any.Type) -> String {
    // A private type has its address in its name, which differs between processes.
    let parts = String(reflecting: type).split(separator: ".").filter { !$0.hasPrefix("(unknown context at ") }
    return parts.joined(separator: ".")
}

/// The `StartRule` has refused a request. Its reply turns this into `AskError.timeout`.
package struct TooLate: Error {
    /// The actor that has refused it. If the caller has asked another one, that handler may have had an effect.
    let queue: ObjectIdentifier?

    package init(in queue: ObjectIdentifier?) { self.queue = queue }
}
