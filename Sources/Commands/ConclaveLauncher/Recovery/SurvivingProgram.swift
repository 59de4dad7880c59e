import ConclaveRaft
import ConclaveRaftLog
import RaftCore

/// The recovery of an `ActorCluster` or a `RaftNode`. Only its program can apply the commands, so they are just copied.
struct SurvivingProgram {
    private let data: Survivor
    /// Keeps the old servers out. Nil if the data shows none, so that the program starts again as it is.
    private let newName: String?

    init(_ data: Survivor) throws {
        self.data = data
        newName = try data.wasAlone() ? nil : "recovered-\(String(UInt64.random(in: .min ... .max), radix: 16))"
    }

    func beginNewCluster(in path: String) throws -> LogIdentity {
        var storage = RaftStorage.directory(path)
        storage.startsSmall = newName == nil
        let cluster = newName.map(ClusterID.init(name:)) ?? data.identity.cluster
        return try data.beginCluster(cluster, of: MemberRecord(data.identity.node), in: storage, storesTime: true)
    }

    var nextSteps: String {
        guard let newName else {
            return """
                The remaining data shows no other server, so the cluster keeps its name. If it did have other servers, stop and wipe
                them first: they would not be refused, and their logs conflict with this one.
                Then start your program again, with the same options.
                """
        }
        return """
            Start your program on this directory as server \(data.identity.node.rawValue). List no other server in its options, and use this
            cluster name:

              \(newName)

            That is ActorClusterOptions.name or RaftNodeOptions.cluster. Then wipe the other servers, and add them again under
            that name. Never start them with their old data: a majority of them would continue the old cluster.
            """
    }
}
