import Conclave
import ConclaveSimulation
import ConclaveTestSupport
import Testing

@Suite(.admitted(.realTime)) struct VirtualTimeTests {
    private struct Sleeper: AsyncBehavior {
        enum Message { case sleep(Duration, Reply<Duration>) }

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async throws {
            switch consume message {
            case .sleep(let time, let reply):
                let start = context.now
                try await context.sleep(for: time)
                reply(start.duration(to: context.now))
            }
        }
    }

    /// Runs work that was given to it, and keeps the last result.
    private struct Worker: Behavior {
        enum Message {
            case run(@Sendable () async throws -> Int)
            case done(Result<Int, any Error>)
            case result(Reply<Int>)
        }
        private var result = 0
        private var asker: Reply<Int>?

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
            switch consume message {
            case .run(let work): context.run(work) { .done($0) }
            case .done(let result):
                self.result = try result.get()
                asker?(self.result)
            case .result(let reply): asker = reply
            }
        }
    }

    @Test("an asynchronous handler sleeps in virtual time", .proves("timer-10"))
    func sleep() throws {
        let simulation = Simulation(seed: 1)
        let machine = try simulation.machine("one") { _ in }
        let sleeper = try machine.system.spawn { Sleeper() }
        let slept = try simulation.run {
            try await sleeper.ask(timeout: .seconds(7_200)) { .sleep(.seconds(3_600), $0) }
        }
        #expect(slept == .seconds(3_600) && simulation.time >= .seconds(3_600))
    }

    @Test("background work of a simulated actor uses virtual time, and repeats", .proves("timer-10"))
    func work() throws {
        func run(_ simulation: Simulation) throws -> Int {
            let machine = try simulation.machine("one") { _ in }
            let worker = try machine.system.spawn { Worker() }
            let clock = machine.system.clock
            worker.send(
                .run {
                    try await clock.sleep(for: .seconds(60))
                    return 7
                }
            )
            return try simulation.run { try await worker.ask(timeout: .seconds(100)) { .result($0) } }
        }
        #expect(try Simulation.twice(seed: 3) { try run($0) } == 7)
    }

    @Test("background work that waits for real time fails the run", .proves("timer-10"))
    func outside() throws {
        let simulation = Simulation(seed: 1)
        let machine = try simulation.machine("one") { _ in }
        let worker = try machine.system.spawn { Worker() }
        worker.send(
            .run {
                // A short sleep can end before the task suspends. Then the task never waits.
                try await Task.sleep(for: .seconds(3600))
                return 7
            }
        )
        #expect(throws: SimulationError.self) {
            try simulation.run(deadline: .seconds(60)) { try await worker.ask(timeout: .seconds(120)) { .result($0) } }
        }
    }

    @Test("a probe waits in virtual time, and loses no message that races with a timeout", .proves("observe-9"))
    func probe() throws {
        for seed: UInt64 in 1...20 {
            let simulation = Simulation(seed: seed)
            let probe = try Probe<Int>(in: simulation.machine("one") { _ in }.system)
            let received = try simulation.run {
                try await probe.expectNothing(for: .seconds(600))
                async let first = try? probe.next(within: .seconds(1))
                await simulation.sleep(for: .seconds(1))
                probe.ref.send(7)
                return await [first, try? probe.next()]
            }
            #expect(received.compactMap { $0 } == [7], "seed \(seed)")
        }
    }
}
