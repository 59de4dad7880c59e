internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import RaftCore

/// What runs on the servers of a `ClusterLife`, with its clients and their checks. It knows servers by their numbers.
protocol LifeProgram: Sendable {
    associatedtype Machine: StateMachine

    var site: ClusterSite { get }
    var networks: [SimulatedNetwork] { get }
    /// Further members stay learners.
    var mostVoters: Int { get }
    var calls: (made: Int, answered: Int) { get }

    /// Starts a server for the first time.
    func install(_ installation: Installation) throws -> SimulatedServer<Machine>
    /// Adds or removes a member through a server. Returns nil if that server is down.
    func request(_ step: ConfigurationStep, at server: NodeID, of cluster: some FaultTarget) async -> OperatorReply?
    /// Runs a new client until `end`.
    func work(as client: Int, on servers: RunningServers<Machine>, _ random: SimulationRandom, until end: Duration)
        async
    /// Returns whether the server acknowledges a write.
    func write(on server: RaftServer<Machine>, _ number: NodeID) async -> Bool
    /// The last checks, outside of `Simulation.run`.
    func finish(on servers: RunningServers<Machine>) throws
}
