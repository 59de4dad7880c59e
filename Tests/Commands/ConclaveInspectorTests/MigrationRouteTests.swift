import ConclaveHTTP
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveInspector

private struct OldVoucher: DurableBehavior {
    static let kind = "voucher"
    var cents = 0, code = ""

    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

private struct NewVoucher: DurableBehavior {
    static let kind = "voucher"
    static let version = 1
    static let removedFields: Set<String> = ["code"]
    var cents = 0

    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

/// One server that has raised the version of three vouchers.
@Suite(.admitted(.computing)) struct MigrationRouteTests {
    private let route = "/api/migrate?kind=voucher&request=r"
    private let viewer: Viewer
    private let servers: SimulatedActorCluster<InspectedProgram>

    init() throws {
        let id = NodeID(1)
        let simulation = Simulation(seed: 1)
        servers = try SimulatedActorCluster(simulation, servers: 1) { try .start(in: $0.system, cluster: $0) }
        let old = try #require(servers.cluster(on: id))
        try old.host(OldVoucher.self)
        try simulation.advance(by: .seconds(3))
        let lines = (1...3).map { #"{"key":"\#($0)","state":{"cents":5,"code":"a"}}"# }
        _ = try simulation.run { try await old.durableRepairs.importStates(lines, of: "voucher", requestID: "fill") }
        servers.kill(id)
        try servers.restart(id)
        try #require(servers.cluster(on: id)).host(NewVoucher.self)
        try simulation.advance(by: .seconds(3))
        viewer = Viewer(simulation: simulation, program: try #require(servers.program(on: id)))
    }

    private func post(_ query: String = "", body: String = "") throws -> (value: MigrationProgress, json: String) {
        let response = try viewer.send(route + query, method: "POST", body: body)
        try #require(response.status == "200 OK", "\(response)")
        let json = response.body ?? ""
        return (try JSONDecoder().decode(MigrationProgress.self, from: Data(json.utf8)), json)
    }

    @Test("each answer of a migration is the body of its next request", .proves("migration-2"))
    func steps() throws {
        let plan = try post("&dry-run=1")
        #expect(
            plan.value.planLines.prefix(2) == [
                "version 0: 3 states", "plan \(plan.value.plan): migrate 3 states to version 1",
            ]
        )
        #expect(try post("&dry-run=1", body: plan.json).value == plan.value)
        var answer = try post("&plan=\(plan.value.plan)")
        for phase in [MigrationProgress.Phase.converting, .checking, .done] {
            answer = try post(body: answer.json)
            #expect(answer.value.phase == phase)
        }
        #expect(try answer.value.migration.migratedCount == 3 && post().value.phase == .done)
    }

    @Test("a migration refuses another plan, a strange body, and a false claim of its end")
    func refusals() throws {
        func status(_ query: String = "", body: String = "") throws -> Substring {
            try viewer.send(route + query, method: "POST", body: body).status.prefix(3)
        }
        let plan = try post()
        #expect(try status("&plan=1") == "409" && status(body: "{}") == "400" && status("&key=a") == "400")
        #expect(try status(body: plan.json.replacing(plan.value.plan, with: "1")) == "409")
        #expect(try viewer.code(route) == 405)
        #expect(try viewer.code("/api/migrate?kind=other&request=r", method: "POST") == 404)
        #expect(try post(body: plan.json.replacing("planned", with: "done")).value.phase == .converting)
        #expect(try post().value.migration.olderStates == [0: 3])
    }
}
