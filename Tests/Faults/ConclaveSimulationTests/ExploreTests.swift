import Conclave
import ConclaveActorSimulation
import ConclaveTestSupport
import Synchronization
import Testing

private final class Shared<Value: Sendable>: Sendable {
    let value: Mutex<Value>

    init(_ value: Value) { self.value = Mutex(value) }

    var current: Value { value.withLock { $0 } }
}

private struct Runner: Behavior {
    struct Message { let work: @Sendable () throws -> Void }

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws { try message.work() }
}

extension ActorRef<Runner.Message> {
    fileprivate func perform(_ work: @escaping @Sendable () throws -> Void) { send(Runner.Message(work: work)) }
}

private struct Journal: Behavior {
    enum Message: Sendable { case add(String), read(Reply<String>), ignore(Reply<String>) }
    var text = ""
    var ignored: [Reply<String>] = []

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .add(let more): text += more
        case .read(let reply): reply(text)
        case .ignore(let reply): ignored.append(reply)
        }
    }
}

/// Sends itself messages until `isDone` is set.
private struct Poller: Behavior {
    let isDone: Shared<Bool>

    func receive(_ message: consuming Bool, _ context: borrowing Context<Bool>) {
        if !isDone.current { context.myself.send(true) }
    }
}

private struct Ticker: Behavior {
    var ticks = 0

    func started(_ context: borrowing Context<Bool>) { context.every(.milliseconds(100)) { true } }

    mutating func receive(_ message: consuming Bool, _ context: borrowing Context<Bool>) { ticks += 1 }
}

private struct Holder: AsyncBehavior {
    let simulation: Simulation

    func started(_ context: borrowing Context<Bool>) {
        context.myself.send(true)
        context.run { [simulation] in
            while !Task.isCancelled { await simulation.sleep(for: .seconds(2)) }
        } then: { _ in
            true
        }
    }

    func receive(_ message: consuming Bool, _ context: borrowing Context<Bool>) async {
        await simulation.sleep(for: .seconds(3600))
    }
}

/// Waits for 100 ms, five times in a row.
private struct Stepper: Behavior {
    var steps = 0

    func started(_ context: borrowing Context<Bool>) { context.after(.milliseconds(100), send: true) }

    mutating func receive(_ message: consuming Bool, _ context: borrowing Context<Bool>) {
        steps += 1
        if steps < 5 { started(context) }
    }
}

/// An actor system with a journal and two runners.
private struct Office {
    let machine: SimulatedMachine
    let journal: ActorRef<Journal.Message>
    let one: ActorRef<Runner.Message>
    let two: ActorRef<Runner.Message>

    init(_ simulation: Simulation) throws {
        machine = try simulation.machine("office") { _ in }
        let system = machine.system
        (journal, one, two) = try simulation.run {
            (
                try system.spawn("journal") { Journal() }, try system.spawn("one") { Runner() },
                try system.spawn("two") { Runner() }
            )
        }
    }
}

private func failure(seeds: Int = 300, _ body: (Simulation) throws -> Void) throws -> ExplorationFailure {
    try #require(throws: ExplorationFailure.self) { try Simulation.explore(seeds: seeds, body) }
}

