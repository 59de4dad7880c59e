import Conclave
import ConclaveActorSimulation
import ConclaveTestSupport
import Testing

private struct Store: Behavior {
    func receive(_ cache: consuming ActorRef<Cache.Message>, _ context: borrowing Context<ActorRef<Cache.Message>>) {
        cache.send(.loaded)
    }
}

/// Gives up on its store after 50 ms.
private struct Cache: Behavior {
    enum Message { case get(Reply<Bool>), loaded, tooSlow }
    enum Fallback: CaseIterable { case forgets, answers, answersLate, checksFirst }

    let store: ActorRef<Store.Message>
    let fallback: Fallback
    var caller: Reply<Bool>?
    var isLoading = false

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .get(let reply):
            caller = reply
            isLoading = true
            store.send(context.myself)
            context.after(.milliseconds(50), send: .tooSlow)
        case .loaded:
            if isLoading, fallback != .checksFirst || caller?.isAwaited == true { caller?(true) }
            isLoading = false
        case .tooSlow where !isLoading: break
        case .tooSlow:
            if fallback == .answers { caller?(false) }
            if fallback == .answers || fallback == .forgets { isLoading = false }
        }
    }
}

@Suite(.admitted(.computing)) struct ExploredCoverageTests {
    private func ask(_ fallback: Cache.Fallback, timeout: Duration) throws(ExplorationFailure) {
        try Simulation.explore(seeds: 300) { simulation in
            let system = try simulation.machine("app") { _ in }.system
            try simulation.run {
                let store = try system.spawn("store") { Store() }
                let cache = try system.spawn("cache") { Cache(store: store, fallback: fallback) }
                _ = try await cache.ask(timeout: timeout) { .get($0) }
            }
        }
    }

    @Test("a reply that is kept and never answered fails the run, even with a short timeout")
    func keptReply() throws {
        let failure = try #require(throws: ExplorationFailure.self) { try ask(.forgets, timeout: .seconds(2)) }
        #expect(failure.description.contains("/cache keeps its reply and never answers"), "\(failure)")
        #expect(failure.description.contains("To repeat it"), "\(failure)")
    }

    @Test("a reply that only comes too late is no failure")
    func lateReply() throws {
        for fallback in Cache.Fallback.allCases.dropFirst() { try ask(fallback, timeout: .milliseconds(60)) }
    }

    @Test("an exploration fails if a condition of sometimes holds in no run")
    func sometimes() throws {
        func body(_ simulation: Simulation) throws {
            let seed = simulation.seed
            simulation.sometimes("the seed is 7") { seed == 7 }
            simulation.sometimes("a second passes") { simulation.time >= .seconds(1) }
            try simulation.run { await simulation.sleep(for: .seconds(1)) }
        }
        let failure = try #require(throws: ExplorationFailure.self) { try Simulation.explore(seeds: 7, body) }
        #expect("\(failure.cause)" == "violation: no run has reached \"the seed is 7\"")
        #expect(try Simulation.cover(seeds: 8, body).reached == ["the seed is 7": 1, "a second passes": 8])
        try Simulation.explore(repeating: 3, body)
    }

    @Test("an exploration can begin at a seed, and its runs are those of a longer one")
    func firstSeed() throws {
        var signatures: [UInt64: [UInt64]] = [:]
        func body(_ simulation: Simulation) throws {
            let system = try simulation.machine("app") { _ in }.system
            try simulation.run {
                let store = try system.spawn("store") { Store() }
                for _ in 0..<3 {
                    _ = try await system.spawn { Cache(store: store, fallback: .answers) }.ask { .get($0) }
                }
            }
            signatures[simulation.seed, default: []].append(simulation.signature)
        }
        #expect(try Simulation.explore(seeds: 10, startingAt: 20, body) == 10)
        #expect(signatures.keys.sorted() == [0] + Array(20..<30))
        try Simulation.explore(seeds: 30, body)
        #expect(signatures.values.allSatisfy { Set($0).count == 1 })
        #expect(try Simulation.explore(seeds: 2, startingAt: .max, body) == 2)
    }

    @Test("a pass says if the time ran out after few seeds, and how to get more")
    func fewSeeds() throws {
        var coverage = try Simulation.cover(seeds: 100, for: .zero) { _ in }
        let line = coverage.passLine
        #expect(line.hasPrefix("passed, but the time ran out after only 1 seed. "))
        #expect(line.tells("one server", "-c release", "longer time", "runs: 1"))
        coverage.runs = 20
        #expect(coverage.passLine.hasPrefix("passed; runs: 20"))
        #expect(try Simulation.cover(seeds: 1, for: .zero) { _ in }.passLine.hasPrefix("passed; runs: 1"))
    }

    @Test("a pass counts its seeds, and its faults by kind")
    func counts() throws {
        let coverage = try Simulation.cover(seeds: 20, startingAt: 5) { simulation in
            try simulation.machine("app") { _ in }.injectFaults(for: .seconds(60))
            try simulation.advance(by: .seconds(60))
        }
        #expect(coverage.faults.keys.sorted() == ["clock-rate", "crash", "hang-disk", "pause", "slow-disk"])
        #expect(coverage.description.hasPrefix("runs: 20, with the seeds 5 to 24; random faults: clock-rate "))
    }
}
