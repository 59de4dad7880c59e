import Conclave
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

private struct Audit: DurableBehavior {
    static let kind = "audit"
    struct Bug: Error {}

    var isRepaired = false
    var count = 0

    /// An empty message repairs it.
    mutating func receive(_ entry: consuming Data, _ turn: inout Turn<Self>) throws {
        if entry.isEmpty { return isRepaired = true }
        guard isRepaired else { throw Bug() }
        count += 1
    }
}

private struct Shop: DurableBehavior {
    static let kind = "shop"
    enum Message: Codable { case report(Reply<Done>?), reportLater(Reply<Done>), grow(bytes: Int, Reply<Done>) }

    var data = Data()

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .report(let reply):
            try turn.send(Data(count: 500_000), to: Audit.self, key: "all")
            reply?()
        case .reportLater(let reply):
            try turn.send(.report(nil), to: Self.self, key: "relay")
            reply()
        case .grow(let bytes, let reply):
            data = Data(count: bytes)
            reply()
        }
    }
}

/// The limit for all state is 32 MiB, so stuck inboxes get 8 MiB.
@Suite(.admitted(.computing)) struct StuckShareTests {
    private struct World {
        let simulation = Simulation(seed: 1)
        let servers: SimulatedActorCluster<ActorRef<KeyedMessage<String, Shop.Message>>>
        let lines = SharedValue<[String]>([])

        init(servers count: Int, hostsAudit: Bool = true) throws {
            simulation.allowFailures { path, error in
                path == "audit/all" && "\(error)".contains("Bug")
            }
            servers = try SimulatedActorCluster(simulation, servers: count) {
                $0.memoryLimitBytes = 64 << 20
            } setUp: { [lines] cluster in
                cluster.system.onLog(from: .warning) { lines.value.append($0.text) }
                if hostsAudit { try cluster.host(Audit.self) }
                return try cluster.host(Shop.self)
            }
            try simulation.advance(by: .seconds(3))
        }

        var cluster: ActorCluster { get throws { try #require(servers.cluster(on: NodeID(1))) } }

        /// Returns the reason of a failure.
        func ask(_ key: String, _ make: @escaping @Sendable (Reply<Done>) -> sending Shop.Message) throws
            -> ClusterError
            .Reason?
        {
            let shops = try #require(servers.program(on: NodeID(1)))
            return try simulation.run {
                do { _ = try await shops.ask(key, make) } catch let error as ClusterError { return error.reason }
                return nil
            }
        }

        /// Returns how many reports have succeeded before the first refusal.
        func fillShare() throws -> Int { try (0..<60).prefix { _ in try ask("a") { .report($0) } == nil }.count }
    }

    @Test(
        "beyond their share, stuck inboxes refuse only the turns that send to them",
        .proves("durable-35"),
        arguments: [(1, true), (3, true), (1, false)]
    )
    func share(servers: Int, isHosted: Bool) throws {
        let world = try World(servers: servers, hostsAudit: isHosted)
        let count = try world.fillShare()
        #expect((14...17).contains(count))
        #expect(try world.ask("a") { .report($0) } == .limit)
        #expect(try world.ask("a") { .grow(bytes: 1000, $0) } == nil)
        #expect(try world.ask("b") { .reportLater($0) } == nil)
        try world.simulation.advance(by: .seconds(6))
        #expect(try world.ask("b") { .reportLater($0) } == nil, "the relay's small inbox is stuck, and takes more")
        #expect(world.lines.value.contains { $0.contains("stuck inboxes take") && $0.contains("audit") })
        guard isHosted else { return }
        // The relay's messages have waited, and are not lost.
        let audits = try world.cluster.host(Audit.self)
        try world.simulation.run { audits.send(Data(), to: "all") }
        try world.simulation.advance(by: .seconds(30))
        #expect(try world.servers.state(of: Audit.self, key: "all")?.count == count + 2)
    }

    @Test("an operator exports and drops a key's messages in a full cluster", .proves("durable-36"))
    func drop() throws {
        let world = try World(servers: 1)
        let count = try world.fillShare()
        let grown = try (0..<200).prefix { try world.ask("\($0)") { .grow(bytes: 250_000, $0) } == nil }.count
        try #require(grown < 200)
        let repairs = try world.cluster.durableRepairs
        try world.simulation.run {
            var ids: [UInt64] = []
            while case let page = try await repairs.messages("all", of: "audit", after: ids.last ?? 0), !page.isEmpty {
                ids += page.map(\.id)
            }
            try #require(ids.count == count && ids == ids.sorted())
            var planned = repairs
            planned.isDryRun = true
            let plan = try await planned.dropMessages("all", of: "audit", through: ids[count - 2], requestID: "r").plan
            #expect(try await repairs.messages("all", of: "audit").first?.id == ids[0])
            planned.isDryRun = false
            planned.requiredPlanID = plan.id
            await #expect(throws: ClusterError.self) {
                try await planned.dropMessages("all", of: "audit", requestID: "r")
            }
            func drop() async throws -> DurableRepairs.Receipt {
                try await planned.dropMessages("all", of: "audit", through: ids[count - 2], requestID: "r")
            }
            #expect(try await drop().count == count - 1)
            #expect(try await drop().wasRepeated)
            #expect(try await repairs.messages("all", of: "audit").map(\.id) == [ids[count - 1]])
        }
        #expect(try world.ask("new") { .grow(bytes: 250_000, $0) } == nil)
        #expect(try world.ask("a") { .report($0) } == nil)
    }
}
