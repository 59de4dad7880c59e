package import ConclaveRaft
import ConclaveSystem
import RaftCore

/// What a server tells its clients about itself: the replies to INFO, CONFIG GET and the RAFT commands.
package struct ServerInformation: Sendable {
    private let server: RaftServer<KeyValueMachine>
    let store: SharedStoreState
    private let clientPort: Int
    private let conclaveVersion: String
    private let clusterID: String
    private let incarnation: UInt64
    private let startedAt = ContinuousClock.now

    package init(
        of server: RaftServer<KeyValueMachine>,
        store: SharedStoreState,
        clientPort: Int,
        conclaveVersion: String,
        clusterID: String,
        incarnation: UInt64
    ) {
        self.server = server
        self.store = store
        self.clientPort = clientPort
        self.conclaveVersion = conclaveVersion
        self.clusterID = clusterID
        self.incarnation = incarnation
    }

    var settings: ServerSettings {
        ServerSettings(maximumMemoryBytes: server.memoryLimit?.stateBytes ?? 0, port: clientPort)
    }

    /// The reply to ROLE. Clients ask it to learn whether they may write, and every server accepts writes.
    var role: RESPReply {
        let offset = Int64(clamping: server.status.current.appliedIndex.rawValue)
        return .array([.bulk(text: "master"), .integer(offset), .array([])])
    }

    /// The reply to WAIT without an answer from the leader. A majority has synced each acknowledged write, and one of
    /// these servers counts as the master.
    var assuredReplicas: Int { server.status.current.voters.count / 2 }

    var timeOfDay: (seconds: Int, microseconds: Int) {
        let now = Int(SystemClock.timeOfDayMicroseconds)
        return (now / 1_000_000, now % 1_000_000)
    }

    var clusterInfo: ClusterInfo {
        var info = ClusterInfo(
            conclaveVersion: conclaveVersion,
            clusterID: clusterID,
            incarnation: incarnation,
            status: server.status.current,
            problems: server.knownProblems
        )
        info.timeProblems = store.timeProblems
        return info
    }

    /// Calls `reply` with the reply to RAFT.HEALTH, on any thread.
    func checkHealth(_ reply: @escaping @Sendable (RESPReply) -> Void) {
        server.checkHealth { health in
            var info = clusterInfo
            info.problems = health.problems
            reply(info.info)
        }
    }

    func serverInfo(clientCount: Int) -> ServerInfo {
        let status = server.status.current
        return ServerInfo(
            conclaveVersion: conclaveVersion,
            processID: Int(CurrentProcess.id),
            clientPort: clientPort,
            uptime: ContinuousClock.now - startedAt,
            clientCount: clientCount,
            keyCount: store.keyCount,
            expiring: store.expiring,
            memory: ServerInfo.Memory(
                usedBytes: server.status.stateBytes,
                maximumBytes: server.memoryLimit?.stateBytes
            ),
            raft: ServerInfo.Raft(
                nodeID: status.id.rawValue,
                role: status.standing == .learner ? "learner" : "\(status.role)",
                term: status.term.rawValue,
                leaderID: status.leader?.rawValue,
                voterIDs: status.configuration.voters.map(\.rawValue),
                lastIndex: status.lastIndex.rawValue,
                commitIndex: status.commitIndex.rawValue,
                appliedIndex: status.appliedIndex.rawValue,
                diskSpace: "\(server.disk.space)",
                isQuarantined: status.isQuarantined
            )
        )
    }
}
