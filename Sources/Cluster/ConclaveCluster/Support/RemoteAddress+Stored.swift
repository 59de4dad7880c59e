import ConclaveClusterState
import ConclaveCoding
import ConclaveRemote

extension RemoteAddress {
    func stored() throws(ClusterError) -> StoredAddress {
        var bytes = StoredAddress()
        do {
            try WireFormat.encode(self, into: &bytes, limit: FieldWriter.addressLimitBytes, context: nil)
        } catch {
            throw ClusterError(.invalid, "the actor's path is too long for the cluster. Use shorter names for actors")
        }
        return bytes
    }

    init?(stored: StoredAddress) {
        let decoded = try? stored.withUnsafeBytes { try WireFormat.decode(Self.self, from: $0, context: nil) }
        guard let decoded else { return nil }
        self = decoded
    }
}
