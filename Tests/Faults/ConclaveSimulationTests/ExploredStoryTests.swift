import Conclave
import ConclaveActorSimulation
import ConclaveTestSupport
import Testing

private struct Purse: Behavior {
    enum Message { case balance(Reply<Int>), take(Int) }
    var coins = 100

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .balance(let reply): reply(coins)
        case .take(let amount): coins -= amount
        }
    }
}

private struct Spender: AsyncBehavior {
    let purse: ActorRef<Purse.Message>

    func receive(_ amount: consuming Int, _ context: borrowing Context<Int>) async throws {
        let amount = amount
        if try await purse.ask({ .balance($0) }) >= amount { purse.send(.take(amount)) }
    }
}

/// Sends a numbered beat at each tick.
private struct Pulse: Behavior {
    let interval: Duration
    let listener: ActorRef<Int>
    var count = 0

    func started(_ context: borrowing Context<Bool>) { context.every(interval) { true } }

    mutating func receive(_ tick: consuming Bool, _ context: borrowing Context<Bool>) {
        count += 1
        listener.send(count)
    }
}

private struct Listener: Behavior {
    func receive(_ beat: consuming Int, _ context: borrowing Context<Int>) {}
}

private struct Waiter: AsyncBehavior {
    let wait: @Sendable (ActorClock) async throws -> Void

    func receive(_ message: consuming Bool, _ context: borrowing Context<Bool>) async throws {
        try await wait(context.system.clock)
    }
}

@Suite(.admitted(.realTime)) struct ExploredStoryTests {
    private static func overdraw(_ simulation: Simulation) throws {
        let machine = try simulation.machine("bank") { _ in }
        let system = machine.system
        try simulation.run {
            let purse = try system.spawn("purse") { Purse() }
            for name in ["ann", "bob"] { try system.spawn(name) { Spender(purse: purse) }.send(70) }
            await simulation.sleep(for: .seconds(1))
            if try await purse.ask({ .balance($0) }) < 0 { throw CheckFailure("overdrawn") }
        }
    }

    private static func crash(_ simulation: Simulation) throws {
        let machine = try simulation.machine("app") { _ in }
        let first = machine.system
        machine.injectFaults(for: .seconds(60))
        try simulation.advance(by: .seconds(60))
        if machine.system !== first { throw CheckFailure("restarted") }
    }

    @Test("the code in a report runs the body once, with the same story", arguments: [false, true])
    func replay(hasFaults: Bool) throws {
        let body = hasFaults ? Self.crash : Self.overdraw
        let found = try #require(throws: ExplorationFailure.self) { try Simulation.explore(seeds: 300, body) }
        let code = try #require(found.replayCode)
        #expect(found.description.hasSuffix("Simulation.explore(replaying: \"\(code)\") with the same body."))
        var runs = 0
        let again = try #require(throws: ExplorationFailure.self) {
            try Simulation.explore(replaying: code) {
                runs += 1
                try body($0)
            }
        }
        #expect(runs == 1)
        #expect(again.description.drop { $0 != ":" } == found.description.drop { $0 != ":" })
    }

    @Test("any text is either a run or refused as a code")
    func garbageCodes() throws {
        var random = TestRandom.seeded()
        let words = ["0", "1", "2", "z", "zik0zj", "3w5e11264sgsf", "3w5e11264sgsg", "", "+1", "\u{1B}", "é"]
        var codes = ["", "1", "1-0", "1-1.1", "1-1..1", "1-1...1-1", "1-1....", "1-1...1-zik0zj-zik0zj-1"]
        for _ in 0..<500 {
            let counts = [2 + random.below(3), 3 * random.below(2), 2 * random.below(3), 4 * random.below(2)]
            let range = random.below(2) == 0 ? 5 : words.count
            let lists = counts.map { (0..<$0).map { _ in words[random.below(range)] }.joined(separator: "-") }
            codes.append(lists.joined(separator: "."))
        }
        codes = codes.map { $0 + ":1" } + ["1-1:", ":", "1-1:1:1", "1-1:zzzzzzz", "1-1:-1"]
        var refused = 0
        for code in codes {
            do { try Simulation.explore(replaying: code, Self.overdraw) } catch {
                #expect(!error.description.contains("\u{1B}"))
                if error.description.contains("is not the code of a run") { refused += 1 }
            }
        }
        #expect((12..<codes.count).contains(refused))
    }

    @Test("ticks and what they cause do not push the cause out of a story", arguments: [10, 300])
    func ticks(seconds: Int) throws {
        let failure = try #require(throws: ExplorationFailure.self) {
            try Simulation.explore(seeds: 1) { simulation in
                let system = try simulation.machine("shop") { _ in }.system
                let purse = try system.spawn("purse") { Purse() }
                let listener = try system.spawn("listener") { Listener() }
                for time in [300, 700, 1_100] {
                    try system.spawn("pulse-\(time)") { Pulse(interval: .milliseconds(time), listener: listener) }
                }
                try simulation.advance(by: .seconds(5))
                for amount in [60, 70] { purse.send(.take(amount)) }
                try simulation.advance(by: .seconds(seconds))
                throw CheckFailure("overdrawn")
            }
        }
        #expect(failure.description.tells("more times", "take(60)", "take(70)"), "\(failure)")
        #expect(!failure.description.contains("left out"), "\(failure)")
    }
}

