import ConclaveTestSupport
import Dispatch
import Synchronization
import Testing

@testable import Conclave

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct FloodTests {
    /// The positions of the wake-ups that report a flood, if they are `gap` nanoseconds apart.
    private func floods(waking actors: [UInt], gap: UInt64, asksEvery interval: Int = .max) -> [Int] {
        var series = WakeSeries()
        return actors.indices.filter { position in
            if position % interval == 0 { series = WakeSeries() }
            return series.record(actors[position]) { UInt64(position) * gap }
        }
    }

    private let inTurn = (0..<100).map { UInt($0 % 60 + 1) }

    @Test("only a thread that wakes many actors in quick succession floods them")
    func series() {
        #expect(floods(waking: inTurn, gap: 200) == [31, 63, 95])
        #expect(floods(waking: inTurn, gap: 2_000).isEmpty)
        #expect(floods(waking: Array(repeating: 1, count: 100), gap: 200).isEmpty)
        #expect(floods(waking: inTurn, gap: 200, asksEvery: 31).isEmpty)
    }

    private struct Sink: Behavior {
        var numbers: [Int] = []

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch consume message {
            case .add(let number): numbers.append(number)
            case .list(let reply): reply(numbers)
            }
        }

        enum Message: Sendable {
            case add(Int)
            case list(Reply<[Int]>)
        }
    }

    @Test("a flood of many actors arrives whole and in order", arguments: [1, 2, 16])
    func order(workers: Int) async throws {
        let system = ActorSystem("flood", workers: workers)
        let sinks = try (0..<60).map { _ in try system.spawn { Sink() } }
        for number in 0..<2_000 { for sink in sinks { sink.send(.add(number)) } }
        // The first ask waits for almost the whole flood, which takes seconds under the thread sanitizer.
        for sink in sinks { #expect(try await sink.ask(timeout: .seconds(45)) { .list($0) } == Array(0..<2_000)) }
        await system.shutdown()
    }

    private final class Rounds: Sendable {
        let count = Atomic(0)
    }

    private struct Busy: Behavior {
        let rounds: Rounds

        func receive(_ message: Int, _ context: borrowing Context<Int>) {
            rounds.count.add(1, ordering: .relaxed)
            context.myself.send(1)
        }
    }

    @Test("a busy worker takes the last actor that waits behind a slow handler", .proves("mail-5"))
    func lastBehindSlowHandler() async throws {
        let system = ActorSystem("flood", workers: 2, watchdog: nil)
        let rounds = Rounds()
        let busy = try system.spawn { Busy(rounds: rounds) }
        let actors = try (0..<3).map { _ in try system.spawn { Puppet() } }
        let gate = DispatchSemaphore(value: 0)
        let handled = Journal<Int>()
        actors[0].act { _ in
            // The second actor moves the busy one to the run queue, from which the other worker takes it.
            busy.send(1)
            actors[1].act { _ in handled.note(1) }
            while rounds.count.load(ordering: .relaxed) == 0 {}
            actors[2].act { _ in gate.wait() }
        }
        #expect(await handled.first(1) == [1])
        gate.signal()
        busy.kill()
        await system.shutdown()
    }

    @Test("a slow handler holds up no actor that a worker has taken with it", .proves("mail-5"), arguments: [2, 16])
    func slowHandler(workers: Int) async throws {
        let system = ActorSystem("flood", workers: workers, watchdog: nil)
        let scheduler = try #require(system.scheduler as? DispatchScheduler)
        let actors = try (0..<30).map { _ in try system.spawn { Puppet() } }
        for _ in 0..<50 {
            for actor in actors { try await actor.settle() }
            let gate = DispatchSemaphore(value: 0)
            defer { gate.signal() }
            let handled = Journal<Int>()
            scheduler.floodFlag.store(true, ordering: .relaxed)
            actors[0].act { _ in gate.wait() }
            for actor in actors.dropFirst() { actor.act { _ in handled.note(1) } }
            _ = await handled.first(actors.count - 1)
        }
        await system.shutdown()
    }

    @Test("a flood that has stopped delays no later message", arguments: [1, 2, 16])
    func end(workers: Int) async throws {
        let system = ActorSystem("flood", workers: workers)
        let scheduler = try #require(system.scheduler as? DispatchScheduler)
        let sink = try system.spawn { Sink() }
        scheduler.floodFlag.store(true, ordering: .relaxed)
        #expect(try await sink.ask { .list($0) }.isEmpty)
        try await waitUntil { !scheduler.isFlooded }
        await system.shutdown()
    }
}
