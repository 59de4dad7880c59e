import ConclaveNet
import ConclaveProgram
import ConclaveRedisClient
import RaftCore
import RaftLog

extension NodeOptions {
    /// The id of this server's cluster. On its first start, a server that joins asks another server for it.
    func findClusterID() throws -> ClusterID {
        if let clusterID { return clusterID }
        let disk = try PosixDisk(directory: dataDirectory, createIfMissing: true)
        if let known = try WriteAheadLog.identity(on: disk) { return known.cluster }
        guard let join else { return .unnamed }
        var connection = try RESPClient.open(
            ClientOptions(host: join.host, port: join.port, resp3: true, password: access.password)
        )
        guard let text = try connection.ask(["RAFT.INFO"]).field("cluster_id")?.plainText, let id = ClusterID(hex: text)
        else {
            throw CommandFailure(code: .unavailable, message: "\(join) is not a Conclave server")
        }
        return id
    }
}