@Suite(.admitted(.computing)) struct ExploredOrderTests {
    /// What the journal has at the end, in all runs.
    private func texts(seeds: Int = 150, _ start: @escaping @Sendable (Office) -> Void) throws -> Set<String> {
        var texts: Set<String> = []
        try Simulation.explore(seeds: seeds) { simulation in
            let office = try Office(simulation)
            try simulation.run { start(office) }
            try simulation.settle()
            texts.insert(simulation.state(of: office.journal, as: Journal.self)?.text ?? "none")
        }
        return texts
    }

    @Test("the sends of two handlers arrive in all orders that keep each one's order")
    func allOrders() throws {
        let texts = try texts(seeds: 1_000) { office in
            office.one.perform { for text in ["a", "b"] { office.journal.send(.add(text)) } }
            office.two.perform { for text in ["1", "2"] { office.journal.send(.add(text)) } }
        }
        #expect(texts == ["ab12", "a1b2", "a12b", "1ab2", "1a2b", "12ab"])
    }

    @Test("a message never overtakes one that was sent before its cause")
    func causality() throws {
        let texts = try texts { office in
            office.one.perform {
                office.journal.send(.add("a"))
                office.two.perform { office.journal.send(.add("b")) }
                office.journal.send(.add("c"))
            }
        }
        #expect(texts == ["abc", "acb"])
    }

    @Test("a write to shared memory follows the send before it, but not at once")
    func sharedMemory() throws {
        let texts = try texts { office in
            let flag = Shared(false)
            office.one.perform {
                office.journal.send(.add("a"))
                flag.value.withLock { $0 = true }
            }
            office.two.perform { office.journal.send(.add(flag.current ? "T" : "F")) }
        }
        #expect(texts == ["aT", "aF", "Fa"])
    }

    @Test("a handler that sends while it holds a lock neither hangs nor fails the search")
    func sendUnderLock() throws {
        let texts = try texts(seeds: 100) { office in
            let lock = Shared(0)
            for (runner, text) in [(office.one, "a"), (office.two, "b")] {
                runner.perform { lock.value.withLock { _ in for _ in 0..<2 { office.journal.send(.add(text)) } } }
            }
        }
        #expect(texts == ["aabb", "bbaa"])
    }

    @Test("an actor that sends under a lock does not end the interruptions of others")
    func interruptionsBesideLock() throws {
        let texts = try texts(seeds: 200) { office in
            let lock = Shared(0)
            office.one.perform { lock.value.withLock { _ in office.journal.send(.add("1")) } }
            office.two.perform {
                lock.value.withLock { $0 += 1 }
                for text in ["a", "b"] { office.journal.send(.add(text)) }
            }
        }
        #expect(texts == ["1ab", "a1b", "ab1"])
    }

    @Test("a task may let time pass, also on the thread that continues an interrupted run")
    func nestedCall() throws {
        try Simulation.explore(seeds: 100) { simulation in
            let office = try Office(simulation)
            try simulation.run {
                office.one.perform { for _ in 0..<3 { office.journal.send(.add("a")) } }
                _ = try await office.journal.ask { .read($0) }
                try simulation.settle()
            }
        }
    }

    @Test("two tasks may call into the simulation while one of them is interrupted")
    func twoNestedCalls() throws {
        try Simulation.explore(seeds: 200) { simulation in
            let office = try Office(simulation)
            try simulation.run {
                try await withThrowingTaskGroup { group in
                    for _ in 0..<2 {
                        group.addTask {
                            office.journal.send(.add("a"))
                            try simulation.settle()
                        }
                    }
                    try await group.waitForAll()
                }
            }
        }
    }

    @Test("a crash lets an interrupted handler end first")
    func crashWhileInterrupted() throws {
        try Simulation.explore(seeds: 150) { simulation in
            let office = try Office(simulation)
            let sent = Shared(0)
            try simulation.run {
                office.one.perform {
                    for _ in 0..<3 {
                        sent.value.withLock { $0 += 1 }
                        office.journal.send(.add("a"))
                    }
                }
                await Task.yield()
                office.machine.crash()
                if sent.current % 3 != 0 { throw CheckFailure("a handler runs on a machine that is down") }
            }
        }
    }

    @Test("a task that an actor starts is noticed on any thread")
    func escape() throws {
        let failure = try failure { simulation in
            let office = try Office(simulation)
            let isInside = Shared(false)
            office.one.perform {
                isInside.value.withLock { $0 = true }
                office.journal.send(.add("a"))
                isInside.value.withLock { $0 = false }
            }
            office.two.perform { if isInside.current { Task {} } }
        }
        #expect("\(failure.cause)".hasPrefix("outside interference"))
    }
}

