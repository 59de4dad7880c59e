import ConclaveHTTP
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveInspector

private struct Worker: AsyncBehavior {
    enum Message { case work, fail, hang }
    struct Failure: Error {}

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async throws {
        switch message {
        case .work: break
        case .fail: throw Failure()
        case .hang: try await context.system.clock.sleep(for: .seconds(3000))
        }
    }
}

/// Is always in a handler, and always has a tick waiting.
private struct Ticker: AsyncBehavior {
    func started(_ context: borrowing Context<Int>) { for number in 0..<3 { context.after(.zero, send: number) } }

    func receive(_ message: consuming Int, _ context: borrowing Context<Int>) async throws {
        context.after(.zero, send: message)
        try await context.system.clock.sleep(for: .milliseconds(70))
    }
}

private struct Counter: Behavior {
    func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {}
}

@Suite("The inspector's tree", .admitted(.computing))
struct ActorTreeTests {
    private let simulation = Simulation(seed: 1)
    private let system: ActorSystem
    private let workers: [ActorRef<Worker.Message>]
    private let viewer: Viewer

    init() throws {
        simulation.allowFailures { _, error in error is Worker.Failure }
        system = try simulation.machine("shop") { _ in }.system
        workers = try system.spawnSupervisor("workers") { context in
            try (0..<30).map { try context.spawn("w\($0)", options: .permanent) { Worker() } }
        }.children
        viewer = Viewer(simulation: simulation, program: try .start(in: system))
    }

    private func tree(_ query: String = "") throws -> TreeReport { try viewer.get("/api/actors?" + query) }

    private func team(_ query: String = "") throws -> ActorReport {
        try #require(try tree(query).top.children.first { $0.name == "workers" })
    }

    @Test("rates come from two scans, for synchronous, asynchronous and new actors")
    func rates() throws {
        let counter = try system.spawn("counter") { Counter() }
        for number in 0..<7 { counter.send(number) }
        try simulation.settle()
        #expect(try !tree().hasRates && team().children[0].messagesPerSecond == nil)
        let late = try system.spawn("late") { Counter() }
        for number in 0..<400 {
            counter.send(number)
            if number < 100 { workers[1].send(.work) }
            if number < 40 { late.send(number) }
        }
        try simulation.advance(by: .seconds(4))
        let rates = try (tree().top.children + team().children).map { ($0.name, $0.messagesPerSecond?.rounded()) }
        let byName = Dictionary(uniqueKeysWithValues: rates)
        #expect(["counter", "w1", "late", "w0"].map { byName[$0] } == [100, 25, 10, 0])
        #expect(try team().totals.messagesPerSecond.rounded() == 25)
    }

    @Test("stuck handlers come first, then long mailboxes, then the order of starts")
    func order() throws {
        workers[29].send(.hang)
        workers[29].send(.work)
        // It delays no message.
        workers[5].send(.hang)
        workers[2].send(.fail)
        try simulation.settle()
        #expect(try tree().urgent.isEmpty)
        try simulation.advance(by: .seconds(2))
        for (index, count) in [(20, 15), (25, 40), (7, 3)] {
            workers[index].send(.hang)
            for _ in 0..<count { workers[index].send(.work) }
        }
        try simulation.settle()
        let team = try team()
        #expect(team.children.prefix(5).map(\.name) == ["w29", "w25", "w20", "w0", "w1"])
        #expect(try tree().urgent.map(\.path) == ["/workers/w29", "/workers/w25", "/workers/w20"])
        #expect(team.children[0].isStuck && team.children[0].busySeconds?.rounded() == 2)
        #expect((team.totals.stuck, team.totals.mailbox, team.totals.restarts, team.totals.actors) == (1, 59, 1, 31))
    }

    @Test("an asynchronous actor that works through timers is not stuck")
    func timers() throws {
        try system.spawn("ticker") { Ticker() }
        for _ in 0..<3 {
            try simulation.advance(by: .seconds(2))
            let ticker = try #require(try tree().top.children.first { $0.name == "ticker" })
            #expect(ticker.state == "awaiting" && ticker.mailbox ?? 0 > 0 && !ticker.isStuck)
        }
    }

