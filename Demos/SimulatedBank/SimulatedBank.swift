// A bug that depends on the order of messages: a simulation finds it, repeats it and reduces it to a few orders.

import Conclave
import ConclaveActorSimulation
import DemoSupport

/// One day of the bank in a simulated world.
struct Day {
    static let openingBalance = 100
    static let names = ["alice", "bob", "carol"]

    var seed: UInt64
    var isCareful = false
    var traceCapacity = 0

    /// The customers' orders, drawn from the seed.
    var orders: [Transfer] {
        // A separate generator, so that the world stays the same when orders are removed.
        var random = SimulationRandom(seed: ~seed)
        let orders = (0..<12).map { _ in
            let from = Int.random(in: 0..<Self.names.count, using: &random)
            let to = (from + Int.random(in: 1..<Self.names.count, using: &random)) % Self.names.count
            return Transfer(
                time: .milliseconds(Int.random(in: 0...200, using: &random)),
                teller: Int.random(in: 1...2, using: &random),
                from: Self.names[from],
                to: Self.names[to],
                amount: Int.random(in: 1...8, using: &random) * 10
            )
        }
        return orders.sorted { ($0.time, $0.teller) < ($1.time, $1.teller) }
    }

    /// Runs the orders. Fails if an account is overdrawn or if money is missing at the end.
    ///
    /// - Returns: the world after the run, and the failure if there was one.
    func run(_ orders: [Transfer]) -> (world: Simulation, failure: (any Error)?) {
        var configuration = Simulation.Configuration()
        configuration.traceCapacity = traceCapacity
        let world = Simulation(seed: seed, configuration)
        do { try work(orders, in: world) } catch { return (world, error) }
        return (world, nil)
    }

    private func work(_ orders: [Transfer], in world: Simulation) throws {
        let audit: @Sendable (String, Int) -> Void = { [weak world] name, balance in
            if balance < 0 { world?.fail("\(name) is overdrawn: \(balance)") }
        }
        let bank = try world.machine("bank") { [isCareful] machine in
            var accounts: [String: ActorRef<Account.Message>] = [:]
            for name in Self.names {
                accounts[name] = try machine.system.spawn(name) {
                    Account(name: name, balance: Self.openingBalance, audit: audit)
                }
            }
            for (name, account) in accounts { try machine.system.registry.register(name, account) }
            for name in ["teller-1", "teller-2"] {
                let teller =
                    if isCareful {
                        try machine.system.spawn(name) { [accounts] in CarefulTeller(accounts: accounts) }
                    } else {
                        try machine.system.spawn(name) { [accounts] in HastyTeller(accounts: accounts) }
                    }
                try machine.system.registry.register(name, teller)
            }
        }
        try world.run {
            for order in orders {
                let wait = order.time - world.time
                if wait > .zero { await world.sleep(for: wait) }
                world.note("\(order)")
                bank.system.registry.lookup("teller-\(order.teller)", of: TellerMessage.self)?.send(.transfer(order))
            }
            await world.sleep(for: .seconds(1))
            var total = 0
            for name in Self.names {
                let account = bank.system.registry.lookup(name, of: Account.Message.self)
                total += try await account?.ask { .balance($0) } ?? 0
            }
            if total != Self.openingBalance * Self.names.count { world.fail("\(total) in all accounts") }
        }
    }
}

@main
struct SimulatedBankDemo {
    static func main() {
        let demo = Demo(
            "simulated-bank",
            about: """
                SimulatedBank: tellers who check a balance and then take the money. Sometimes another teller checks it in
                between. The same actors as in production run in a simulated world, seed after seed, until a seed shows the bug.
                """
        )

        demo.part("Each seed has its own orders and its own order of messages")
        var found: (day: Day, orders: [Transfer], complaint: String)?
        for seed in 0..<1_000 as Range<UInt64> where found == nil {
            let day = Day(seed: seed)
            if let failure = day.run(day.orders).failure { found = (day, day.orders, "\(failure)") }
        }
        guard let (day, orders, complaint) = found else {
            demo.expect(false, "a seed finds the bug")
            return
        }
        demo.expect(day.seed > 0, "seeds 0 to \(day.seed - 1) pass: the bug does not always show")
        demo.expect(true, "seed \(day.seed), with \(orders.count) orders: \(complaint)")

        demo.part("The same seed again takes the same steps and fails in the same way")
        let (first, second) = (day.run(orders), day.run(orders))
        demo.expect(
            first.world.signature == second.world.signature && first.world.steps == second.world.steps,
            "\(first.world.steps) steps with the signature \(String(first.world.signature, radix: 16)), twice"
        )
        demo.expect("\(second.failure.map { "\($0)" } ?? "")" == complaint, "and the same error")

        demo.part("Fewer orders that still fail")
        var shrinker = StepShrinker<Transfer>(budget: 200) { day.run($0).failure.map { "\($0)" } != nil }
        let small = shrinker.shrink(orders)
        for order in small { print("   \(order)") }
        demo.expect(small.count < orders.count, "\(small.count) of \(orders.count) orders are enough")

        demo.part("The end of the trace with these orders")
        var watched = day
        watched.traceCapacity = 14
        let last = watched.run(small)
        print(last.world.trace.description.split(separator: "\n").map { "   \($0)" }.joined(separator: "\n"))
        demo.expect(last.failure != nil, "both tellers check the balance before either takes the money")

        demo.part("Fixed: the account checks and pays with one message")
        var careful = day
        careful.isCareful = true
        demo.expect(careful.run(orders).failure == nil, "seed \(day.seed) passes")
        let failing = (0..<1_000 as Range<UInt64>).first {
            let day = Day(seed: $0, isCareful: true)
            return day.run(day.orders).failure != nil
        }
        demo.expect(failing == nil, "and so do 1,000 others")
    }
}
