import Conclave
import ConclaveActorSimulation
import ConclaveTestSupport
import Testing

private struct Winner: Behavior {
    var first: Int?

    mutating func receive(_ bidder: consuming Int, _ context: borrowing Context<Int>) { first = first ?? bidder }
}

private struct Poller: Behavior {
    func receive(_ message: consuming Int, _ context: borrowing Context<Int>) { context.myself.send(0) }
}

@Suite(.admitted(.realTime)) struct ReplayTests {
    /// `bidders` stands for a `Set`, whose order differs between processes.
    private func auction(_ simulation: Simulation, bidders: [Int], name: String = "winner") throws {
        let winner = try simulation.machine("market") { _ in }.system.spawn(name) { Winner() }
        for bidder in bidders { winner.send(bidder) }
        try simulation.settle()
        if simulation.state(of: winner, as: Winner.self)?.first == 3 { throw CheckFailure("3 has won") }
    }

    private func code(of body: (Simulation) throws -> Void) throws -> String {
        try #require(#expect(throws: ExplorationFailure.self) { try Simulation.explore(seeds: 1, body) }?.replayCode)
    }

    private func replay(_ code: String, _ body: (Simulation) throws -> Void) throws -> ExplorationFailure {
        try #require(throws: ExplorationFailure.self) { try Simulation.explore(replaying: code, body) }
    }

    @Test("a replay that passes fails, even with the steps of its recording", arguments: [[1, 3], [1]])
    func passes(bidders: [Int]) throws {
        let failure = try replay(code { try auction($0, bidders: [3, 1]) }) { try auction($0, bidders: bidders) }
        #expect("\(failure.cause)" == "\(SimulationError.notRepeatable)")
        #expect(failure.replayCode == nil)
        #expect(failure.description.tells("did not repeat", "changed", "Set", "random", "clock", "explore(seeds:)"))
    }

    @Test("a replay that fails after other steps says so, and tells that failure", arguments: [false, true])
    func otherSteps(hasOtherActor: Bool) throws {
        let failure = try replay(code { try auction($0, bidders: [3, 1]) }) {
            try auction($0, bidders: hasOtherActor ? [3, 1] : [3, 1, 2], name: hasOtherActor ? "other" : "winner")
        }
        #expect("\(failure.cause)" == "\(SimulationError.notRepeatable)")
        #expect(failure.description.tells("did not repeat", "other steps", "3 has won", "test -> ", "explore(seeds:)"))
    }

    @Test("a note that was added for debugging does not change the steps of a replay")
    func note() throws {
        let code = try code { try auction($0, bidders: [3, 1]) }
        let failure = try replay(code) {
            $0.note("begins")
            try auction($0, bidders: [3, 1])
        }
        #expect(failure.cause is CheckFailure)
        #expect(failure.replayCode == code)
    }

    @Test("the replay of a livelock repeats its recording")
    func livelock() throws {
        func poll(_ simulation: Simulation) throws {
            try simulation.machine("app") { _ in }.system.spawn { Poller() }.send(0)
            try simulation.settle()
        }
        let code = try code(of: poll)
        #expect(try replay(code, poll).replayCode == code)
    }

    @Test("the short code of a run with many choices repeats its recording")
    func manyChoices() throws {
        func crowd(_ simulation: Simulation) throws {
            let system = try simulation.machine("market") { _ in }.system
            for _ in 0..<100 { try system.spawn { Winner() }.send(1) }
            try simulation.settle()
            throw CheckFailure("planned")
        }
        let codes = try Simulation.$shrinksFailures.withValue(false) {
            try (1...10 as ClosedRange<UInt64>).map { seed in
                let failure = #expect(throws: ExplorationFailure.self) {
                    try Simulation.explore(repeating: seed, crowd)
                }
                return try #require(failure?.replayCode)
            }
        }
        // The fourth list is the strategy.
        #expect(codes.contains { $0.count { $0 == "." } == 3 })
        for code in codes { #expect(try replay(code, crowd).replayCode == code) }
    }

    @Test("a code without a fingerprint is refused")
    func oldCode() throws {
        let failure = try replay("0-1") { try auction($0, bidders: [1]) }
        #expect(failure.description.tells("is not the code of a run", "release", "explore(seeds:)"))
    }
}
