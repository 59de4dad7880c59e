import ConclaveSimulation
import Foundation
import Testing

@testable import ConclaveCluster

/// A state with each form of field that an index treats in its own way.
struct Purchase: DurableBehavior {
    static let kind = "purchase"
    enum Message: Codable { case set(Purchase?, Reply<Done>) }
    enum Step: String, Codable { case open, shipped }
    enum Rank: Int, Codable { case low, high }
    enum Delivery: Codable { case waiting, lost(reason: String) }
    struct Part: Codable, Hashable { var name: String, grams: Int }
    struct Line: Codable, Hashable { var item: String?, quantity = 1, price = Decimal(0), parts = [Part]() }
    struct Buyer: Codable { let id: UUID }
    struct Seller: RawRepresentable, Codable { let rawValue: UUID }
    struct Seat: Codable { let number: Int }

    struct Coupon: Codable {
        let id: UUID

        init(id: UUID) { self.id = id }
        init(from decoder: any Decoder) throws { id = try decoder.singleValueContainer().decode(UUID.self) }

        func encode(to encoder: any Encoder) throws {
            var container = encoder.singleValueContainer()
            try container.encode(id)
        }
    }

    var name: String?, total = Decimal(0), weight = 0.0, count = 0, placed: Date?
    var tags = [String?](), lines: [Line]?, extras = Set<Line>(), boxes = [String: [Line]](), grid = [[Int]]()
    var step = Step.open, rank = Rank.low, delivery = Delivery.waiting
    var buyer: Buyer?, seller: Seller?, coupon: Coupon?, seats = [Seat](), stock: [Step: Int]?

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        guard case .set(let new, let reply) = message else { return }
        if let new { self = new } else { turn.delete() }
        reply()
    }
}

/// A simulated cluster whose first server hosts `Purchase`.
struct PurchaseWorld: Sendable {
    let world: DurableWorld
    let cluster: ActorCluster
    private let purchases: ActorRef<KeyedMessage<String, Purchase.Message>>

    init(seed: UInt64 = 1, servers: Int = 1) throws {
        world = try DurableWorld(seed: seed, servers: servers)
        cluster = try world.cluster(NodeID(1))
        purchases = try cluster.host(Purchase.self)
    }

    func run(_ body: @escaping @Sendable () async throws -> Void) throws { try world.simulation.run(body) }

    /// Nil deletes the key.
    func set(_ key: String, _ purchase: Purchase?) async throws {
        _ = try await purchases.ask(key) { .set(purchase, $0) }
    }

    /// The keys that the inspector finds, joined.
    func filter(_ text: String, on server: UInt64 = 1) async throws -> String {
        try await search(text, on: server) { try await $0.keys(limit: 100).rows.joined() }
    }

    func search<Value>(_ text: String?, on server: UInt64 = 1, _ body: (inout KeySearch) async throws -> Value)
        async throws -> Value
    {
        let filter = try KeyFilter(kind: KindName(Purchase.kind, isJob: false), conditions: text.map { [$0] } ?? [])
        let directory = try world.cluster(NodeID(server)).durableActors
        var search = KeySearch(filter, from: .init(), in: directory, budget: .seconds(9), timeout: .seconds(9))
        return try await body(&search)
    }

    /// Why a call fails. Nil if it succeeds.
    func reason(_ call: () async throws -> Any) async -> ClusterError.Reason? {
        do { _ = try await call() } catch { return (error as? ClusterError)?.reason }
        return nil
    }
}

extension DurableIndex.Page {
    var joinedKeys: String { entries.map(\.key).joined() }
}