@Suite(.admitted(.computing)) struct ExploredVerdictTests {
    private static func poll(_ simulation: Simulation) throws {
        let office = try Office(simulation)
        let isDone = Shared(false)
        try simulation.run {
            try office.machine.system.spawn { Poller(isDone: isDone) }.send(true)
            office.one.perform { office.two.perform { isDone.value.withLock { $0 = true } } }
        }
        try simulation.settle()
    }

    @Test("an actor that polls for another one's work is no livelock")
    func polling() throws {
        try Simulation.explore(seeds: 30, Self.poll)
        var configuration = Simulation.Configuration()
        configuration.schedule = .priorities(changePoints: 1, expectedSteps: 10)
        for seed in 0..<10 as Range<UInt64> { try Self.poll(Simulation(seed: seed, configuration)) }
    }

    @Test("a backlog of messages does not use up the time of eventually")
    func backlog() throws {
        try Simulation.explore(seeds: 1) { simulation in
            let office = try Office(simulation)
            let count = Shared(0)
            for _ in 0..<8_000 { office.one.perform { count.value.withLock { $0 += 1 } } }
            try simulation.eventually("all are handled", within: .milliseconds(5)) { count.current == 8_000 }
        }
    }

    @Test("time passes for an actor that polls for a timer", arguments: [0, 60])
    func pollingForTimer(idleSeconds: Int) throws {
        try Simulation.explore(seeds: 2) { simulation in
            let system = try simulation.machine("app") { _ in }.system
            let isDone = Shared(false)
            try simulation.advance(by: .seconds(idleSeconds))
            try simulation.run {
                try system.spawn { Poller(isDone: isDone) }.send(true)
                try await system.clock.sleep(for: .milliseconds(10))
                isDone.value.withLock { $0 = true }
            }
        }
    }

    @Test(
        "an actor that polls forever is a livelock, with a short story",
        .enabled(if: TestSettings.isFull, "takes long; CONCLAVE_TEST_SIZE=full runs it")
    )
    func livelock() throws {
        let failure = try failure { simulation in
            try simulation.machine("app") { _ in }.system.spawn("poller") { Poller(isDone: Shared(false)) }.send(true)
            try simulation.settle()
        }
        #expect(failure.description.tells("livelock", "poller -> poller: true", "more times", "To repeat it"))
    }

    @Test("late actors leave the test's actors half of the time that it waits")
    func latenessInWait() throws {
        try Simulation.explore(seeds: 200) { simulation in
            let system = try simulation.machine("app") { _ in }.system
            let stepper = try system.spawn { Stepper() }
            try system.spawn { Ticker() }
            try simulation.advance(by: .milliseconds(1_001))
            if simulation.state(of: stepper, as: Stepper.self)?.steps != 5 { throw CheckFailure("too slow") }
        }
    }

    @Test("a condition that is added after the last step is checked")
    func alwaysWithoutSteps() throws { _ = try failure { $0.always("never") { false } } }

    @Test("an ask that times out only because the actors were late is no failure", arguments: [10, 5_000])
    func hurriedAsks(milliseconds: Int) throws {
        try Simulation.explore(seeds: 200) { simulation in
            let office = try Office(simulation)
            try simulation.run {
                try office.machine.system.spawn { Ticker() }
                for _ in 0..<20 { _ = try await office.journal.ask(timeout: .milliseconds(milliseconds)) { .read($0) } }
            }
        }
    }

    @Test("the test's own tasks start in time, although actors are late")
    func punctualTasks() throws {
        try Simulation.explore(seeds: 200) { simulation in
            _ = try simulation.machine("app") { try $0.system.spawn { Ticker() } }
            try simulation.run {
                async let start = simulation.time
                if await start > .milliseconds(1) { throw CheckFailure("late") }
            }
        }
    }

    @Test("an ask that gets no reply is a failure")
    func unansweredAsk() throws {
        let failure = try failure { simulation in
            let office = try Office(simulation)
            _ = try simulation.run { try await office.journal.ask { .ignore($0) } }
        }
        #expect(failure.cause is AskError)
        #expect(failure.description.tells("test -> journal: ignore", "5 s", "journal -> test: the ask fails"))
    }

    @Test("a failed actor fails the run, unless the test allows that failure")
    func actorFailures() throws {
        func program(_ simulation: Simulation, allowing allowed: String) throws {
            simulation.allowFailures { path, error in path == allowed && error is CheckFailure }
            try Office(simulation).one.perform { throw CheckFailure("no paper") }
        }
        try Simulation.explore(seeds: 20) { try program($0, allowing: "/one") }
        let failure = try failure { try program($0, allowing: "/two") }
        #expect("\(failure.cause)" == "violation: the actor /one failed: no paper")
    }

    @Test("always notices a state that lasts for one step, also without explore")
    func always() throws {
        let simulation = Simulation(seed: 1)
        let office = try Office(simulation)
        simulation.always("never one letter") { [weak simulation] in
            simulation?.state(of: office.journal, as: Journal.self)?.text.count != 1
        }
        let error = #expect(throws: SimulationError.self) {
            try simulation.run { for text in ["a", "b"] { office.journal.send(.add(text)) } }
            try simulation.settle()
        }
        #expect(error?.description == "violation: \"never one letter\" does not hold")
    }

    @Test("eventually waits for its condition, and fails at its limit")
    func eventually() throws {
        func program(_ simulation: Simulation, ticks: Int) throws {
            let system = try simulation.machine("app") { _ in }.system
            let ticker = try simulation.run { try system.spawn { Ticker() } }
            try simulation.eventually("enough ticks", within: .milliseconds(1_050)) {
                simulation.state(of: ticker, as: Ticker.self)?.ticks ?? 0 >= ticks
            }
        }
        try Simulation.explore(seeds: 100) { try program($0, ticks: 10) }
        let failure = try failure { try program($0, ticks: 11) }
        #expect(failure.description.tells("\"enough ticks\" does not hold within 1.05 seconds", "repeats 9 more times"))
    }

    @Test("actors, machines and properties that hold the simulation do not leak it")
    func noLeak() throws {
        weak var last: Simulation?
        try Simulation.explore(seeds: 50) { simulation in
            #expect(last == nil)
            last = simulation
            let machine = try simulation.machine("app") { machine in
                try machine.system.spawn { Holder(simulation: simulation) }
            }
            machine.injectFaults(for: .seconds(60))
            simulation.always("time is not negative") { simulation.time >= .zero }
            try simulation.advance(by: .seconds(5))
        }
        #expect(last == nil)
    }

    @Test("a search ends with the first of its limits, and makes at least one run")
    func limits() throws {
        #expect(try Simulation.explore(seeds: 7, for: .seconds(3600)) { _ in } == 7)
        #expect(try Simulation.explore(for: .zero) { _ in } == 1)
    }
}