@Suite(.admitted(.realTime)) struct ExploredRealTimeTests {
    /// Returns how often the body has run.
    @discardableResult
    private func explore(
        realWait: Duration,
        stops: Bool = false,
        _ wait: @escaping @Sendable (Simulation, ActorClock) async throws -> Void
    ) throws(ExplorationFailure) -> Int {
        var runs = 0
        _ = try Simulation.cover(seeds: 3, realWait: realWait) { simulation in
            runs += 1
            let system = try simulation.machine("app") { _ in }.system
            let waiter = try system.spawn("waiter") { Waiter { try await wait(simulation, $0) } }
            waiter.send(true)
            try simulation.advance(by: .seconds(20))
            if stops { waiter.kill() }
            try simulation.advance(by: .seconds(20))
        }
        return runs
    }

    @Test("a handler in Task.sleep fails the run, also if it is killed before the end", arguments: [false, true])
    func taskSleep(stops: Bool) throws {
        let failure = try #require(throws: ExplorationFailure.self) {
            try explore(realWait: .seconds(3600), stops: stops) { _, _ in try await Task.sleep(for: .seconds(1)) }
        }
        #expect(failure.description.contains("Task.sleep"), "\(failure)")
    }

    @Test("a Task.sleep whose error is caught fails the run too")
    func caught() throws {
        let failure = try #require(throws: ExplorationFailure.self) {
            try explore(realWait: .seconds(3600)) { _, _ in try? await Task.sleep(for: .seconds(1)) }
        }
        #expect(failure.description.contains("Task.sleep"), "\(failure)")
    }

    @Test("a Task.sleep in a child task fails the run too")
    func child() throws {
        let failure = try #require(throws: ExplorationFailure.self) {
            try explore(realWait: .seconds(3600)) { _, _ in
                async let child: Void = Task.sleep(for: .seconds(1))
                try await child
            }
        }
        #expect(failure.description.contains("Task.sleep"), "\(failure)")
    }

    @Test("another failure names the handler that may wait for real time")
    func hint() throws {
        let failure = try #require(throws: ExplorationFailure.self) {
            try Simulation.explore(seeds: 1) { simulation in
                let system = try simulation.machine("app") { _ in }.system
                try system.spawn("waiter") { Waiter { _ in try await Task.sleep(for: .seconds(3600)) } }.send(true)
                try simulation.eventually("it has woken", within: .seconds(1)) { false }
            }
        }
        #expect(failure.description.contains("/waiter may wait for real time"), "\(failure)")
    }

    // A wait for real time would last an hour here.
    @Test("waits of the simulation and allowed waits cost no real time")
    func knownWaits() throws {
        let waits: [@Sendable (Simulation, ActorClock) async throws -> Void] = [
            { _, clock in try await clock.sleep(for: .seconds(100)) },
            { _, clock in
                async let child: Void = clock.sleep(for: .seconds(100))
                try await child
            },
            { _, _ in _ = try await Channel<Int>(capacity: 1).receive() },
            { simulation, _ in
                await simulation.sleep(for: .seconds(100))
                try Task.checkCancellation()
            },
            { simulation, _ in
                simulation.allowFailures { path, error in path == "/waiter" && "\(error)".contains("real time") }
                try await Task.sleep(for: .seconds(3600))
            },
        ]
        for wait in waits { #expect(try explore(realWait: .seconds(3600), wait) == 3) }
    }

    @Test("a wait of the user's own that a cancellation ends is no failure", arguments: [false, true])
    func ownWait(isThrowing: Bool) throws {
        let runs = try explore(realWait: .milliseconds(20)) { _, _ in
            let (stream, input) = AsyncStream.makeStream(of: Int.self)
            for await _ in stream {}
            input.finish()
            if isThrowing { try Task.checkCancellation() }
        }
        #expect(runs == 4)
    }
}
