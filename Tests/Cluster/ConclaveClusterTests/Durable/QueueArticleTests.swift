// Examples of Sources/Manual/Durable/OutsideWorld.md

import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Testing

private struct QueueFull: Error, Codable {}

private struct PackingQueue: DurableBehavior {
    static let kind = "packing-queue"
    static let declaredErrors = [DeclaredError(QueueFull.self, as: "queueFull")]
    struct Entry: Codable { let number: Int, order: String }
    enum Message: Codable { case add(String, Reply<Done>), acknowledge(through: Int, Reply<Done>) }
    var entries: [Entry] = []
    var added = 0

    mutating func receive(_ message: Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .add(let order, let reply):
            guard entries.count < 100 else { throw QueueFull() }
            added += 1
            entries.append(Entry(number: added, order: order))
            reply()
        case .acknowledge(let number, let reply):
            entries.removeAll { $0.number <= number }
            reply()
        }
    }
}

private nonisolated func enqueue(_ order: String, in queues: DurableRef<PackingQueue>) async throws {
    _ = try await queues.ask("berlin", requestID: order) { .add(order, $0) }
}

private nonisolated func drain(on cluster: ActorCluster, pack: (PackingQueue.Entry) async throws -> Void) async throws {
    let queues = try cluster.reference(to: PackingQueue.self)
    var packed = 0
    for try await queue in cluster.states(of: PackingQueue.self, key: "berlin") {
        for entry in queue.entries where entry.number > packed {
            try await pack(entry)
            _ = try await queues.ask("berlin") { .acknowledge(through: entry.number, $0) }
            packed = entry.number
        }
    }
}

@Suite(.admitted(.computing)) struct QueueArticleTests {
    private struct Interrupted: Error {}

    private func onOneServer(
        _ body: @escaping @Sendable (ActorCluster, DurableRef<PackingQueue>) async throws -> Void
    ) throws {
        let simulation = Simulation(seed: 7)
        let servers = try SimulatedActorCluster(simulation, servers: 1) { try $0.host(PackingQueue.self) }
        let cluster = try #require(servers.cluster(on: NodeID(1)))
        try simulation.run { try await body(cluster, cluster.host(PackingQueue.self)) }
    }

    @Test("a full queue refuses an order, and takes its retry once there is room")
    func cap() throws {
        try onOneServer { cluster, queues in
            for order in 1...100 { try await enqueue("\(order)", in: queues) }
            await #expect(throws: QueueFull.self) { try await enqueue("101", in: queues) }
            // The answer for the first order is no longer kept, and that for the last one is.
            for order in ["1", "100"] { try await enqueue(order, in: queues) }
            for _ in 1...2 { _ = try await queues.ask("berlin") { .acknowledge(through: 1, $0) } }
            for _ in 1...2 { try await enqueue("101", in: queues) }
            let queue = try await cluster.state(of: PackingQueue.self, key: "berlin")
            #expect(queue.entries.map(\.order) == (2...101).map(String.init))
        }
    }

    @Test("an entry comes again until it is acknowledged")
    func redelivery() throws {
        try onOneServer { cluster, queues in
            for order in ["a", "b", "c"] { try await enqueue(order, in: queues) }
            var seen: [String] = []
            for failing in ["b", "c"] {
                await #expect(throws: Interrupted.self) {
                    try await drain(on: cluster) { entry in
                        seen.append(entry.order)
                        if entry.order == failing { throw Interrupted() }
                    }
                }
            }
            #expect(seen == ["a", "b", "b", "c"])
        }
    }

    @Test("under faults and retries, each order is queued once and packed in order")
    func faults() throws {
        let seeds = testSeeds(count: testSize(quick: 3, full: 20))
        try Simulation.explore(seeds: seeds.count, startingAt: seeds.lowerBound) { simulation in
            let orders = (1...8).map { "order-\($0)" }
            let packed = SharedValue<[String]>([])
            let servers = try SimulatedActorCluster(simulation, servers: 3) { try $0.host(PackingQueue.self) }
            @Sendable func retrying(_ call: (ActorCluster) async throws -> Void) async {
                for attempt in 0... {
                    await simulation.sleep(for: .seconds(1))
                    guard let cluster = servers.cluster(on: servers.servers[attempt % 3]) else { continue }
                    if (try? await call(cluster)) != nil { return }
                }
            }
            servers.injectFaults(for: .seconds(15))
            try simulation.run {
                async let producer: Void = {
                    for order in orders { await retrying { try await enqueue(order, in: $0.host(PackingQueue.self)) } }
                }()
                await retrying { cluster in
                    do {
                        try await drain(on: cluster) { entry in
                            if entry.number == packed.value.count + 1 { packed.value.append(entry.order) }
                            if entry.number != packed.value.count { simulation.fail("\(entry) is out of order") }
                            if entry.order == orders.last { throw Interrupted() }
                        }
                        throw CancellationError()
                    } catch is Interrupted {}
                }
                await producer
            }
            let queue = try servers.state(of: PackingQueue.self, key: "berlin")
            if packed.value != orders || queue?.added != orders.count { simulation.fail("packed \(packed.value)") }
        }
    }

    @Test("a queue and its request ids continue through an upgrade and a rollback")
    func deployment() throws {
        try RollingDeployment([PackingQueue.self]).run { stage, cluster in
            let orders = (0...stage).map(String.init)
            for order in orders { try await enqueue(order, in: cluster.host(PackingQueue.self)) }
            #expect(try await cluster.state(of: PackingQueue.self, key: "berlin").entries.map(\.order) == orders)
        }
    }
}
