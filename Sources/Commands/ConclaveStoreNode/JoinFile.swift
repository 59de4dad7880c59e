import ConclaveProgram
package import ConclaveRaftLog

/// An empty file with which an operator makes a server without data join its cluster, although it has `--peers`.
///
/// A service starts with the same options each time, so it cannot get `--join` for one start. The name is `JOIN`, or
/// `JOIN-<cluster id>`. The server never opens the file, so root may own it.
package struct JoinFile: Equatable {
    private static let stem = "JOIN"

    /// Nil if the name has none.
    let cluster: ClusterID?

    package init(cluster: ClusterID?) { self.cluster = cluster }

    /// Nil if there is no such file, or if the server has data.
    init?(in directory: String) throws {
        let disk = try PosixDisk(directory: directory, createIfMissing: true)
        let names = try disk.list().filter(Self.isName).sorted()
        guard let name = names.first, try WriteAheadLog.isUnused(on: disk) else { return nil }
        cluster = ClusterID(hex: String(name.dropFirst(Self.stem.count + 1)))
        guard names.count == 1, name == Self.stem || cluster != nil else {
            throw CommandFailure(
                code: .dataError,
                message: "\(directory) has \(names.joined(separator: " and ")). Leave one file, named JOIN or JOIN-ID. "
                    + "ID is cluster_id in the RAFT.INFO of a running member"
            )
        }
    }

    package var name: String { cluster.map { "\(Self.stem)-\($0)" } ?? Self.stem }

    static func isName(_ name: String) -> Bool { name == stem || name.hasPrefix("\(stem)-") }
}
