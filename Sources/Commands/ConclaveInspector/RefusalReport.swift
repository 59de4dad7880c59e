import ConclaveCluster
import RaftCore

/// A `ClusterStatus.Refusal`. The names of the properties are those of the inspector's JSON, and must stay.
package struct RefusalReport: Codable, Equatable, Sendable {
    package let server: UInt64?
    package let address: String
    package let isInbound: Bool
    package let isByPeer: Bool
    package let reason: String
    package let message: String
    package let count: Int
    package let ageSeconds: Int

    init(_ refusal: ClusterStatus.Refusal) {
        server = refusal.server?.rawValue
        address = refusal.address
        isInbound = refusal.isInbound
        isByPeer = refusal.isByPeer
        reason = refusal.reason.description
        message = refusal.description
        count = refusal.count
        ageSeconds = Int(refusal.age.components.seconds)
    }
}
