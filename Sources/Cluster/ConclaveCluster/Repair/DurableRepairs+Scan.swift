import Conclave
import ConclaveClusterState

extension DurableRepairs {
    /// The record with which this server may change a state. For an older state, it waits for another server's scan.
    ///
    /// That server's build may know nested fields that the record still lacks, and that this build would drop.
    func fieldsAfterScan(
        _ recorded: Set<UInt64>,
        toOpen state: StoredState,
        of kind: ClusterName,
        as type: any DurableBehavior.Type,
        _ timeout: Duration
    ) async throws -> Set<UInt64> {
        let version = UInt64(clamping: type.version)
        guard state.version < version, VersionRecord.isScanOpen(recorded) else { return recorded }
        let local = cluster.local
        let replica = cluster.replica
        let began = local.now
        while true {
            let record = try await read(timeout) {
                VersionRecord(of: kind, version: version, in: $0.map, replica.view.content.ownership)
            }
            let scanners = record.isScanOpen ? record.activeHosts.map(\.holder) : []
            if scanners.isEmpty || scanners.contains(local.own) { return record.digests }
            guard Duration.nanoseconds(local.now.since(began)) < timeout else {
                throw ClusterError(.conflict, "another server is still scanning the fields of \(kind). Try again")
            }
            try await local.system.clock.sleep(for: .nanoseconds(local.times.tick))
        }
    }
}
