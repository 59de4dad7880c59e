import Conclave
import ConclaveClusterState
import ConclaveText

/// Logs the casts to durable agents that end with an error, and invalid sends. Limits the warnings for each kind.
final class FailedCastLog: Sendable {
    private let warnings = Guarded<[ClusterName: FailureWarnings]>([:])
    private let local: LocalServer

    init(_ local: LocalServer) { self.local = local }

    func log(key: String, of kind: ClusterName, _ error: any Error) {
        let reason = (error as? ClusterError)?.reason
        let level = level(for: kind, isRefusal: reason != nil)
        // A server that stops also fails the casts that are in flight.
        let outcome = reason == .outcomeUnknown || reason == .stopped ? "may or may not have run" : "failed"
        let cause = String(forLog: "\(error)".shortened)
        let text = "a function for the agent \(kind) \"\(key.excerpt)\" \(outcome): \(cause)"
        local.log(level, text, ["kind": kind.text, "key": key])
    }

    func logInvalidSend(key: String, of kind: ClusterName, _ error: any Error) {
        let text = "a message for \(kind) \"\(key.excerpt)\" is not sent: \(String(forLog: "\(error)".shortened))"
        local.log(level(for: kind, isRefusal: true), text, ["kind": kind.text])
    }

    private func level(for kind: ClusterName, isRefusal: Bool) -> LogLine.Level {
        warnings.withLock { [now = local.now] in
            $0[kind, default: FailureWarnings()].level(
                isRefusal: isRefusal,
                at: now,
                every: local.times.warningInterval
            )
        }
    }
}
