import ConclaveClusterState

/// Whether the cluster is ready for a migration, at one moment. A pure value.
struct MigrationConditions: Sendable {
    let record: VersionRecord
    /// It advances with each durable command.
    let time: Microseconds
    private let kind: ClusterName
    private let version: UInt64
    /// The hosts that are not known to have this version or a higher one.
    private let doubtfulHosts: [MembershipEntry]

    init(of kind: ClusterName, version: UInt64, in table: DurableTable, _ ownership: Ownership) {
        self.kind = kind
        self.version = version
        record = VersionRecord(of: kind, version: version, in: table.map, ownership)
        time = table.time.now
        let higher = table.map.kinds[kind]?.fields.filter { $0.key > version }.values.map(\.self) ?? []
        doubtfulHosts = record.unmarkedHosts.filter { host in
            !higher.contains { $0.contains(VersionRecord.mark(of: host.holder)) }
        }
    }

    /// Why the migration must not change a state. Nil if it may.
    func obstacle(isForced: Bool) -> ClusterError? {
        guard !record.digests.isEmpty else {
            return ClusterError(.conflict, "no server hosts version \(version) of \(kind). Deploy that build first")
        }
        guard !isForced, record.hasCapacityForHosts, let doubt else { return nil }
        return ClusterError(.conflict, "\(doubt). Finish the deployment, or force the migration (--force)")
    }

    /// Nil if each host is known to read migrated states.
    var doubt: String? {
        guard !doubtfulHosts.isEmpty else { return nil }
        let servers = doubtfulHosts.map(\.server).sorted().map { "\($0)" }.joined(separator: ", ")
        return "these hosts of \(kind) have not reported version \(version), and may refuse migrated states: \(servers)"
    }
}
