import RaftCore

/// The file `IDENTITY`: a few readable lines that name the owner of the directory (rule P28).
///
/// If the file exists without a log, the log was lost and must not be replaced by an empty one. If the log is intact, a
/// damaged or missing file is rebuilt from the segments' headers.
enum IdentityFile {
    static let name = "IDENTITY"
    private static let temporaryName = "IDENTITY.tmp"
    private static let maximumSizeBytes = 512

    enum Found: Hashable {
        case none
        case damaged
        case identity(LogIdentity)
    }

    static func read(_ disk: any Disk, among names: [String]) throws(DiskError) -> Found {
        guard names.contains(name) else { return .none }
        let text = try disk.text(of: name, maximumSizeBytes: maximumSizeBytes)
        return decode(text).map(Found.identity) ?? .damaged
    }

    static func write(_ identity: LogIdentity, _ disk: any Disk) throws(DiskError) {
        try disk.replaceText(of: name, with: encode(identity), by: temporaryName)
    }

    static func encode(_ identity: LogIdentity) -> String {
        """
        conclave server data, format 1
        cluster \(identity.cluster)
        node \(identity.node.rawValue)
        incarnation \(hexadecimal(identity.incarnation))

        """.withChecksumLine()
    }

    static func decode(_ text: String) -> LogIdentity? {
        let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
        guard lines.count == 6, lines[5].isEmpty, lines[0] == "conclave server data, format 1" else { return nil }
        func value(_ line: Int, _ key: String) -> Substring? {
            lines[line].hasPrefix(key + " ") ? lines[line].dropFirst(key.count + 1) : nil
        }
        guard let cluster = value(1, "cluster"), cluster.utf8.count == 32,
            let high = UInt64(cluster.prefix(16), radix: 16), let low = UInt64(cluster.suffix(16), radix: 16),
            let node = value(2, "node").flatMap({ UInt64($0) }),
            let incarnation = value(3, "incarnation").flatMap({ UInt64($0, radix: 16) })
        else { return nil }
        let identity = LogIdentity(
            cluster: ClusterID(high: high, low: low),
            node: NodeID(node),
            incarnation: incarnation
        )
        return encode(identity) == text ? identity : nil
    }
}
