// Examples of Sources/Manual/Durable/FollowingChanges.md

import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

private struct Order: DurableBehavior, Sendable, Equatable {
    static let kind = "order"
    enum Step: String, Codable { case new, charging, shipped }
    enum Message: Codable { case place, shipped, archived(JobOutcome<Done>) }
    var step = Step.new

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .place: step = .charging
        case .shipped:
            step = .shipped
            try turn.start(Archive(key: turn.key))
        case .archived(.done): turn.delete()
        case .archived(let outcome): try turn.log("the order is not archived: \(outcome)", level: .error)
        }
    }
}

private struct Archive: DurableJob {
    static let kind = "archive"
    let key: String
    func message(for outcome: JobOutcome<Done>) -> Order.Message { .archived(outcome) }
}

private final class Database: Sendable {
    let rows = Mutex<[String: Order]>([:])
    let texts = Mutex<[String: String]>([:])
    private let end = Mutex<String?>(nil)

    var steps: [String: Order.Step] { rows.withLock { $0.mapValues(\.step) } }

    func position() throws -> String? { end.withLock { $0 } }
    func transaction(_ body: () throws -> Void) throws { try body() }
    func save(_ key: String, _ order: Order?) throws { rows.withLock { $0[key] = order } }
    func save(_ key: String, json: String) throws { texts.withLock { $0[key] = json } }
    func save(position: String) throws { end.withLock { $0 = position } }
}

private nonisolated func runArchive(on cluster: ActorCluster, into archive: Database) throws {
    try cluster.run(Archive.self) { job, _ in
        let stored = try await cluster.durableActors.actor(job.key, of: Order.kind)
        if let json = stored.stateJSON { try archive.save(job.key, json: json) }
        return Done()
    }
}

private func fill(_ database: Database, from cluster: ActorCluster) async throws {
    for try await page in cluster.changes(of: Order.self, after: try database.position()) {
        try database.transaction {
            for change in page.changes { try database.save(change.key, try change.state) }  // nil: deleted
            try database.save(position: page.end)
        }
        if page.isCurrent { break }
    }
}

private func listUnpaid(on cluster: ActorCluster, show: ([String: Order]) -> Void) async throws {
    var unpaid: [String: Order] = [:]
    for try await page in cluster.changes(of: Order.self, after: nil) {
        for change in page.changes {
            let order = try change.state
            unpaid[change.key] = order?.step == .charging ? order : nil
        }
        if page.isCurrent { show(unpaid) }
    }
}

@Suite("The article 'Following changes'", .admitted(.computing))
struct FollowingChangesTests {
    @Test("a shipped order moves to the archive, and leaves the warehouse and the list")
    func article() throws {
        let archive = Database()
        let warehouse = Database()
        let list = Database()
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: 1) { cluster in
            try runArchive(on: cluster, into: archive)
            return try cluster.host(Order.self)
        }
        try simulation.advance(by: .seconds(3))
        let cluster = try #require(servers.cluster(on: NodeID(1)))
        let orders = try cluster.host(Order.self)
        let viewer = try simulation.run {
            Task(executorPreference: cluster.system.taskExecutor) {
                try await listUnpaid(on: cluster) { unpaid in list.rows.withLock { $0 = unpaid } }
            }
        }
        defer { viewer.cancel() }
        for key in ["1", "2"] { orders.send(.place, to: key) }
        try simulation.advance(by: .seconds(3))
        try simulation.run { try await fill(warehouse, from: cluster) }
        #expect(warehouse.steps == ["1": .charging, "2": .charging] && list.steps == warehouse.steps)
        orders.send(.shipped, to: "1")
        try simulation.advance(by: .seconds(3))
        try simulation.run { try await fill(warehouse, from: cluster) }
        #expect(warehouse.steps == ["2": .charging] && list.steps == warehouse.steps)
        #expect(archive.texts.withLock { $0 } == ["1": #"{"step":"shipped"}"#])
    }

    @Test("after an upgrade and a rollback, the older build archives all fields")
    func deployment() throws {
        let archive = Database()
        let warehouse = Database()
        let deployment = try RollingDeployment([Order.self])
        try deployment.run { stage, cluster in
            let list = Database()
            let viewer = Task(executorPreference: cluster.system.taskExecutor) {
                try await listUnpaid(on: cluster) { unpaid in list.rows.withLock { $0 = unpaid } }
            }
            let orders = try cluster.host(Order.self)
            orders.send(.place, to: "\(stage)")
            if stage > 0 { orders.send(.shipped, to: "\(stage - 1)") }
            // The jobs of both builds wait until then.
            let isLast = stage == RollingDeployment.stages.last
            if isLast { try runArchive(on: cluster, into: archive) }
            await deployment.simulation.sleep(for: .seconds(2))
            try await fill(warehouse, from: cluster)
            #expect(warehouse.steps.count == (isLast ? 1 : stage + 1) && warehouse.steps["\(stage)"] == .charging)
            viewer.cancel()
            #expect(list.steps == ["\(stage)": .charging])
        }
        let rows = archive.texts.withLock { $0 }
        #expect(rows.count == 6 && rows.values.allSatisfy { $0.contains("shipped") })
        for key in ["2", "3"] { #expect(rows[key]?.contains("addedTurns") == true) }
    }
}
