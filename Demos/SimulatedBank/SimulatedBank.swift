// A bug that depends on the order of messages: `Simulation.explore` finds it, explains it and repeats it.

import Conclave
import ConclaveActorSimulation
import ConclaveDemoSupport

/// Two tellers each get an order to move 70 of Alice's 100 to Bob.
func day(_ simulation: Simulation, isCareful: Bool) throws {
    let system = try simulation.machine("bank") { _ in }.system
    let alice = try system.spawn("alice") { Account() }
    let bob = try system.spawn("bob") { Account() }
    let accounts = ["alice": alice, "bob": bob]
    simulation.always("no account is overdrawn") {
        accounts.values.allSatisfy { simulation.state(of: $0, as: Account.self)?.balance ?? 0 >= 0 }
    }
    for name in ["teller-1", "teller-2"] {
        let teller =
            isCareful
            ? try system.spawn(name) { CarefulTeller(accounts: accounts) }
            : try system.spawn(name) { HastyTeller(accounts: accounts) }
        teller.send(.transfer(Transfer(from: "alice", to: "bob", amount: 70)))
    }
    try simulation.eventually("Bob is paid once", within: .seconds(1)) { try await bob.ask { .balance($0) } == 170 }
}

@main
struct SimulatedBankDemo {
    static func main() throws {
        let demo = Demo(
            "simulated-bank",
            about: """
                SimulatedBank: tellers who check a balance and then take the money. Sometimes another teller checks it in
                between. The same actors as in production run in a simulated world, seed after seed, until a seed shows the bug.
                """
        )

        demo.part("Each seed has its own order of messages")
        do {
            try Simulation.explore { try day($0, isCareful: false) }
            demo.expect(false, "a seed finds the bug")
        } catch let found {
            print(found)
            demo.part("The same run again")
            let code = found.replayCode ?? ""
            do { try Simulation.explore(replaying: code) { try day($0, isCareful: false) } } catch {
                demo.expect(error.replayCode == code, "seed \(found.seed) fails again")
            }
        }

        demo.part("Fixed: the account checks and pays with one message")
        let runs = try Simulation.explore(seeds: 1_000) { try day($0, isCareful: true) }
        demo.expect(runs == 1_000, "\(runs) runs pass")
    }
}
