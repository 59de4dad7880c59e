internal import ConclaveRaftLog
internal import RaftCore

/// What faults and operators have done to a cluster.
struct FaultRecord {
    var count = 0
    /// The faults that harm nothing at once, such as tasks for operators.
    var orders = 0
    /// Why the current fault is skipped. See `attempt`.
    var obstacle: String?
    /// The servers that have lost acknowledged data during the run, and their replacements.
    var losses: Set<NodeID> = []
    /// What `Fault.repair` applies, from last to first. These faults name servers by id.
    var repairs: [Fault] = []
    /// Servers that stop gracefully. A restart ends their processes first.
    var stopping: Set<NodeID> = []
    /// The server in each place of a fault plan.
    var places: [NodeID] = []
    /// Servers that operators have started and that have no place yet.
    var newcomers: [NodeID] = []
    /// Removed servers, which do not start again.
    var retired: Set<NodeID> = []
    /// The highest id so far.
    var lastID: UInt64 = 0
    var hasStranger = false
    var operatorTasks: [OperatorTask] = []
    var unawareOfLoss: Set<NodeID> = []
    var copies: [NodeID: MemoryDisk] = [:]
    var mustRefuseToStart: Set<NodeID> = []

    // `RaftRunReport` explains these counts.
    var replacements = 0
    var swaps = 0
    var demotions = 0
    var repairedLogs = 0
    var misdirections = 0
    var rottenSnapshots = 0
    var replacedSnapshots = 0

    /// Returns the founders.
    mutating func found(servers count: Int) -> [NodeID] {
        places = (0..<count).map { _ in nextID() }
        return places
    }

    mutating func nextID() -> NodeID {
        lastID += 1
        return NodeID(lastID)
    }

    mutating func add(_ event: RaftEvent) {
        switch event {
        case .quarantineOver: repairedLogs += 1
        case .snapshotDamaged: replacedSnapshots += 1
        default: break
        }
    }
}
