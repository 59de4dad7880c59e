import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveInspector
@testable import ConclaveRaft

@Suite("The inspector and a failed snapshot", .admitted(.computing)) struct SnapshotFailureTests {
    @Test("the status has the cause, and a metric has the fact")
    func reported() throws {
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: 1) { _ in true }
        let cluster = try #require(servers.cluster(on: NodeID(1)))
        for cause in [nil, "the disk is full"] {
            let failure = cause.map { SnapshotFailure(cause: $0) }
            cluster.replica.raft.status.update { $0.lastSnapshotFailure = failure }
            let report = StatusReport(cluster.system, cluster.status, allowsChanges: false)
            #expect(report.cluster?.snapshotFailure == cause)
            let metrics = InspectorMetrics(report, kinds: []).text
            #expect(metrics.contains("\nconclave_cluster_snapshot_failed \(cause == nil ? 0 : 1)\n"))
        }
    }
}
