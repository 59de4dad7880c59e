import ConclaveClusterState
import ConclaveCoding

/// What the cluster has recorded for one version of a kind: the paths of its fields, and marks that look like paths.
struct VersionRecord: Sendable {
    /// Marks a scan whose server hosts the kind before `FieldPath.scanMark` ends it.
    static var beganMark: UInt64 { FieldPath.scanMark.mixed }

    /// Marks a process that hosts this version.
    static func mark(of host: ServerProcess) -> UInt64 {
        ((beganMark &+ host.server.rawValue).mixed &+ host.process).mixed
    }

    let digests: Set<UInt64>
    /// The members that host the kind, with any version.
    private let hosts: [MembershipEntry]

    init(of kind: ClusterName, version: UInt64, in map: ShardMap, _ ownership: Ownership) {
        digests = map.kinds[kind]?.fields[version] ?? []
        hosts = map.kinds[kind]?.hosts.compactMap { ownership.membership(epoch: $0) } ?? []
    }

    var isScanned: Bool { digests.contains(FieldPath.scanMark) }

    /// Whether a build has hosted this version, and may know nested fields that the record lacks.
    var isScanOpen: Bool { Self.isScanOpen(digests) }

    static func isScanOpen(_ digests: Set<UInt64>) -> Bool {
        digests.contains(beganMark) && !digests.contains(FieldPath.scanMark)
    }

    /// Each start adds a mark. They must leave space for the fields of later builds.
    var hasCapacityForHosts: Bool { digests.count < DurableLimit.fields / 2 }

    /// The active hosts of this version. While the scan is open, each of them works on it.
    var activeHosts: [MembershipEntry] { hosts.filter { $0.phase == .active && isMarked($0) } }

    /// They have another version, or have found no space for their marks.
    var unmarkedHosts: [MembershipEntry] { hosts.filter { !isMarked($0) } }

    private func isMarked(_ host: MembershipEntry) -> Bool { digests.contains(Self.mark(of: host.holder)) }
}

/// Stable digests of the paths of a type's fields, sorted, at least one and at most 1,024.
///
/// These are the fields that the value of `init()` shows, including nil optionals.
func declaredFields<Actor: DurableBehavior>(of: Actor.Type) -> [UInt64] {
    Array(StoredForm.fields(of: Actor()).prefix(1024))
}
