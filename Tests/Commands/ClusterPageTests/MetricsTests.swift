import ConclaveTestSupport
import Foundation
import RaftCore
import Testing

@testable import ConclaveRaft
@testable import ConclaveStoreNode

@Suite("The store's metrics", .admitted(.computing)) struct MetricsTests {
    private func lines(_ fields: String, isTroubled: Bool = false) throws -> [Substring] {
        let core = RaftCore(id: NodeID(1), voters: [NodeID(1)], seed: 1)
        let raft = String(decoding: try JSONEncoder().encode(ConsensusInspection(core, applied: .zero)), as: UTF8.self)
        let json = """
            {"time":0,"process":1,"raft":\(raft),"isQuarantined":false,"isDiskStalled":false,"isDiskFull":false,
            "hasSnapshotFailed":\(isTroubled),"silentPeers":\(isTroubled ? 2 : 0),
            \(fields)"logBytes":0,"stateBytes":0,"keys":0,"clients":0,"commands":0,"failures":0,"latencyBounds":[],
            "reads":{"counts":[0],"sumSeconds":0},"writes":{"counts":[0],"sumSeconds":0}}
            """
        let report = try JSONDecoder().decode(ServerReport.self, from: Data(json.utf8))
        return Metrics(servers: [1], reports: [1: report]).text.split(separator: "\n")
    }

    @Test("a failed snapshot and silent peers are reported")
    func troubled() throws {
        let shown = try lines("", isTroubled: true)
        #expect(shown.contains(#"conclave_raft_snapshot_failed{server="1"} 1"#))
        #expect(shown.contains(#"conclave_raft_peers_silent{server="1"} 2"#))
    }

    @Test("the state's limit is reported, if it has one")
    func stateLimit() throws {
        #expect(try lines(#""stateLimitBytes":4096,"#).contains(#"conclave_state_limit_bytes{server="1"} 4096"#))
        #expect(try !lines("").contains { $0.hasPrefix("conclave_state_limit_bytes") })
    }

    @Test("a healthy server reports no failed snapshot and no silent peer")
    func healthy() throws {
        let shown = try lines("")
        #expect(shown.contains(#"conclave_raft_snapshot_failed{server="1"} 0"#))
        #expect(shown.contains(#"conclave_raft_peers_silent{server="1"} 0"#))
    }
}
