import ConclaveProgram
import ConclaveRaftLog

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// The contents of `cluster.json`, which identifies the cluster in a directory.
package struct ClusterManifest: Codable, Equatable {
    package static let fileName = "cluster.json"
    package static let maximumBytes = 1 << 20
    static let currentFormat = 1

    /// Increased when an older program would misread the directory.
    var formatVersion = Self.currentFormat
    /// 32 hexadecimal digits.
    package var clusterID: String
    package var nodes: Int
    /// Whether the cluster has had a leader, in which case an empty server directory means lost data. Nil in older
    /// manifests.
    var isFounded: Bool?
    /// When this file was first written, in ISO 8601. Informational only.
    var created: String

    init(clusterID: ClusterID, nodes: Int, created: Date) {
        self.clusterID = clusterID.description
        self.nodes = nodes
        isFounded = false
        self.created = created.ISO8601Format()
    }

    func encoded() throws -> [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys]
        return [UInt8](try encoder.encode(self)) + [UInt8(ascii: "\n")]
    }

    /// Decodes the file.
    /// - Parameter path: the directory, for the error message.
    /// - Returns: nil if the file is damaged.
    /// - Throws: `CommandFailure` with `.dataError` if another version of this program wrote it in another format.
    static func reading(
        _ content: [UInt8],
        path: String
    ) throws(CommandFailure) -> (manifest: ClusterManifest, clusterID: ClusterID)? {
        let data = Data(content)
        if let format = try? JSONDecoder().decode(Format.self, from: data), format.formatVersion != currentFormat {
            throw CommandFailure(
                code: .dataError,
                message: """
                    \(path) has format version \(format.formatVersion), but this program reads version \(currentFormat); \
                    use the version of conclave that made it, or choose another --data DIR
                    """
            )
        }
        guard let manifest = try? JSONDecoder().decode(Self.self, from: data),
            ClusterOptions.nodeRange.contains(manifest.nodes), let clusterID = ClusterID(hex: manifest.clusterID)
        else { return nil }
        return (manifest, clusterID)
    }

    /// The field that every format version has.
    private struct Format: Decodable {
        var formatVersion: Int
    }
}
