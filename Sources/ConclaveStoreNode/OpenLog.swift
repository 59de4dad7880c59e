import ConclaveNet
import ConclaveProgram
import ConclaveRaft
import ConclaveRedisClient
import RaftCore
import RaftLog

/// Opens the data directory, and creates it for a new server.
func openData(_ options: NodeOptions) throws -> (log: WriteAheadLog, recovered: Recovered) {
    let disk = try PosixDisk(directory: options.dataDirectory, createIfMissing: true)
    let (log, recovered) = try openLog(options, of: options.findClusterID(), on: disk)
    for note in recovered.notes { StandardStreams.log("server \(options.id.rawValue): \(note)") }
    return (log, recovered)
}

/// Opens the server's log, or creates one.
///
/// - Throws: `CommandFailure` for a server without data that must not take part in elections, `LogError`.
func openLog(
    _ options: NodeOptions,
    of cluster: ClusterID,
    on disk: any Disk
) throws -> (log: WriteAheadLog, recovered: Recovered) {
    var (log, recovered) = try WriteAheadLog.openServer(options.id, of: cluster, on: disk)
    do {
        try options.raftConfiguration.checkFounding(recovered)
    } catch {
        throw CommandFailure(
            code: .dataError,
            message: """
                server \(options.id.rawValue) has no data in \(options.dataDirectory), and --peers names no other server that \
                could confirm that the cluster is new. If this is its first start, pass --new-cluster. If it is not, put the \
                data back
                """
        )
    }
    guard let term = options.adoptedTerm, term > recovered.hardState.term else { return (log, recovered) }
    // Adopting a term lets the server take part in elections. If it has lost its data, it could vote twice (rule P28).
    guard !recovered.isUnused else {
        throw CommandFailure(
            code: .dataError,
            message: """
                --adopt-term is for a server with data, and server \(options.id.rawValue) has none in \
                \(options.dataDirectory); start it without --adopt-term
                """
        )
    }
    (recovered.hardState.term, recovered.hardState.vote) = (term, nil)
    try log.append(hardState: recovered.hardState)
    try log.sync()
    return (log, recovered)
}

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
