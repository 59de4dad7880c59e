import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveInspector

private struct Note: DurableBehavior {
    static let kind = "note"
    enum Message: Codable { case write(Reply<Done>) }
    var text = ""

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        guard case .write(let reply) = message else { return }
        text = String(repeating: "x", count: 200_000)
        reply()
    }
}

@Suite("The inspector and sizes", .admitted(.computing)) struct SizesReportTests {
    @Test("the status names the largest key, and the metrics have only its size", .proves("size-1"))
    func reported() throws {
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: 1) { try $0.host(Note.self) }
        try simulation.advance(by: .seconds(1))
        let notes = try #require(servers.program(on: NodeID(1)))
        _ = try simulation.run { try await notes.ask("ann\"\n") { .write($0) } }
        let cluster = try #require(servers.cluster(on: NodeID(1)))
        let report = StatusReport(cluster.system, cluster.status, allowsChanges: false)
        let sizes = try #require(report.cluster?.sizes)
        let largest = try #require(sizes.largestKeys.first)
        #expect(largest.key == "ann\"\n" && largest.bytes > 200_000 && sizes.stateBytes > largest.bytes)
        #expect(cluster.status.description.contains(#"largest key of "note"  "ann\"\n", \#(largest.bytes) bytes"#))
        let metrics = InspectorMetrics(report, kinds: []).text
        #expect(metrics.contains("\nconclave_durable_largest_key_bytes{kind=\"note\"} \(largest.bytes)\n"))
        #expect(metrics.contains("\nconclave_state_bytes \(sizes.stateBytes)\n"))
        #expect(metrics.contains("\nconclave_limit_warnings 1\n"))
        #expect(!metrics.contains("ann") && !metrics.contains("state_limit_bytes"))
    }
}
