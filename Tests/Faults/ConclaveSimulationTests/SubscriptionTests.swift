// Examples of Sources/Manual/Testing/TestingClusters.md
// The code of "Skip time" in the article "Testing clusters".

import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Testing

private nonisolated let day = Duration.seconds(86_400)
private nonisolated let renewal = JobKind("renewal", input: Int.self, outcome: Subscription.Message.charged)

private struct Subscription: DurableBehavior {
    static let kind = "subscription"
    enum Message: Codable { case begin, bill, charged(JobOutcome<Done>) }
    var month = 0
    var paid = 0
    var unpaid = 0

    mutating func receive(_ message: Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .begin: try turn.startTimer("bill", every: day * 30, send: .bill)
        case .bill:
            month += 1
            try turn.start(renewal, with: month)
        case .charged(.done): paid += 1
        case .charged: unpaid += 1
        }
    }
}

@Suite(.admitted(.computing)) struct SubscriptionTests {
    @Test("a subscription gets twelve monthly bills, although its card fails", .proves("timer-12"))
    func twelveBills() throws {
        try Simulation.explore(seeds: exampleSeeds(2)) { simulation in
            let servers = try SimulatedActorCluster(simulation, servers: 3) { cluster in
                // The card fails twice in the fourth month, and always in the seventh.
                try cluster.run(renewal, options: JobOptions(attempts: 3)) { month, attempt in
                    if month == 7 || month == 4 && attempt.number < 3 { throw JobRetry("declined", after: day * 3) }
                    return Done()
                }
                return try cluster.host(Subscription.self)
            }
            simulation.sometimes("a bill stays unpaid") {
                try servers.state(of: Subscription.self, key: "ann")?.unpaid == 1
            }
            try simulation.advance(by: .seconds(3))
            servers.program(on: NodeID(1))?.send(.begin, to: "ann")
            try simulation.skip(by: day * 365)
            let ann = try servers.state(of: Subscription.self, key: "ann")
            if ann?.month != 12 || ann?.paid != 11 { simulation.fail("the year ends with \(ann as Any)") }
        }
    }
}
