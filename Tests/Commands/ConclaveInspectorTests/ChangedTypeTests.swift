import ConclaveHTTP
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState
@testable import ConclaveInspector

private protocol Build: DurableBehavior {}

extension Build {
    static var kind: String { "order" }
    mutating func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

private struct Old: Build { var cents = 1999, note = "a" }
private struct Renamed: Build { var total = 0, note = "" }

private struct RenamedAndRaised: Build {
    static let version = 1
    var total = 0, note = ""
}

private struct Removed: Build {
    static let version = 1
    static let removedFields: Set<String> = ["cents"]
    var note = ""
}

private struct Retyped: Build { var cents = "", note = "" }

private struct Lenient: Build, Sendable {
    var cents = "free", note = ""

    init() {}

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        cents = (try? fields.decode(String.self, forKey: .cents)) ?? "free"
        note = try fields.decode(String.self, forKey: .note)
    }
}

@Suite("The inspector of a build whose type differs from the stored states", .admitted(.computing))
struct ChangedTypeTests {
    private let simulation = Simulation(seed: 1)

    /// The keys "a" and "b" have states of `Old`.
    private func deploy(_ type: (some DurableBehavior).Type) throws -> Viewer {
        let servers = try SimulatedActorCluster(simulation, servers: 1) {
            try InspectedProgram.start(in: $0.system, cluster: $0)
        }
        let cluster = try #require(servers.cluster(on: NodeID(1)))
        let state = StoredState(version: 0, bytes: try encodeDurable(Old()))
        let lines = try ["a", "b"].map { StateLine.text(of: state, try ActorKey(kind: "order", key: $0), type: nil) }
        try simulation.advance(by: .seconds(3))
        _ = try simulation.run { try await cluster.durableRepairs.importStates(lines, of: "order", requestID: "fill") }
        try cluster.host(type)
        try simulation.advance(by: .seconds(1))
        return Viewer(simulation: simulation, program: try #require(servers.program(on: NodeID(1))))
    }

    private func replace(_ key: String, in viewer: Viewer, _ edit: (String) -> String) throws -> String {
        let old: ValueReport = try viewer.get("/api/value?kind=order&key=\(key)")
        let target = "/api/replace?kind=order&key=\(key)&revision=\(old.revision)&request=\(key)"
        return try viewer.send(target, method: "POST", body: edit(old.valueJSON)).status
    }

    @Test("no view shows a default for a stored amount, and writing back keeps it", .proves("types-4"))
    func views() throws {
        for type in [Renamed.self, RenamedAndRaised.self, Lenient.self] as [any DurableBehavior.Type] {
            let viewer = try ChangedTypeTests().deploy(type)
            let status = try replace("a", in: viewer) { $0.replacing(#""a""#, with: #""b""#) }
            #expect(status != "200 OK", "\(type)")
            let shown: KeyReport = try viewer.get("/api/key?kind=order&key=a")
            let value: ValueReport = try viewer.get("/api/value?kind=order&key=a")
            let export: ReportPage<String> = try viewer.get("/api/export?kind=order")
            for json in [shown.stateJSON ?? "", value.valueJSON] + export.rows {
                #expect(json.contains(#"{"cents":1999,"note":"a"}"#), "\(type)")
            }
        }
    }

    @Test("a state whose field was removed on purpose can be edited as it is shown")
    func removed() throws {
        let viewer = try deploy(Removed.self)
        #expect(try replace("a", in: viewer) { $0.replacing(#""a""#, with: #""b""#) } == "200 OK")
        #expect(try viewer.get("/api/value?kind=order&key=a", as: ValueReport.self).valueJSON == #"{"note":"b"}"#)
    }

    @Test("a value whose error the type catches can be corrected")
    func corrected() throws {
        let viewer = try deploy(Lenient.self)
        #expect(try replace("a", in: viewer) { $0.replacing("1999", with: #""19.99""#) } == "200 OK")
    }

    @Test("a message or a job whose error the type catches is shown as it is stored", .proves("types-4"))
    func caughtErrors() throws {
        let bytes = try encodeDurable(Old())
        #expect(ShownValue(bytes, as: Lenient.self)?.json == #"{"cents":1999,"note":"a"}"#)
        let kind = JobKind("bill", input: Lenient.self) { (_: JobOutcome<Done>) in Done() }
        let coder = JobJSON(kind, limitBytes: 1000)
        let json = try #require(coder.text(bytes))
        #expect(json == #"{"cents":1999,"note":"a"}"#)
        #expect(throws: ClusterError.self) { try coder.stored(JSONTree(parsing: Array(json.utf8)), bytes, true) }
    }

    @Test("an import replaces no state with one that this build refuses")
    func refusedImport() throws {
        let state = StoredState(version: 0, bytes: try encodeDurable(Old()))
        let actor = try ActorKey(kind: "order", key: "a")
        let line = Array(StateLine.text(of: state, actor, type: nil).utf8)
        #expect(throws: ClusterError.self) {
            try StateLine.entry(line, line: 1, of: actor.kind, type: Renamed.self, replaces: true)
        }
    }

    @Test("a kind shows its findings until each state is repaired", .proves("types-1"))
    func findings() throws {
        let viewer = try deploy(Retyped.self)
        func findings() throws -> [TypeFindingReport] {
            _ = try viewer.send("/api/kinds")
            try simulation.advance(by: .seconds(2))
            return try viewer.get("/api/kinds", as: ReportPage<KindReport>.self).rows.first?.typeFindings ?? []
        }
        for _ in 1...2 {
            let finding = try #require(try findings().first)
            #expect(finding.isProblem && finding.fields == ["cents"] && finding.text.contains("init(from:)"))
            #expect(try replace(finding.key, in: viewer) { $0.replacing("1999", with: #""19.99""#) } == "200 OK")
        }
        #expect(try findings().isEmpty)
    }
}
