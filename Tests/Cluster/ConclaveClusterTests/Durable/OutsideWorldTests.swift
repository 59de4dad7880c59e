// Examples of Sources/Manual/Durable/ModelsAndTests.md
// Examples of Sources/Manual/Durable/OutsideWorld.md
// Examples of Sources/Manual/Durable/ReadsAndIndexes.md

import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Synchronization
import Testing

private struct Order: DurableBehavior {
    static let kind = "order"
    enum Step: String, Codable { case new, reserving, charging, shipping, refunding, shipped, soldOut, failed, stuck }
    enum Message: Codable {
        case place(item: String, cents: Int, customer: String? = nil, Reply<Done>)
        case reserved(Bool)
        case charged(JobOutcome<Done>)
        case shipped(JobOutcome<Done>)
        case refunded(JobOutcome<Done>)
    }
    var step = Step.new
    var item = ""
    var cents = 0
    var customer: String?
    var placed: Date?
    var chargeKey = ""
    var isFinished: Bool { [.shipped, .soldOut, .failed, .stuck].contains(step) }

    mutating func receive(_ message: Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .place(let item, let cents, let customer, let reply):
            guard step == .new else { return reply() }
            step = .reserving
            self.item = item
            self.cents = cents
            self.customer = customer
            placed = turn.now
            try turn.send(.reserve(order: turn.key), to: Stock.self, key: item)
            reply()
        case .reserved(false): step = .soldOut
        case .reserved(true):
            chargeKey = try turn.start(Charge(order: turn.key, cents: cents)).key
            step = .charging
        case .charged(.done):
            step = .shipping
            try turn.start(Ship(order: turn.key))
        case .shipped(.done): step = .shipped
        case .charged, .shipped:
            step = .refunding
            try turn.send(.putBack, to: Stock.self, key: item)
            try turn.start(Refund(chargeKey: chargeKey))
        case .refunded(.done): step = .failed
        case .refunded(let outcome):
            step = .stuck
            try turn.log("the refund needs an operator: \(outcome)", level: .error)
        }
    }
}

private struct Stock: DurableBehavior {
    static let kind = "stock"
    enum Message: Codable { case reserve(order: String), putBack }
    var count = 50

    mutating func receive(_ message: Message, _ turn: inout Turn<Self>) throws {
        guard case .reserve(let order) = message else { return count += 1 }
        try turn.send(.reserved(count > 0), to: Order.self, key: order)
        if count > 0 { count -= 1 }
    }
}

private struct Charge: DurableJob {
    static let kind = "charge"
    let order: String, cents: Int
    func message(for outcome: JobOutcome<Done>) -> Order.Message { .charged(outcome) }
}

private struct Ship: DurableJob {
    static let kind = "ship"
    let order: String
    func message(for outcome: JobOutcome<Done>) -> Order.Message { .shipped(outcome) }
}

private struct Refund: DurableJob {
    static let kind = "refund"
    let chargeKey: String
    func message(for outcome: JobOutcome<Done>) -> Order.Message { .refunded(outcome) }
}

/// Each call has one effect for each key. It throws `JobFailure` if the partner refuses for good.
private protocol Partners: Sendable {
    func charge(_ cents: Int, order: String, key: String) async throws -> Done
    func ship(order: String, key: String) async throws -> Done
    /// Undoes the charge with this key, even if that arrives later.
    func refund(key: String) async throws -> Done
}

private nonisolated func openShop(on cluster: ActorCluster, _ partners: some Partners) throws {
    try cluster.host(Order.self)
    try cluster.host(Stock.self)
    try cluster.run(Charge.self, timeout: .seconds(5), attempts: 3) { job, attempt in
        try await partners.charge(job.cents, order: job.order, key: attempt.key)
    }
    try cluster.run(Ship.self, attempts: 10) { job, attempt in
        try await partners.ship(order: job.order, key: attempt.key)
    }
    try cluster.run(Refund.self) { job, _ in try await partners.refund(key: job.chargeKey) }
}

private final class FakePartners: Partners {
    let charges = Mutex<[String: String]>([:])
    let refunds = Mutex<Set<String>>([])

    func charge(_ cents: Int, order: String, key: String) -> Done {
        charges.withLock { $0[key] = order }
        return Done()
    }

