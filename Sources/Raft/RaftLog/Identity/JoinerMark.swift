/// Says that a log was added to a running cluster, and so is not a founder's (rule P43).
///
/// Like a `ClusterMark`, it is the name of an empty file, and counts only for one incarnation.
enum JoinerMark {
    private static let prefix = "JOINED-1-"

    static func name(incarnation: UInt64) -> String { prefix + hexadecimal(incarnation) }

    static func isMark(_ name: String) -> Bool {
        UInt64(name.dropFirst(prefix.count), radix: 16).map(Self.name) == name
    }
}

extension WriteAheadLog {
    package func hasJoinerMark() throws(LogError) -> Bool {
        do { return try disk.list().contains(joinerMark) } catch { throw .io(error) }
    }

    /// Returns when the mark is durable. Throws like `storeClusterIdentity`.
    package func storeJoinerMark() throws(LogError) {
        try changeMarks { () throws(DiskError) in
            if try !disk.list().contains(joinerMark) { disk.close(try disk.create(joinerMark)) }
        }
    }

    private var joinerMark: String { JoinerMark.name(incarnation: identity.incarnation) }
}
