// Examples of README.md

import Conclave
import ConclaveActorSimulation
import ConclaveTestSupport
import Testing

/// The simulation in README.md, compiled and run.
private enum Readme {
    struct Tickets: Behavior {
        enum Message { case next(Reply<Int>) }
        var last = 0

        mutating func receive(_ message: Message, _ context: borrowing Context<Message>) {
            last += 1
            if case .next(let reply) = message { reply(last) }
        }
    }

    static func explore(print: (Any) -> Void) {
        do {
            try Simulation.explore(seeds: 200) { simulation in
                let office = try simulation.machine("office") { machine in  // runs again after each crash
                    try machine.system.registry.register("tickets", machine.system.spawn("tickets") { Tickets() })
                }
                office.injectFaults(for: .seconds(10))
                var seen: Set<Int> = []
                for _ in 1...2 {
                    let tickets = office.system.registry.lookup("tickets", of: Tickets.Message.self)
                    let number: Int? = try simulation.run { try? await tickets?.ask { .next($0) } }
                    if let number, !seen.insert(number).inserted {
                        simulation.fail("ticket \(number) was issued twice")
                    }
                    try simulation.advance(by: .seconds(10))
                }
            }
        } catch {
            print(error)  // Run 5 failed: ticket 1 was issued twice
        }
    }
}

@Suite(.admitted(.computing)) struct ReadmeStoryTests {
    @Test("the README's test with faults is compiled here, and prints its story", .proves("shape-2"))
    func story() throws {
        let example = try ReadmeExample("A test with injected faults")
        var printed: [String] = []
        Readme.explore { printed.append("\($0)") }
        #expect(printed == [example.output])
    }
}
