import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

private let day = Duration.seconds(86_400)
private let payment = JobKind("payment", input: Int.self, outcome: Order.Message.paid)

/// Is paid a day after it was placed, and deleted three days after that.
private struct Order: DurableBehavior {
    static let kind = "order"
    enum Message: Codable { case place(cents: Int, Reply<Done>), pay, paid(JobOutcome<Done>), expire }
    var cents = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .place(let cents, let reply):
            self.cents = cents
            try turn.startTimer("pay", after: day, send: .pay)
            reply(Done())
        case .pay: try turn.start(payment, with: cents)
        case .paid:
            try turn.send(.sale, to: Till.self, key: "till")
            try turn.startTimer("expire", after: day * 3, send: .expire)
        case .expire: turn.delete()
        }
    }
}

/// Is never deleted, so only their lifetime removes its request ids.
private struct Till: DurableBehavior {
    static let kind = "till"
    enum Message: Codable { case sale, close(Reply<Int>) }
    var sales = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        switch message {
        case .sale: sales += 1
        case .close(let reply):
            reply(sales)
            sales = 0
        }
    }
}

@Suite(.admitted(.computing)) struct ShopYearTests {
    private struct Size {
        var countedBytes: Int
        var snapshotBytes = 0
        var shards: Int

        init(of cluster: ActorCluster) throws {
            let machine = try #require(cluster.replica.raft.simulatedReplica).machine
            countedBytes = cluster.replica.raft.status.stateBytes
            shards = machine.durable.shards.count + machine.durable.jobs.records.count
            try machine.writeSnapshot { snapshotBytes += $0.count }
        }
    }

    @Test("a year of a shop ends with the stored size of its first week", .proves("durable-24"))
    func year() throws {
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: 3) {
            $0.requestIDLifetime = day
        } setUp: { cluster in
            try cluster.run(payment) { cents, attempt in
                if cents == 1, attempt.number == 1 { throw JobRetry("declined", after: day) }
                return Done()
            }
            return (orders: try cluster.host(Order.self), tills: try cluster.host(Till.self))
        }
        try simulation.advance(by: .seconds(3))
        var sizes: [[Size]] = []
        for week in 1...52 {
            let server = servers.servers[week % 3]
            // Each shard names its last failed owner. So the first week has a failure of each server.
            for failed in week == 1 ? servers.servers : week == 27 ? [server] : [] {
                servers.cutPower(failed)
                try servers.restart(failed)
                try simulation.advance(by: .seconds(6))
            }
            guard (week - 1).isMultiple(of: testSize(quick: 3, full: 1)) else {
                try simulation.skip(by: day * 7)
                continue
            }
            let shop = try #require(servers.program(on: server))
            try simulation.run {
                for cents in 1...4 {
                    let key = "\(week)-\(cents)"
                    _ = try await shop.orders.ask(key, requestID: "place-\(key)") { .place(cents: cents, $0) }
                }
            }
            try simulation.skip(by: day * 3)
            let sales = try simulation.run { try await shop.tills.ask("till", requestID: "\(week)") { .close($0) } }
            try #require(sales == 4, "week \(week)")
            try simulation.skip(by: day * 4)
            sizes.append(try servers.servers.map { try Size(of: #require(servers.cluster(on: $0))) })
        }
        #expect(simulation.time > day * 364)
        for (first, last) in zip(try #require(sizes.first), try #require(sizes.last)) {
            #expect(last.countedBytes == first.countedBytes && last.shards == first.shards)
            // Larger counters take a few more bytes.
            #expect(last.snapshotBytes <= first.snapshotBytes + 64)
        }
    }
}
