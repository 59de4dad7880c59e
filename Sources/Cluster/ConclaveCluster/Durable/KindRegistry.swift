import Conclave
import ConclaveClusterState
import ConclaveRemote
import ConclaveText

/// The kinds of durable actors that this server uses, and the settings that all of them share.
final class KindRegistry: Sendable {
    let options: DurableOptions
    let requestRetention: RequestRetention
    let errors: DeclaredErrors
    /// Each includes `errors`.
    let errorsOfKinds = Guarded<[ClusterName: DeclaredErrors]>([:])
    /// The type that this server uses for each kind.
    let stateTypes = Guarded<[ClusterName: any DurableBehavior.Type]>([:])
    /// The counters for each kind of actor and of job.
    let counters = Guarded<(turns: [String: WorkCounter], attempts: [String: WorkCounter])>(([:], [:]))
    /// For the casts to durable agents, by kind.
    private let castWarnings = Guarded<[ClusterName: FailureWarnings]>([:])
    private let local: LocalServer
    private let replicaView: ReplicaView

    init(
        _ local: LocalServer,
        _ replicaView: ReplicaView,
        _ options: DurableOptions,
        _ requestRetention: RequestRetention,
        _ errors: DeclaredErrors
    ) {
        self.local = local
        self.replicaView = replicaView
        self.options = options
        self.requestRetention = requestRetention
        self.errors = errors
    }

    func errors(of kind: ClusterName) -> DeclaredErrors { errorsOfKinds.withLock { $0[kind] } ?? errors }

    /// The form in which a durable actor's error travels and is stored. Release 0.2.0 reads only its description.
    func packDurable(_ error: any Error, of kind: ClusterName) -> RemoteError {
        var packed = errors(of: kind).pack(error)
        if packed.original != nil, !replicaView.content.shards.version.carriesOriginalErrors { packed.original = nil }
        return packed
    }

    /// Logs a cast that has ended with an error.
    func logFailedCast(to key: String, of kind: ClusterName, _ error: any Error) {
        let reason = (error as? ClusterError)?.reason
        let level = castWarnings.withLock { [now = local.now] in
            $0[kind, default: FailureWarnings()].level(
                isRefusal: reason != nil,
                at: now,
                every: local.times.warningInterval
            )
        }
        // A server that stops also fails the casts that are in flight.
        let outcome = reason == .outcomeUnknown || reason == .stopped ? "may or may not have run" : "failed"
        let cause = String(forLog: "\(error)".shortened)
        let text = "a function for the agent \(kind) \"\(key.excerpt)\" \(outcome): \(cause)"
        local.log(level, text, ["kind": kind.text, "key": key], printed: true)
    }
}
