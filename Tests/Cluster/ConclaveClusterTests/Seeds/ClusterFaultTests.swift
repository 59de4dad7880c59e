import Conclave
import ConclaveCluster
import ConclaveTestSupport
import Testing

@testable import ConclaveSimulation

/// Single faults of the engine that all simulated clusters share.
@Suite(.admitted(.computing)) struct ClusterFaultTests {
    private struct Idler: Behavior {
        mutating func receive(_ message: consuming Bool, _ context: borrowing Context<Bool>) {}
    }

    private let simulation = Simulation(seed: 1)

    private func start(servers: Int = 3) throws -> SimulatedActorCluster<ActorRef<Bool>> {
        let cluster = try SimulatedActorCluster(simulation, servers: servers) {
            try $0.singleton("idler") { _ in Idler() }
        }
        try simulation.advance(by: .seconds(2))
        return cluster
    }

    private func fault(_ text: String) throws -> Fault { try FaultPlan(text: "0 ms \(text)").steps[0].fault }

    @Test("an aimed fault hits the leader or the server of a singleton", arguments: ["leader", "holder"])
    func aims(aim: String) throws {
        let cluster = try start()
        let status = try #require(cluster.cluster(on: NodeID(1))).status
        let victim = try #require(aim == "leader" ? status.leader : status.singletons.first?.server)
        #expect(try cluster.inject(fault("kill \(aim)")) == "server-\(victim.rawValue) is killed")
        #expect(cluster.servers.filter { cluster.cluster(on: $0) == nil } == [victim])
    }

    @Test("a repair restarts only the servers that faults have ended, even with a full disk")
    func repair() throws {
        let cluster = try start()
        cluster.kill(NodeID(3))
        for text in ["fill-disk 1", "blackout", "repair"] { #expect(try cluster.inject(fault(text)) != nil) }
        #expect(cluster.servers.map { cluster.cluster(on: $0) != nil } == [true, true, false])
        #expect(cluster.inject(.repair) == nil)
    }

    @Test("a repair does not restart a server that the test has killed after a fault")
    func keptDown() throws {
        let cluster = try start()
        #expect(try cluster.inject(fault("kill 1")) != nil)
        cluster.kill(NodeID(1))
        #expect(cluster.inject(.repair) == nil)
        #expect(cluster.cluster(on: NodeID(1)) == nil)
    }

    @Test("only a minority of the logs is damaged, and the cluster repairs them")
    func damage() throws {
        let cluster = try start()
        let texts = try (0..<5).map { _ in try cluster.isWhole ? cluster.inject(fault("rot 1")) : nil }
        #expect(texts.contains("server-1 crashes and restarts with a damaged log"))
        try simulation.eventually("the log is repaired", within: .seconds(10)) { cluster.isWhole }
        #expect(try cluster.inject(fault("rot 2")) == nil)
    }

    @Test("no log is damaged without a majority of other voters", arguments: [1, 2])
    func smallCluster(servers: Int) throws { #expect(try start(servers: servers).inject(fault("rot 1")) == nil) }
}
