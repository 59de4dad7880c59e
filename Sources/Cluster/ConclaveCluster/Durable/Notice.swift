import Conclave
import ConclaveClusterState

/// A message for an actor that is not durable.
struct Notice: Sendable {
    typealias Delivery = @Sendable (_ releasedAt: Nanoseconds, inout NameLookups) async throws -> Void

    let recipient: String
    let type: Any.Type
    let sizeBytes: Int
    let deliver: Delivery
    var releasedAt: Nanoseconds = 0
}

/// Lets the notices for one name share a query, if it began after their release.
struct NameLookups: Sendable {
    private static let limit = 1000

    private var latest: [ClusterName: (beganAt: Nanoseconds, type: Any.Type, found: Result<ActorHandle, any Error>)] =
        [:]

    mutating func find<Message: Codable & Sendable>(
        _ name: String,
        of type: Message.Type,
        since releasedAt: Nanoseconds,
        in cluster: ActorCluster
    ) async throws -> ActorRef<Message> {
        let key = try ClusterName(name)
        let beganAt = cluster.local.now
        if let known = latest[key], known.beganAt > releasedAt, known.type == type,
            let actor = try known.found.get().reference(of: type)
        {
            return actor
        }
        // Only one notice waits for a missing connection, because all others wait behind it.
        var waits = true
        if case .failure(let error as ClusterError) = latest[key]?.found { waits = error.reason != .unreachable }
        if latest.count >= Self.limit { latest = [:] }
        do {
            let timeout = Duration.nanoseconds(cluster.local.times.lease)
            let actor = try await cluster.find(name, of: type, timeout: timeout, waitsForConnection: waits)
            latest[key] = (beganAt, type, .success(ActorHandle(actor)))
            return actor
        } catch {
            latest[key] = (beganAt, type, .failure(error))
            throw error
        }
    }
}
