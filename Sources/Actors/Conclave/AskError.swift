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
public enum AskError: Error, Sendable {
    /// No reply came in time, though the actor may still handle the request.
    case timeout
    /// The actor had stopped before it received the request.
    case noProcess
    /// The actor ended without a reply, or had already failed or been killed.
    case stopped(ExitReason)
    /// The incarnation ended before it replied, and the next one does not receive the request.
    ///
    /// There is no next one if the restart intensity is used up.
    case restarted(after: ExitReason)
    /// The actor dropped the reply token.
    case unanswered
    /// An actor asked itself, which would deadlock.
    case selfCall
    /// The actor's bounded mailbox or its stash was full.
    case mailboxFull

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
        switch self {
        case .timeout: "the actor did not reply in time"
        case .noProcess: "the actor has ended"
        case .stopped(let reason): "the actor ended without a reply: \(reason)"
        case .restarted(let reason): "the actor was restarted before it replied: \(reason)"
        case .unanswered: "the actor dropped the request without a reply"
        case .selfCall: "an actor cannot ask itself"
        case .mailboxFull: "the actor's mailbox or stash is full"
        }
    }
}
