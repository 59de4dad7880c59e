import ConclaveCluster
import ConclaveSimulation
import Testing

/// Two connected servers in a simulation.
struct ServerPair: Sendable {
    let simulation = Simulation(seed: 1)
    let servers: SimulatedActorCluster<Void>
    let home: ActorCluster
    let away: ActorCluster

    init(options: (inout ActorClusterOptions) -> Void = { _ in }) throws {
        servers = try SimulatedActorCluster(simulation, servers: 2, options: options) { _ in }
        home = try #require(servers.cluster(on: NodeID(1)))
        away = try #require(servers.cluster(on: NodeID(2)))
        try simulation.advance(by: .seconds(3))
    }
}

/// The error of `body` if it is a `RemoteError`.
func remoteError(of body: () async throws -> Void) async -> RemoteError? {
    do { try await body() } catch { return error as? RemoteError }
    return nil
}