    func ship(order: String, key: String) throws -> Done {
        if order == "3" { throw JobFailure("no such address") }
        return Done()
    }

    func refund(key: String) -> Done {
        refunds.withLock { _ = $0.insert(key) }
        return Done()
    }
}

/// Changes the calls of the shop into those of a shop that lacks one protection.
private nonisolated final class CarelessShop: Partners {
    enum Mistake { case newKeyForEachAttempt, noRefundAfterFailedCharge }

    private let mistake: Mistake
    private let partners: FakePartners
    private let shippedOrders = Mutex<Set<String>>([])

    init(_ mistake: Mistake, _ partners: FakePartners) {
        self.mistake = mistake
        self.partners = partners
    }

    func charge(_ cents: Int, order: String, key: String) -> Done {
        let isNewKey = mistake == .newKeyForEachAttempt && partners.charges.withLock { $0[key] != nil }
        return partners.charge(cents, order: order, key: isNewKey ? key + "-again" : key)
    }

    func ship(order: String, key: String) throws -> Done {
        shippedOrders.withLock { _ = $0.insert(order) }
        return try partners.ship(order: order, key: key)
    }

    func refund(key: String) -> Done {
        let order = partners.charges.withLock { $0[key] } ?? ""
        let isSkipped = mistake == .noRefundAfterFailedCharge && !shippedOrders.withLock { $0.contains(order) }
        return isSkipped ? Done() : partners.refund(key: key)
    }
}

/// Ships only the orders with a number below `stage`.
private nonisolated final class LateCarrier: Partners {
    struct NotYet: Error {}

    let stage = SharedValue(0)
    let bank = FakePartners()

    func charge(_ cents: Int, order: String, key: String) -> Done { bank.charge(cents, order: order, key: key) }

    func ship(order: String, key: String) throws -> Done {
        guard order < "ann/\(stage.value)" else { throw NotYet() }
        return Done()
    }

    func refund(key: String) -> Done { bank.refund(key: key) }
}

/// Like `Traces` of the article "Web front ends". It records the trace of each turn and job of an order.
private nonisolated final class OrderTraces: DurableInstrument {
    @TaskLocal static var span: String?

    /// Simulated systems carry no task-local values from a caller.
    let request = SharedValue<String?>(nil)
    let byOrder = SharedValue<[String: Set<String?>]>([:])

    var currentTrace: String? { Self.span ?? request.value }

    func turn(_ work: DurableWork, _ body: () throws -> Void) throws {
        if work.kind == "order" { byOrder.value[work.key, default: []].insert(work.trace) }
        try Self.$span.withValue(work.trace, operation: body)
    }

    func attempt(_ work: DurableWork, _ body: () async throws -> Void) async throws {
        byOrder.value[work.starterKey ?? "", default: []].insert(work.trace)
        try await body()
    }
}

// The code of the article "Reads and indexes".

private nonisolated struct OrderLists {
    let byCustomer: DurableIndex<Order>
    let byStep: DurableIndex<Order>

    init(on cluster: ActorCluster) throws {
        byCustomer = try cluster.index(Order.self, by: "customer", "placed")
        byStep = try cluster.index(Order.self, by: "step", "placed")
    }

    func latest(of customer: String, after end: String? = nil) async throws -> DurableIndex<Order>.Page {
        try await byCustomer.find(customer, descending: true, limit: 20, after: end)
    }

    /// The oldest 100 orders that are still not paid.
    func overdue(placedBefore date: Date) async throws -> [String] {
        try await byStep.find(Order.Step.charging, below: date).entries.map(\.key)
    }
}

private struct Address: DurableBehavior {
    static let kind = "address"
    enum Message: Codable { case claim(member: String, Reply<Bool>) }
    var member: String?

    mutating func receive(_ message: Message, _ turn: inout Turn<Self>) throws {
        guard case .claim(let claimant, let reply) = message else { return }
        if member == nil {
            member = claimant
            try turn.send(.add(address: turn.key), to: Member.self, key: claimant)
        }
        reply(member == claimant)
    }
}

private struct Member: DurableBehavior {
    static let kind = "member"
    enum Message: Codable { case add(address: String) }
    var addresses: [String] = []

