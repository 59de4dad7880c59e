internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveCluster
internal import ConclaveRaft
internal import RaftCore

/// A Raft server of any state machine.
struct RaftServerView<Machine: StateMachine>: ServerView {
    let server: RaftServer<Machine>
    /// The heartbeat.
    let tick: Duration

    func isOwn(_ actor: ActorHandle) -> Bool {
        actor == ActorHandle(server.node) || actor.parent.map(isOwn) ?? false
    }

    var indexes: (last: UInt64, applied: UInt64) {
        let status = server.status.current
        return (status.lastIndex.rawValue, status.appliedIndex.rawValue)
    }

    var outlook: ServerOutlook {
        let status = server.status.current
        return ServerOutlook(status.leader != nil && status.appliedIndex == status.lastIndex ? .idle : .unsettled)
    }

    var setAside: [(kind: String, key: String, reason: String)] { [] }
    var pausedJobs: [String] { [] }
    var work: (turns: Int, attempts: Int) { (0, 0) }
}

/// A server of an actor cluster.
struct ActorServerView: ServerView {
    private let cluster: ActorCluster
    private let raft: RaftServerView<ClusterMachine>

    init(_ cluster: ActorCluster, _ server: RaftServer<ClusterMachine>) {
        self.cluster = cluster
        raft = RaftServerView(server: server, tick: cluster.tick)
    }

    func isOwn(_ actor: ActorHandle) -> Bool { cluster.isOwn(actor) }

    var tick: Duration { raft.tick }
    var indexes: (last: UInt64, applied: UInt64) { raft.indexes }

    var outlook: ServerOutlook {
        let agenda = cluster.agenda
        if agenda.runsAttempt { return ServerOutlook(.working) }
        return ServerOutlook(agenda.isSettled ? raft.outlook.state : .unsettled, next: agenda.next)
    }

    var setAside: [(kind: String, key: String, reason: String)] { cluster.setAside }
    var pausedJobs: [String] { cluster.pausedJobs }

    var work: (turns: Int, attempts: Int) {
        let status = cluster.status
        return (status.turns.values.reduce(0) { $0 + $1.total }, status.jobAttempts.values.reduce(0) { $0 + $1.total })
    }
}