@Suite(.admitted(.computing)) struct ExplorationReportTests {
    private static func race(_ simulation: Simulation) throws {
        let office = try Office(simulation)
        office.one.perform { for text in ["a", "b"] { office.journal.send(.add(text)) } }
        office.two.perform { office.journal.send(.add("1")) }
        simulation.always("a and b stay together") {
            simulation.state(of: office.journal, as: Journal.self)?.text != "a1b"
        }
    }

    @Test("the seed of a failure repeats it with the same story")
    func repeating() throws {
        let first = try failure(Self.race)
        let second = try #require(throws: ExplorationFailure.self) {
            try Simulation.explore(repeating: first.seed, Self.race)
        }
        #expect(
            first.description.split(separator: "\n").dropFirst()
                == second.description.split(separator: "\n").dropFirst()
        )
        #expect(first.description.tells("add(\"a\")", "one is interrupted", "add(\"1\")", "add(\"b\")"))
    }

    @Test("a failure that does not happen again is reported as such")
    func notRepeatable() throws {
        var runs = 0
        let failure = try failure { _ in
            runs += 1
            if runs == 3 { throw CheckFailure("once") }
        }
        #expect(failure.description.tells("Run 3 failed: once", "Seed 2 does not repeat this run"))
    }

    @Test("names, messages and errors stay text in the report and on the page")
    func escaping() throws {
        let text = "<b>\u{1B}[2J\n&"
        let failure = try failure { simulation in
            let system = try simulation.machine(text) { _ in }.system
            try simulation.run { try system.spawn(text) { Journal() }.send(.add(text)) }
            simulation.note(text)
            throw CheckFailure(text)
        }
        // The error gets a second line, and the note a space.
        #expect(failure.description.split(separator: "\n").count == 5)
        #expect(failure.description.ranges(of: #"<b>\u001b[2J\n&"#).count == 2)
        #expect(failure.description.ranges(of: #"<b>\u001b[2J"#).count == 4)
        #expect(failure.html.ranges(of: #"&lt;b&gt;\u001b[2J"#).count == 4)
        #expect(!failure.html.contains("<b>") && !failure.html.contains("\u{1B}"))
    }

    @Test("a long story keeps its faults and its end")
    func longStory() throws {
        let failure = try failure { simulation in
            let office = try Office(simulation)
            office.machine.pause(for: .seconds(1))
            try simulation.run {
                for number in 0..<3_000 { office.journal.send(.add(String(repeating: "x", count: number % 11))) }
                office.journal.send(.add("last"))
                throw CheckFailure("the end")
            }
        }
        #expect(failure.description.split(separator: "\n").count == 30)
        #expect(failure.description.tells("FAULT: office pauses", "left out", "add(\"last\")"))
    }

    @Test("a long story leaves out actors that have no part in the failure")
    func unrelatedActors() throws {
        let failure = try failure { simulation in
            let office = try Office(simulation)
            office.one.perform {
                office.one.perform { throw CheckFailure("no paper") }
                office.two.perform {}
            }
            for number in 0..<50 { office.journal.send(.add(String(repeating: "x", count: number % 11))) }
        }
        #expect(failure.description.tells("unrelated actors are left out", "test -> one", "one fails: no paper"))
        #expect(!failure.description.contains("journal"))
    }

    @Test("of a machine's faults, the report has only the one that the failure needs")
    func shrunkFaults() throws {
        let failure = try failure { simulation in
            let starts = Shared(0)
            let machine = try simulation.machine("app") { _ in starts.value.withLock { $0 += 1 } }
            machine.injectFaults(for: .seconds(120))
            try simulation.eventually("one start", within: .seconds(1)) { starts.current == 1 }
        }
        #expect(failure.description.ranges(of: "FAULT").count == 1)
        #expect(failure.description.contains("FAULT: app crashes and restarts"))
    }

    @Test("a failure that is noticed late keeps the lines around its fault")
    func lateFailure() throws {
        let failure = try failure { simulation in
            let office = try Office(simulation)
            let starts = Shared(0)
            let machine = try simulation.machine("app") { _ in starts.value.withLock { $0 += 1 } }
            machine.injectFaults(for: .seconds(30))
            try simulation.run {
                for number in 0..<400 {
                    office.journal.send(.add(String(repeating: "x", count: number % 11)))
                    await simulation.sleep(for: .milliseconds(100))
                }
            }
            try simulation.eventually("one start", within: .seconds(1)) { starts.current == 1 }
        }
        #expect(failure.description.tells("add(", "FAULT: app crashes", "add(", "messages from", "left out", "add("))
    }

    @Test("shrinking keeps a fault without which a slow condition holds in time")
    func slowCondition() throws {
        let failure = try failure { simulation in
            let starts = Shared(0)
            let machine = try simulation.machine("app") { _ in starts.value.withLock { $0 += 1 } }
            machine.injectFaults(for: .seconds(30))
            try simulation.eventually("one start", within: .seconds(20)) {
                for _ in 0..<500 { await simulation.sleep(for: .milliseconds(1)) }
                return starts.current == 1 && simulation.time > .seconds(45)
            }
        }
        #expect(failure.description.tells("FAULT: app crashes and restarts", "To repeat it"))
    }

    @Test("a machine's faults have healed at the end of their time")
    func healing() throws {
        try Simulation.explore(seeds: 100) { simulation in
            let machine = try simulation.machine("app") { _ in }
            machine.injectFaults(for: .seconds(20))
            try simulation.advance(by: .seconds(20))
            try simulation.eventually("disk and clock are right", within: .zero) {
                let start = simulation.time
                let ownStart = machine.system.clock.now
                let journal = try machine.system.spawn(options: SpawnOptions(runsOn: .ownThread)) { Journal() }
                _ = try await journal.ask { .read($0) }
                await simulation.sleep(for: .seconds(1))
                return simulation.time - start == .seconds(1)
                    && ownStart.duration(to: machine.system.clock.now) == .seconds(1)
            }
        }
    }
}
