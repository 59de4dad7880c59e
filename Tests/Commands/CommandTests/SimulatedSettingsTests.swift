import ConclaveCluster
import ConclaveRaft
import ConclaveRaftLog
import ConclaveSimulator
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveCommand
@testable import ConclaveLauncher
@testable import ConclaveSimulation
@testable import ConclaveStoreNode

@Suite(.admitted(.computing)) struct SimulatedSettingsTests {
    private static let commonReasons = [
        "hooks": "the checkers observe the server, and a snapshot gets virtual time in place of a thread",
        "newIncarnation": "the seed chooses it",
        "refusesUnconfirmedFounder": "a sole founder waits after a wipe, so that the checkers see what it does",
        "logOptions.segmentSizeBytes": "a short run must fill segments",
        "logOptions.zeroAheadBytes": "the disk is in memory",
        "options.snapshotPolicy.entries": "a short run must take snapshots",
        "options.snapshotPolicy.leastEntries": "a short run must take snapshots",
        "options.logTail.entries": "a short run must send snapshots",
    ]

    /// The paths of the settings that differ on any server of any seed, apart from those that name the server.
    private func differences(from real: RaftNodeOptions, _ start: (Simulation) throws -> some FaultTarget) throws
        -> Set<String>
    {
        var paths: Set<String> = []
        for seed in 0..<5 as Range<UInt64> {
            let cluster = try start(Simulation(seed: seed))
            for id in cluster.ids {
                let simulated = try #require(cluster.host(id)).configuration()
                let names: Set = ["id", "cluster", "founders", "own"]
                paths.formUnion(ValueDifference.paths(between: real.server, and: simulated, except: names))
            }
        }
        // Leaves out the private parts of a `Duration`.
        return Set(paths.map { String($0.split(separator: "._")[0]) })
    }

    @Test("a simulated store differs from a real one only in the listed settings")
    func store() throws {
        let reasons = [
            "options.requestTimeout": "requests must time out within a fault",
            "options.limits.bulkBytes": "the commands are tiny, and some must count as bulk",
            "options.snapshotPolicy.entryBytes": "the state is tiny, and the interval must grow with it",
            "options.memoryLimit": "the real one depends on the machine",
            "options.snapshotPolicy.mostMemoryBytes": "it stands in for the memory limit",
        ]
        let plan = ClusterPlan(ClusterOptions(resources: ResourceOptions()), clusterID: .unnamed)
        guard case .node(let node) = try CommandLineRequest(arguments: plan.arguments(for: plan.servers[0])) else {
            throw UsageError(message: "not a server", subcommand: .node)
        }
        let found = try differences(from: node.raftOptions(cluster: .unnamed)) {
            try RaftWorld<StoreWorkload>($0, RaftRunOptions(), plan: FaultPlan())
        }
        #expect(found.symmetricDifference(Set(reasons.keys).union(Self.commonReasons.keys)) == [])
    }

    @Test("a simulated actor cluster differs from a real one only in the listed settings")
    func actorCluster() throws {
        let real = try ActorClusterOptions(directory: "data", isNewCluster: false).raftOptions()
        let found = try differences(from: real) { try SimulatedActorCluster($0, servers: 3) { _ in } }
        #expect(found.symmetricDifference(Self.commonReasons.keys) == [])
    }
}
