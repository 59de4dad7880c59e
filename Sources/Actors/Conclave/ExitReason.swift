/// Why an actor or one of its incarnations ended, in OTP's terms.
///
/// ```swift
/// let reason = try await account.terminated()
/// if case .failed(let error) = reason { print("the account has failed: \(error)") }
/// ```
public enum ExitReason: Sendable {
    /// It stopped by itself.
    case normal
    /// It was asked to stop, by its parent or by `ActorRef.stop`.
    case shutdown
    /// Its handler or its `started` hook threw this error.
    case failed(any Error)
    /// It was killed without running its `stopping` hook.
    case killed
    /// The actor had already ended when it was monitored or linked.
    case noProcess
    /// The connection to the actor's machine was lost.
    case noConnection

    /// True for `normal` and `shutdown`, after which a `transient` child is not restarted.
    public var isNormal: Bool {
        switch self {
        case .normal, .shutdown: true
        case .failed, .killed, .noProcess, .noConnection: false
        }
    }
}

extension ExitReason: CustomStringConvertible {
    /// A human-readable description.
    public var description: String {
        switch self {
        case .normal: "normal"
        case .shutdown: "shutdown"
        case .failed(let error): "failed(\(error))"
        case .killed: "killed"
        case .noProcess: "noProcess"
        case .noConnection: "noConnection"
        }
    }
}
