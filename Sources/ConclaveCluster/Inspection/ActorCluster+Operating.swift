import Conclave
import ConclaveRaft
import ConclaveRemote
import Synchronization

/// What an operator can do with a job.
package enum JobIntervention: String, Codable, Sendable {
    /// Ends the pause after a failed attempt.
    case retry
    /// As `Turn.cancel` does.
    case cancel
}

extension ActorCluster {
    /// Returns false if the job has its outcome already, or has never existed. Repeating the call is safe.
    ///
    /// - Throws: `ClusterError`, with `notFound` if this server does not run this kind of job; the errors of an ask.
    package func intervene(_ intervention: JobIntervention, inJob key: String, of kind: String, timeout: Duration)
        async throws -> Bool
    {
        let actor = try ActorKey(kind: kind, key: key)
        guard let known = kinds.withLock({ $0[actor.kind] }), let type = known.type as? any OperatedJob.Type else {
            throw ClusterError(.notFound, "this server runs no jobs of the kind \(actor.kind). Ask a server that does")
        }
        return try await type.intervene(intervention, in: key, through: known.front, timeout: timeout)
    }

    /// Whether this server reaches a majority, and may own names and keys.
    package var isServing: Bool { parts.hasMajority && parts.members.contains { $0.id == id && $0.isActive } }
}

private protocol OperatedJob: SendableMetatype {
    static func intervene(
        _ intervention: JobIntervention,
        in key: String,
        through front: ActorHandle,
        timeout: Duration
    )
        async throws -> Bool
}

extension JobActor: OperatedJob {
    fileprivate static func intervene(
        _ intervention: JobIntervention,
        in key: String,
        through front: ActorHandle,
        timeout: Duration
    ) async throws -> Bool {
        guard let jobs = front.reference(of: KeyedMessage<String, Message>.self) else { throw ClusterError.stopped }
        return try await jobs.ask(timeout: timeout) { .to(key, .intervene(intervention, $0)) }
    }
}