    mutating func receive(_ message: Message, _ turn: inout Turn<Self>) {
        if case .add(let address) = message { addresses.append(address) }
    }
}

@Suite(.admitted(.computing)) struct OutsideWorldTests {
    /// The seeds that find each mistake. If a change of the cluster makes one pass, try the others below 10.
    private static let knownSeeds: [CarelessShop.Mistake: UInt64] = [
        .newKeyForEachAttempt: 1, .noRefundAfterFailedCharge: 3,
    ]

    private var mistake: CarelessShop.Mistake?
    private var quickSeeds = Set(knownSeeds.values)

    private nonisolated func openShop(on cluster: ActorCluster, _ partners: FakePartners) throws {
        guard let mistake else { return try ConclaveClusterTests.openShop(on: cluster, partners) }
        try ConclaveClusterTests.openShop(on: cluster, CarelessShop(mistake, partners))
    }

    private func failure(with mistake: CarelessShop.Mistake) throws -> ExplorationFailure {
        var tests = self
        tests.mistake = mistake
        tests.quickSeeds = [try #require(Self.knownSeeds[mistake])]
        return try #require(throws: ExplorationFailure.self) { try tests.eachOrderIsChargedOnce() }
    }

    @Test func eachOrderIsChargedOnce() throws {
        var waiting = quickSeeds
        let runsAllSeeds = TestSettings.isFull || TestSettings.seedCount != nil && mistake == nil
        try Simulation.explore(seeds: exampleSeeds(10)) { simulation in
            // The quick size runs each known seed once. So it also skips the many runs that shrink a failure.
            guard runsAllSeeds || waiting.remove(simulation.seed) != nil else { return }
            let partners = FakePartners()
            let servers = try SimulatedActorCluster(simulation, servers: 3) { try openShop(on: $0, partners) }
            servers.injectFaults(for: .seconds(15))
            try simulation.run {
                var placed = 0
                var tries = 0
                while placed < 5 {
                    await simulation.sleep(for: .seconds(2))
                    tries += 1
                    let orders = try? servers.cluster(on: servers.servers[tries % 3])?.host(Order.self)
                    let done = try? await orders?.ask("\(placed)") { .place(item: "lamp", cents: 500, $0) }
                    if done != nil { placed += 1 }
                }
            }
            simulation.always("no order is charged twice") {
                partners.charges.withLock { Set($0.values).count == $0.count }
            }
            try simulation.eventually("all orders end, and only shipped ones are paid", within: .seconds(300)) {
                guard let cluster = servers.cluster(on: NodeID(1)) else { return false }
                for key in (0..<5).map(String.init) {
                    let order = try await cluster.wait(for: Order.self, key: key) { $0.isFinished }
                    let isCharged = partners.charges.withLock { $0[order.chargeKey] == key }
                    let isPaid = isCharged && !partners.refunds.withLock { $0.contains(order.chargeKey) }
                    // A failed order stays so. The quick size does not simulate the rest of the 300 seconds.
                    if !TestSettings.isFull, isPaid, order.step == .failed {
                        simulation.fail("order \(key) violates: only shipped ones are paid")
                    }
                    guard isPaid == (order.step == .shipped) else { return false }
                }
                return true
            }
        }
    }

    @Test("the article's test fails without the idempotency key")
    func withoutKey() throws {
        let failure = try failure(with: .newKeyForEachAttempt)
        #expect("\(failure.cause)".contains("no order is charged twice"), "\(failure)")
    }

    @Test("the article's test fails without the refund after a failed charge")
    func withoutRefund() throws {
        let failure = try failure(with: .noRefundAfterFailedCharge)
        #expect("\(failure.cause)".contains("only shipped ones are paid"), "\(failure)")
    }

    @Test("a watcher sees an order's steps, up to its refund")
    func watching() throws {
        let simulation = Simulation(seed: 7)
        let partners = FakePartners()
        let servers = try SimulatedActorCluster(simulation, servers: 1) { try openShop(on: $0, partners) }
        let cluster = try #require(servers.cluster(on: NodeID(1)))
        try simulation.run {
            let orders = try cluster.host(Order.self)
            for key in ["3", "17"] { _ = try await orders.ask(key) { .place(item: "lamp", cents: 500, $0) } }
            var steps: [Order.Step] = []
            for try await order in cluster.states(of: Order.self, key: "17") {
                steps.append(order.step)
                if order.isFinished { break }
            }
            let order = try await cluster.wait(for: Order.self, key: "17") { $0.isFinished }
            #expect(steps.suffix(2) == [.shipping, .shipped] && order.step == .shipped)
            let refused = try await cluster.wait(for: Order.self, key: "3", timeout: .seconds(60)) { $0.isFinished }
            #expect(refused.step == .failed && partners.refunds.withLock { $0 == [refused.chargeKey] })
            #expect(try await cluster.wait(for: Stock.self, key: "lamp") { _ in true }.count == 49)
        }
    }

    @Test("the shop lists a customer's orders and the overdue ones")
    func orderLists() throws {
        let simulation = Simulation(seed: 7)
        let servers = try SimulatedActorCluster(simulation, servers: 1) { try $0.host(Stock.self) }
        let cluster = try #require(servers.cluster(on: NodeID(1)))
        try simulation.run {
            let lists = try OrderLists(on: cluster)
            let orders = try cluster.host(Order.self)
            for key in 1...22 {
                await simulation.sleep(for: .milliseconds(10))
                _ = try await orders.ask("\(key)") {
                    .place(item: "lamp", cents: 5, customer: key == 2 ? nil : "ann", $0)
                }
            }
            let order = try await cluster.state(of: Order.self, key: "17")
            let stocks = try await cluster.state(of: Stock.self, keys: ["lamp", "radio"])
            #expect(stocks.map(\.count) == [28, 50])
            let overdue = try await lists.overdue(placedBefore: #require(order.placed))
            #expect(overdue == (1...16).map(String.init))
            var items: [String: String] = [:]
            var end: String?
            repeat {
                let page = try await lists.latest(of: "ann", after: end)
                for entry in page.entries { items[entry.key] = entry.state.item }
                end = page.end
            } while end != nil
            #expect(items.count == 21 && items["2"] == nil)
        }
    }

    @Test("an address has one member, whom the next query finds")
    func uniqueAddress() throws {
        let simulation = Simulation(seed: 7)
        let servers = try SimulatedActorCluster(simulation, servers: 3) { try $0.host(Member.self) }
        let cluster = try #require(servers.cluster(on: NodeID(1)))
        try simulation.run {
            let addresses = try cluster.host(Address.self)
            let byAddress = try cluster.index(Member.self, by: "addresses")
            let isHers = try await addresses.ask("ann@example.com") { .claim(member: "ann", $0) }
            let members = try await byAddress.find("ann@example.com")
            #expect(isHers && members.entries.map(\.key) == ["ann"])
            #expect(try await addresses.ask("ann@example.com") { .claim(member: "bob", $0) } == false)
        }
    }

    @Test("an order reserves its item, and then starts its charge")
    func testTurns() throws {
        let now = Date(timeIntervalSince1970: 1000)
        let placed = try TestTurn(Order(), key: "17", at: now) { .place(item: "lamp", cents: 500, $0) }
        let sends = try placed.sends(to: Stock.self)
        #expect(sends.map(\.key) == ["lamp"])
        let reserved = try TestTurn(placed.state, key: "17", at: now, message: .reserved(true))
        let charges = try reserved.jobs(of: Charge.self)
        #expect(charges.map(\.input.cents) == [500])
    }

    @Test("the article's shop is the demo's, in fewer than 100 lines")
    func shopIsTheDemos() throws {
        func text(_ path: String) throws -> String {
            try String(contentsOf: repositoryRoot.appending(path: path), encoding: .utf8)
        }
        let blocks = try text("Sources/Manual/Durable/OutsideWorld.md")
            .components(separatedBy: "```swift\n")[1...3]
        let shown = blocks.flatMap { $0.components(separatedBy: "```")[0].split(separator: "\n") }
        let demo = try text("Demos/Shop/Shop.swift").split(separator: "\n").dropFirst()
        #expect(shown == Array(demo) && shown.count < 100)
    }

    @Test("orders, their jobs and their lists continue through an upgrade and a rollback")
    func deployedShop() throws {
        let partners = FakePartners()
        try RollingDeployment([Order.self, Stock.self]) { try openShop(on: $0, partners) }.run { stage, cluster in
            let keys = (0..<stage).map(String.init)
            for key in keys {
                let order = try await cluster.wait(for: Order.self, key: key, timeout: .seconds(60)) { $0.isFinished }
                #expect(order.step == (key == "3" ? .failed : .shipped))
            }
            #expect(partners.charges.withLock { $0.values.sorted() } == keys)
            #expect(partners.refunds.withLock { $0.count } == (stage > 3 ? 1 : 0))
            #expect(try await OrderLists(on: cluster).latest(of: "ann").entries.map(\.key) == keys.reversed())
            let orders = try cluster.host(Order.self)
            _ = try await orders.ask("\(stage)") { .place(item: "lamp", cents: 5, customer: "ann", $0) }
        }
    }

    /// The calls in the routes of "Web front ends". `Scripts/scenarios/web-example` runs the routes themselves.
    @Test("retries, polls, events and traces continue through an upgrade and a rollback")
    func deployedFrontEnd() throws {
        let carrier = LateCarrier()
        let traces = OrderTraces()
        let deployment = try RollingDeployment([Order.self, Stock.self]) {
            try ConclaveClusterTests.openShop(on: $0, carrier)
        } options: {
            $0.durableInstrument = traces
        }
        try deployment.run { stage, cluster in
            let orders = try cluster.reference(to: Order.self)
            let keys = (0...stage).map { "ann/\($0)" }
            // A retry that ran a second turn would add this trace to an earlier order.
            traces.request.value = keys[stage]
            for key in keys { _ = try await orders.ask(key, requestID: "a1") { .place(item: "lamp", cents: 500, $0) } }
            _ = try await cluster.wait(for: Order.self, key: keys[stage]) { $0.step == .shipping }
            guard stage > 0 else { return }
            func poll(_ timeout: Duration) async throws -> Order {
                try await cluster.wait(for: Order.self, key: keys[stage - 1], timeout: timeout) { $0.step != .shipping }
            }
            #expect(await clusterReason { _ = try await poll(.milliseconds(100)) } == .timeout)
            var events = cluster.states(of: Order.self, key: keys[stage - 1]).makeAsyncIterator()
            #expect(try await events.next()?.step == .shipping)
            carrier.stage.value = stage
            #expect(try await poll(.seconds(60)).step == .shipped)
            #expect(try await events.next()?.step == .shipped)
            #expect(try await cluster.state(of: Stock.self, keys: ["lamp"]).map(\.count) == [49 - stage])
            #expect(carrier.bank.charges.withLock { $0.values.sorted() } == keys)
            for key in keys { #expect(traces.byOrder.value[key] == [key]) }
        }
    }

    @Test("a page of an index continues on a server with another build")
    func deployedPages() throws {
        let end = SharedValue<String?>(nil)
        try RollingDeployment([Order.self, Stock.self]).run { stage, cluster in
            let orders = try cluster.host(Order.self)
            let keys = (0...stage + 1).map(String.init)
            for key in keys {
                _ = try await orders.ask(key) { .place(item: "lamp", cents: 5, customer: "ann", $0) }
                _ = try await cluster.wait(for: Order.self, key: key) { $0.step == .charging }
            }
            let lists = try OrderLists(on: cluster)
            let page = try await lists.byCustomer.find("ann", limit: 1, after: end.value)
            #expect(page.entries.map(\.key) == [keys[stage]])
            #expect(try await lists.overdue(placedBefore: .distantFuture) == keys)
            end.value = page.end
        }
    }

    @Test("unique addresses continue through an upgrade and a rollback")
    func deployedAddresses() throws {
        try RollingDeployment([Address.self, Member.self]).run { stage, cluster in
            let all = (0...stage).map(String.init)
            let addresses = try cluster.host(Address.self)
            let byAddress = try cluster.index(Member.self, by: "addresses")
            #expect(try await addresses.ask("\(stage)") { .claim(member: "ann", $0) })
            for address in all {
                #expect(try await addresses.ask(address) { .claim(member: "bob", $0) } == false)
                #expect(try await byAddress.find(address).entries.map(\.key) == ["ann"])
            }
        }
    }
}
