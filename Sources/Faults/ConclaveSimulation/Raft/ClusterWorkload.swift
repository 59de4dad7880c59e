package import Conclave
package import ConclaveActorSimulation
package import ConclaveRaft
package import RaftCore

/// The name of a workload in scenarios and on the command line.
package enum WorkloadKind: String, CaseIterable, Sendable {
    case store, register
    /// References, groups, names and singletons.
    case actors
    /// Durable actors, with sends, timers, request ids, overload and two builds.
    case durable

    package static var names: String { allCases.map(\.rawValue).joined(separator: ", ") }

    package var isActorCluster: Bool { self == .actors || self == .durable }

    /// How many places a plan may name. An actor cluster grows by up to two servers.
    package func placeCount(founders: Int) -> Int { isActorCluster ? min(9, founders + 2) : founders }
}

/// What `conclave sim` can run, shrink and save as a scenario.
package protocol SeededWorkload: Sendable {
    static var kind: WorkloadKind { get }

    /// The faults of a seed. They do not depend on the simulation's numbers, so a shorter plan leaves those unchanged.
    static func plan(seed: UInt64, _ options: RaftRunOptions) -> FaultPlan

    /// - Throws: `RaftRunFailure` or `SimulationError`.
    static func run(_ simulation: Simulation, _ plan: FaultPlan, _ options: RaftRunOptions) throws -> RaftRunReport
}

/// What runs on a simulated Raft cluster: a state machine, its clients, and the checks of their replies.
package protocol ClusterWorkload: SeededWorkload {
    associatedtype Machine: StateMachine

    init(_ setting: WorkloadSetting)

    /// Sets the options that the real program sets.
    static func configure(_ options: inout RaftNodeOptions)

    /// An empty state machine for a server that starts. It must not retain the simulation.
    func makeMachine(for id: NodeID) -> Machine

    /// Starts what runs next to a server. Called after each `makeMachine`, unless the server fails to start.
    func started(_ server: RaftServer<Machine>, _ id: NodeID, in system: ActorSystem) throws

    /// Runs one client, until the virtual time `end`.
    func work(as client: Int, on servers: RunningServers<Machine>, _ random: SimulationRandom, until end: Duration)
        async

    /// Writes a unique value, and returns whether the server acknowledged it.
    func write(_ value: String, on server: RaftServer<Machine>, _ id: NodeID) async -> Bool

    /// The last checks, after all faults are repaired and all servers have caught up.
    /// - Throws: `WorkloadFailure` or `SimulationError`.
    func finish(on servers: RunningServers<Machine>) throws

    var calls: (made: Int, answered: Int) { get }

    /// An HTML page, if the clients' history so far is not linearizable.
    var timeline: String? { get }
}

struct WorkloadFailure: Error {
    var kind: RaftRunFailure.Kind
    var violation: String
    var timeline: String?
}

/// The servers of a cluster, whose members change during a run.
package struct RunningServers<Machine: StateMachine>: Sendable {
    package let ids: @Sendable () -> [NodeID]
    /// Returns nil for a server that is down.
    package let server: @Sendable (NodeID) -> RaftServer<Machine>?

    /// A random server; nil if it is down.
    package func pick(using random: inout SimulationRandom) -> (id: NodeID, server: RaftServer<Machine>)? {
        guard let id = ids().randomElement(using: &random), let server = server(id) else { return nil }
        return (id, server)
    }
}

/// What a run gives to its workload.
package struct WorkloadSetting: Sendable {
    package let simulation: Simulation
    package let options: RaftRunOptions
    package let hasFaults: Bool
    let watch: RaftWatch
    /// Nil if all clocks are right.
    let clocks: WrongClocks?

    /// How far a leader's time may be ahead of the true time.
    package static var allowedLead: Duration { .microseconds(WrongClocks.allowedLead) }

    /// A clock for a server that starts. Its time of day counts from `epoch` microseconds.
    package func clock(of id: NodeID, epoch: Int64) -> AgreedClock {
        (clocks ?? WrongClocks(simulation, nodes: options.nodes)).clock(of: id, epoch: epoch)
    }

    package func replica(_ id: NodeID) -> ReplicaReporter { ReplicaReporter(id: id, watch: watch) }
}

/// Passes a server's commands and states to the checkers that compare the servers.
package struct ReplicaReporter: Sendable {
    package let id: NodeID
    let watch: RaftWatch

    /// `count` includes this command and all others since the cluster was created.
    package func applied(_ command: ArraySlice<UInt8>, count: Int) { watch.applied(command, at: count - 1, by: id) }

    package func has(stateHash: @autoclosure () -> UInt64, after count: Int) {
        if ReplicaStateChecker.compares(after: count) { watch.has(stateHash: stateHash(), after: count, of: id) }
    }
}
