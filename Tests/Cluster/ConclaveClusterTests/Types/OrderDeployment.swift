import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// The ways in which a build meets a stored order. Each has its own key.
enum OrderPath: String, CaseIterable { case start, turn, read, index, feed, importing, repair, migration }

/// Simulated servers on which one build has stored orders of 1999, and which now run another.
struct OrderDeployment<Form: OrderForm>: Sendable {
    typealias Order = ListingOrder<Form>

    let simulation = Simulation(seed: 1)
    let servers: SimulatedActorCluster<Void>
    let cluster: ActorCluster
    /// By key, from the first build.
    let export: [String: String]

    init<Writer: OrderForm>(after writer: Writer.Type, servers count: Int = 1) throws {
        servers = try SimulatedActorCluster(simulation, servers: count) { _ in }
        let first = try #require(servers.cluster(on: NodeID(1)))
        export = try simulation.run {
            var lines: [String: String] = [:]
            for key in OrderPath.allCases.map(\.rawValue) {
                let agent = try first.agent(ListingOrder<Writer>.self, key: key)
                _ = try await agent.call(ListingOrder<Writer>.Visit(amount: 1999), timeout: .seconds(30))
                let actor = try ActorKey(kind: "order", key: key)
                let state = try await first.durableActors.read(.seconds(30)) { $0.state(of: actor) }
                lines[key] = state.map { StateLine.text(of: $0, actor, type: ListingOrder<Writer>.self) }
            }
            return lines
        }
        for server in servers.servers { servers.kill(server) }
        for server in servers.servers { try servers.restart(server) }
        for server in servers.servers { try servers.cluster(on: server)?.host(Order.self) }
        try simulation.advance(by: .seconds(3))
        cluster = try #require(servers.cluster(on: NodeID(1)))
    }

    func stored(_ path: OrderPath) throws -> String {
        let actor = try ActorKey(kind: "order", key: path.rawValue)
        let state = try simulation.run { try await cluster.durableActors.read(.seconds(30)) { $0.state(of: actor) } }
        return untypedJSON(try #require(state).bytes)
    }

    /// Nil for a path that has succeeded, and gives no amount.
    func amount(on path: OrderPath) async throws -> Int? {
        let key = path.rawValue
        switch path {
        case .start: try await cluster.requireCompatibleTypes([Order.self])
        case .turn: return try await cluster.agent(Order.self, key: key).call(Order.Visit(), timeout: .seconds(30))
        case .read: return try await cluster.state(of: Order.self, key: key).form.amount
        case .index:
            let sum = try await cluster.index(Order.self, by: Form.path).sum(of: Form.path)
            return (Int("\(sum)") ?? 0) / OrderPath.allCases.count
        case .feed:
            for try await page in cluster.changes(of: Order.self) {
                if let change = page.changes.first { return try change.state?.form.amount ?? 0 }
            }
        case .importing: _ = try await importExport()
        case .repair: _ = try await replace()
        case .migration: try await cluster.migrate(Order.self)
        }
        return nil
    }

    func importExport() async throws -> DurableRepairs.Receipt {
        let key = OrderPath.importing.rawValue
        let repairs = cluster.durableRepairs
        return try await repairs.importStates([export[key] ?? ""], of: "order", replacing: true, requestID: key)
    }

    /// Changes only `visits`.
    func replace() async throws -> DurableRepairs.Receipt {
        let key = OrderPath.repair.rawValue
        let repairs = cluster.durableRepairs
        let old = try await repairs.state(key, of: "order")
        // The operator must take a removed field out of the elements of a list.
        let json = old.json.replacing(#""visits":1"#, with: #""visits":2"#).replacing(
            #","note":"fragile""#,
            with: Form.removedFields.isEmpty ? #","note":"fragile""# : ""
        )
        return try await repairs.replaceState(key, of: "order", with: json, revision: old.revision, requestID: key)
    }
}
