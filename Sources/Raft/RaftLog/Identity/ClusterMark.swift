/// The identity of the cluster that a log belongs to (rule P28).
///
/// Like an `EndMark`, it is the name of an empty file. So it changes atomically.
struct ClusterMark {
    private static let prefix = "CLUSTER-1-"

    /// A directory may still have the mark of its log from before a recovery.
    var incarnation: UInt64
    var identity: UInt64

    var name: String { "\(Self.prefix)\(hexadecimal(incarnation))-\(hexadecimal(identity))" }
}

extension ClusterMark {
    init?(name: String) {
        guard name.hasPrefix(Self.prefix) else { return nil }
        let numbers = name.dropFirst(Self.prefix.count).split(separator: "-").compactMap { UInt64($0, radix: 16) }
        guard numbers.count == 2 else { return nil }
        self.init(incarnation: numbers[0], identity: numbers[1])
        guard self.name == name else { return nil }
    }
}

extension WriteAheadLog {
    /// Reads what `storeClusterIdentity` has stored. Nil if there is nothing.
    package func readClusterIdentity() throws(LogError) -> UInt64? {
        do { return try clusterMark()?.identity } catch { throw .io(error) }
    }

    /// Returns when the identity is durable.
    /// - Throws: `LogError.diskFull` if a later call may succeed. `LogError.failed` as in `sync`.
    package func storeClusterIdentity(_ cluster: UInt64) throws(LogError) {
        let name = ClusterMark(incarnation: identity.incarnation, identity: cluster).name
        try changeMarks { () throws(DiskError) in
            if let old = try clusterMark()?.name {
                if old != name { try disk.rename(old, to: name) }
            } else {
                disk.close(try disk.create(name))
            }
        }
    }

    /// Changes names in the directory, and makes that durable.
    func changeMarks(_ change: () throws(DiskError) -> Void) throws(LogError) {
        try requireHealthy()
        do { try change() } catch {
            throw stop(after: error.isShortage ? .diskFull(error) : .failed(error))
        }
        do { try disk.syncDirectory() } catch { throw stop(after: .failed(error)) }
    }

    private func clusterMark() throws(DiskError) -> ClusterMark? {
        try disk.list().compactMap(ClusterMark.init).first { $0.incarnation == identity.incarnation }
    }
}
