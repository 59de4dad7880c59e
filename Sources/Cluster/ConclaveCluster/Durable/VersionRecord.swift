import ConclaveClusterState
import ConclaveCoding

/// What the cluster has recorded for one version of a kind: the paths of its fields, and marks that look like paths.
struct VersionRecord: Sendable {
    /// Marks a process that hosts this version.
    static func mark(of host: ServerProcess) -> UInt64 {
        ((FieldPath.unused.mixed &+ host.server.rawValue).mixed &+ host.process).mixed
    }

    /// Each start adds a mark. They must leave space for the fields of later builds.
    static func hasCapacityForHosts(_ digests: Set<UInt64>) -> Bool { digests.count < DurableLimit.fields / 2 }

    let digests: Set<UInt64>
    /// The members that host the kind, with any version.
    private let hosts: [MembershipEntry]

    init(of kind: ClusterName, version: UInt64, in map: ShardMap, _ ownership: Ownership) {
        digests = map.kinds[kind]?.fields[version] ?? []
        hosts = map.kinds[kind]?.hosts.compactMap { ownership.membership(epoch: $0) } ?? []
    }

    var hasCapacityForHosts: Bool { Self.hasCapacityForHosts(digests) }

    /// They have another version, or have found no space for their marks.
    var unmarkedHosts: [MembershipEntry] { hosts.filter { !digests.contains(Self.mark(of: $0.holder)) } }
}

/// What a host of a kind adds to the record of its version. A pure value.
struct BuildFields: Sendable {
    let version: UInt64
    var paths: Set<UInt64> = []
    var initial = InitialValue()
    /// Nil for version 0, to which no migration leads.
    var hostMark: UInt64?

    /// - Parameter records: the kind's, by version.
    func additions(to records: [UInt64: Set<UInt64>]) -> KindFields {
        let record = records[version] ?? []
        var digests = paths
        if let hostMark, VersionRecord.hasCapacityForHosts(record) { digests.insert(hostMark) }
        // The table records all digests of a command, or none.
        let all = digests.union(initial.marks(missingFrom: record))
        return KindFields(version: version, digests: record.union(all).count <= DurableLimit.fields ? all : digests)
    }
}

/// Stable digests of the paths of a type's fields, sorted, at least one and at most 1,024.
///
/// These are the fields that the value of `init()` shows, including nil optionals.
func declaredFields<Actor: DurableBehavior>(of: Actor.Type) -> [UInt64] {
    Array(StoredForm.fields(of: Actor()).prefix(1024))
}
