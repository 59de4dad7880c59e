import Conclave
import ConclaveClusterState
import ConclaveRaft
import ConclaveRemote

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
    package var isServing: Bool {
        localStatus.hasMajority && replica.members(localStatus, links).contains { $0.id == id && $0.isActive }
    }
}
