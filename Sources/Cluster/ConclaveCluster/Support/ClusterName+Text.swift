import ConclaveClusterState

// Checks the names that callers pass.
extension ClusterName {
    init(_ text: String) throws(ClusterError) {
        guard let name = ClusterName(bytes: text.utf8) else {
            throw ClusterError(.invalid, "a name has 1 to \(Self.limitBytes) bytes of UTF-8, not \(text.utf8.count)")
        }
        self = name
    }

    init(_ text: String, as role: String) throws(ClusterError) {
        guard let name = ClusterName(bytes: text.utf8) else {
            throw ClusterError(.invalid, "\(role) has 1 to \(Self.limitBytes) bytes of UTF-8, not \(text.utf8.count)")
        }
        self = name
    }

    init(ofJob kind: String) throws(ClusterError) {
        guard !kind.isEmpty, let name = ClusterName(bytes: (Self.jobPrefix + kind).utf8) else {
            throw ClusterError(.invalid, "a job's kind has 1 to 242 bytes of UTF-8, not \(kind.utf8.count)")
        }
        self = name
    }
}

extension ActorKey {
    init(kind: String, key: String) throws(ClusterError) {
        try self.init(kind: ClusterName(kind, as: "a kind"), key: ClusterName(key, as: "a key"))
    }
}
