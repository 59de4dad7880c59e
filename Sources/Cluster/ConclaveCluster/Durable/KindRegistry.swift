import Conclave
import ConclaveClusterState
import ConclaveRemote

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
    /// The fields that the log has named, because their own decoder changes them.
    let unstableFields = Guarded<[ClusterName: Set<String>]>([:])
    let failedCasts: FailedCastLog

    init(
        _ local: LocalServer,
        _ options: DurableOptions,
        _ requestRetention: RequestRetention,
        _ errors: DeclaredErrors
    ) {
        failedCasts = FailedCastLog(local)
        self.options = options
        self.requestRetention = requestRetention
        self.errors = errors
    }

    func errors(of kind: ClusterName) -> DeclaredErrors { errorsOfKinds.withLock { $0[kind] } ?? errors }
}
