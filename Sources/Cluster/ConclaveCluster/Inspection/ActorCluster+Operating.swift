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

/// An operator's change has certainly not been made.
package struct RefusedChange: Error, CustomStringConvertible {
    package let description: String

    /// Whether this error of `intervene` or `resolve` proves that nothing has changed.
    package static func isProven(by error: any Error) -> Bool {
        switch error {
        case is RefusedChange, is RemoteError, AskError.noProcess, AskError.mailboxFull: true
        case let error as ClusterError: [.invalid, .notFound, .limit, .incompatible].contains(error.reason)
        default: false
        }
    }
}

extension ActorCluster {
    /// Returns false if the job has its outcome already, or has never existed. Repeating the call is safe.
    ///
    /// - Throws: `ClusterError`, with `notFound` if this server does not run this kind of job; the errors of an ask.
    package func intervene(_ intervention: JobIntervention, inJob key: String, of kind: String, timeout: Duration)
        async throws -> Bool
    {
        let actor = try ActorKey(kind: KindName(kind, isJob: true).stored(), key: key)
        guard let known = kinds.withLock({ $0[actor.kind] }), let type = known.type as? any OperatedJob.Type else {
            throw ClusterError(.notFound, "this server runs no jobs of the kind \(kind). Ask a server that does")
        }
        return try await type.intervene(intervention, in: key, through: known.front, timeout: timeout)
    }

    /// Retries or discards a message. Returns false if it is no longer set aside.
    ///
    /// - Throws: `RefusedChange` if nothing has changed; `ClusterError` if that is not known.
    package func resolve(_ message: DurableDirectory.SetAsideMessage, discards: Bool, timeout: Duration) async throws
        -> Bool
    {
        let actor = try ActorKey(kind: message.kind, key: message.key)
        let id = message.id
        let command: DurableCommand = discards ? .discard(actor, item: id) : .retry(actor, item: id)
        let answer: ClusterAnswer
        do { answer = try await client.submit(command.encoded, timeout: timeout) } catch {
            throw error is NotDone
                ? RefusedChange(description: "nothing has changed: \(error)") : callError(timedOut: true)
        }
        switch answer {
        case .done: return true
        case .absent: return false
        default: throw RefusedChange(description: "the cluster has refused the change. Try again")
        }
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
