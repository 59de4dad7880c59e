import ConclaveClusterState

/// A kind as operators name it. A job and a durable actor may have the same one.
package struct KindName: Equatable, Sendable {
    /// `DurableBehavior.kind` or `DurableJob.kind`.
    package let name: String
    package let isJob: Bool

    package init(_ name: String, isJob: Bool) {
        self.name = name
        self.isJob = isJob
    }

    init(_ stored: ClusterName) {
        let bytes = stored.text.utf8.dropFirst(stored.isKindOfJob ? ClusterName.jobPrefix.utf8.count : 0)
        self.init(String(decoding: bytes, as: UTF8.self), isJob: stored.isKindOfJob)
    }

    /// The kind in the table of durable actors.
    package func stored() throws(ClusterError) -> String {
        if isJob { return try ClusterName(ofJob: name).text }
        guard try !ClusterName(name, as: "a kind").isKindOfJob else {
            throw ClusterError(.invalid, "this is the stored name of a job. Pass the job's own kind as 'job'")
        }
        return name
    }
}

extension ClusterName {
    /// Throws for the stored name of a job.
    init(ofActors kind: String) throws { try self.init(KindName(kind, isJob: false).stored(), as: "a kind") }
}
