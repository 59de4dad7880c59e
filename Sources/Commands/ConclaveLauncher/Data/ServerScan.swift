import ConclaveProgram
import ConclaveRaft
import ConclaveRaftLog
import ConclaveStoreNode
import RaftCore

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Identifies the cluster from the servers' data, in case the manifest is lost or damaged.
package struct ServerScan {
    /// The highest N in `node-N`. This is the server count, because the launcher creates all directories up front.
    private(set) var count = 0
    /// For each cluster, the servers with its data.
    private(set) var servers: [ClusterID: [Int]] = [:]
    /// Why a directory cannot be read. Nil if each is empty or has a readable identity.
    private(set) var fault: String?

    /// Reads the first page of each server's data, changing nothing. `names` lists the cluster directory.
    init(path: String, names: [String]) {
        for id in names.compactMap(Self.serverID).sorted() {
            count = id
            do {
                let disk = try PosixDisk(directory: "\(path)/\(Self.directoryName(of: id))", createIfMissing: false)
                guard let identity = try WriteAheadLog.identity(on: disk) else { continue }
                servers[identity.cluster, default: []].append(id)
            } catch {
                fault = fault ?? "\(error)"
            }
        }
        // Servers that were started by hand without --cluster-id do not belong to a launcher.
        servers[.unnamed] = nil
    }

    package static func directoryName(of id: Int) -> String { "node-\(id)" }

    /// Whether this is an empty server directory. It may be the root of a volume.
    static func isEmptyServer(_ name: String, in path: String) -> Bool {
        guard serverID(ofDirectory: name) != nil,
            let content = try? FileManager.default.contentsOfDirectory(atPath: "\(path)/\(name)")
        else { return false }
        return content.allSatisfy(RaftStorage.ignoredNames.contains)
    }

    static func serverID(ofDirectory name: String) -> Int? {
        guard let id = Int(name.dropFirst(5)), ClusterOptions.nodeRange.contains(id), name == directoryName(of: id)
        else { return nil }
        return id
    }

    /// The cluster that the data belongs to. Nil if there is no data.
    /// - Throws: `.dataError` if the data belongs to several clusters, or if none of it can be read.
    func cluster(at path: String) throws(CommandFailure) -> ClusterID? {
        if let only = servers.keys.first, servers.count == 1 { return only }
        if servers.count > 1 {
            let owners = servers.sorted { $0.value[0] < $1.value[0] }.map { cluster, ids in
                "\(cluster) in \(ids.map(Self.directoryName).joined(separator: ", "))"
            }
            throw CommandFailure(
                code: .dataError,
                message: """
                    \(path) has data of several clusters and no valid \(ClusterManifest.fileName): \
                    \(owners.joined(separator: "; ")). Move away the directories that do not belong here
                    """
            )
        }
        if let fault {
            throw CommandFailure(
                code: .dataError,
                message: "\(path) has no valid \(ClusterManifest.fileName), and no server's data can be read: \(fault)"
            )
        }
        return nil
    }

    /// Whether a majority of the servers agree on a different cluster id. If so, the manifest is wrong.
    func contradicts(_ cluster: ClusterID) -> Bool {
        guard servers[cluster] == nil, servers.count == 1, let other = servers.values.first else { return false }
        return other.count * 2 > count
    }
}