    @Test("a mailbox that was not counted to its end says so")
    func cappedMailbox() throws {
        workers[0].send(.hang)
        try simulation.settle()
        for _ in 0...ActorSnapshot.countLimit { workers[0].send(.work) }
        let team = try team()
        #expect(team.totals.isMailboxCapped && team.children.prefix(2).map(\.isMailboxCapped) == [true, false])
    }

    @Test("changes during a scan start one successor, for those who ask after them")
    func changes() throws {
        struct Numbered: Scan { let size = 0, number: Int }
        final class Count: Sendable { let value = Atomic(0) }
        let count = Count()
        let clock = system.clock
        let scans = try system.spawn {
            SharedScan<Numbered> { _ in
                let number = count.value.add(1, ordering: .relaxed).newValue
                try await clock.sleep(for: .milliseconds(100))
                return Numbered(number: number)
            }
        }
        let numbers = try simulation.run {
            async let first: Numbered = scans.ask { .get($0) }
            try await clock.sleep(for: .milliseconds(10))
            for _ in 0..<5 { scans.send(.outdated) }
            let second: Numbered = try await scans.ask { .get($0) }
            return [try await first.number, second.number]
        }
        #expect(numbers == [1, 2] && count.value.load(ordering: .relaxed) == 2)
    }

    @Test("the pages of an actor's children hold each child once")
    func pages() throws {
        let team = try team()
        #expect((team.childCount, team.children.count) == (30, 10))
        var names = [String]()
        var next = String?.some("0")
        while let after = next {
            let page = try tree("under=\(team.id)&limit=7&after=\(after)")
            names += page.top.children.map(\.name)
            next = page.next
        }
        #expect(names == (0..<30).map { "w\($0)" })
        #expect(try self.team("toggled=\(team.id)").children.isEmpty && self.team("depth=1").children.isEmpty)
        #expect(try self.team("depth=1&toggled=\(team.id)").children.count == 10)
        #expect(try viewer.code("/api/actors?under=99.1") == 404)
    }

    @Test("a scan with pauses reaches each actor")
    func pauses() throws {
        for _ in 0..<500 { try system.spawn { Counter() } }
        let pauses = try simulation.run { [system] in
            var pauses = 0
            _ = await system.census(timeout: .seconds(1), maximumActors: 1000) { pauses += 1 }
            return pauses
        }
        #expect(pauses == 4)
        #expect(try tree("limit=1000").top.children.count { $0.name == "Counter" && $0.mailbox == 0 } == 500)
    }

    @Test("without a cluster, the durable routes say so and the system is ready")
    func withoutCluster() throws {
        #expect(try viewer.send("/api/kinds") == HTTPRefusal.noCluster.response)
        #expect(try viewer.send("/api/retry?id=1", method: "POST") == HTTPRefusal.noCluster.response)
        #expect(try viewer.send("/readyz") == .ok)
        workers[0].send(.fail)
        try simulation.settle()
        #expect(try viewer.send("/metrics").body?.contains("\nconclave_actor_restarts_total 1\n") == true)
    }

    @Test("viewers share a scan, a large one for longer, and nothing runs without them")
    func sharing() throws {
        struct Numbered: Scan { let size: Int, number: Int, hadPrevious: Bool }
        final class Count: Sendable { let value = Atomic(0) }
        let count = Count()
        let clock = system.clock
        let scans = try system.spawn {
            SharedScan<Numbered> { previous in
                let number = count.value.add(1, ordering: .relaxed).newValue
                try await clock.sleep(for: .milliseconds(100))
                return Numbered(size: 50_000, number: number, hadPrevious: previous != nil)
            }
        }
        func get() throws -> Numbered { try simulation.run { try await scans.ask { .get($0) } } }
        let together = try simulation.run {
            async let first: Numbered = scans.ask { .get($0) }
            async let second: Numbered = scans.ask { .get($0) }
            return try await [first.number, second.number]
        }
        try simulation.advance(by: .seconds(4))
        #expect(try together + [get().number] == [1, 1, 1])
        try simulation.advance(by: .seconds(2))
        #expect(try get().number == 2 && get().hadPrevious)
        scans.send(.outdated)
        #expect(try get().number == 3)
        try simulation.advance(by: .seconds(600))
        #expect(count.value.load(ordering: .relaxed) == 3)
        #expect(system.liveTimerCount == 0)
        #expect(try !get().hadPrevious)
    }
}
