import Conclave
import ConclaveTestSupport
import Testing

/// Actors that run now on a worker, now on the thread of a task that asks them.
@Suite(.admitted(.alone), .timeLimit(.minutes(30))) struct TaskThreadStressTests {
    /// How many tasks send to the actors.
    private static let senders = 8

    /// Counts in variables that only its own handlers may touch.
    private struct Tally: Behavior {
        enum Message {
            case add(sender: Int)
            /// Replies with how many messages of the sender were added, and whether a task's thread runs the handler.
            case total(sender: Int, Reply<(Int, isInline: Bool)>)
            case fail(Reply<Int>)
            case drop(Reply<Int>)
        }
        let totals: Totals
        let overlaps: Counter

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
            if totals.isBusy { overlaps.up() }
            totals.isBusy = true
            defer { totals.isBusy = false }
            switch consume message {
            case .add(let sender): totals.counts[sender] += 1
            case .total(let sender, let reply):
                reply((totals.counts[sender], isInline: withUnsafeCurrentTask { $0 != nil }))
            case .fail: throw Planned()
            case .drop: break
            }
        }
    }

    /// Survives restarts.
    private final class Totals: @unchecked Sendable {
        // SAFETY: only the handlers of one actor use it. The thread sanitizer checks that.
        var isBusy = false
        var counts = [Int](repeating: 0, count: TaskThreadStressTests.senders)
    }

    @Test("an actor on changing threads runs one handler at a time, in each sender's order", .proves("task-6"))
    func order() async throws {
        var random = TestRandom.seeded()
        let end = ContinuousClock.now + stressDuration(testSize(quick: 0.3, full: 1))
        let system = ActorSystem(
            "stress",
            restartIntensity: RestartIntensity(.max, per: .nanoseconds(1)),
            borrowsTaskThreads: true
        )
        let overlaps = Counter()
        let inline = Counter()
        let wrong = Counter()
        let asks = Counter()
        let actors = try (0..<4).map { _ in
            let totals = Totals()
            return try system.spawn(options: .permanent) { Tally(totals: totals, overlaps: overlaps) }
        }
        await withTaskGroup(of: Void.self) { group in
            for sender in 0..<Self.senders {
                let seed = random.next()
                group.addTask {
                    var random = TestRandom(seed: seed)
                    var sent = [Int](repeating: 0, count: actors.count)
                    // On a busy machine, the first ask on a task's thread may come after the end.
                    var lacksInline: Bool { inline.value == 0 && ActorSystem.processorCount > 1 }
                    while ContinuousClock.now < (lacksInline ? end + .seconds(45) : end) {
                        let place = Int.random(in: 0..<actors.count, using: &random)
                        let actor = actors[place]
                        switch Int.random(in: 0..<100, using: &random) {
                        case 0:
                            let failure = await askFailure { try await actor.ask(timeout: .seconds(60)) { .fail($0) } }
                            if failure != "restarted(failed(Planned()))" { wrong.up() }
                        case 1:
                            let failure = await askFailure { try await actor.ask(timeout: .seconds(60)) { .drop($0) } }
                            if failure != "unanswered" { wrong.up() }
                        case 2..<20:
                            actor.send(.add(sender: sender))
                            sent[place] += 1
                        default:
                            let answer = try? await actor.ask(timeout: .seconds(60)) { .total(sender: sender, $0) }
                            if answer?.0 != sent[place] { wrong.up() }
                            if answer?.isInline == true { inline.up() }
                            asks.up()
                        }
                    }
                }
            }
        }
        print("task threads: \(asks.value) asks, \(inline.value) of them on the thread of the task")
        #expect(wrong.value == 0)
        #expect(overlaps.value == 0)
        #expect(inline.value > 0 || ActorSystem.processorCount == 1)
        #expect(system.liveTimerCount == 0)
        await system.shutdown()
        #expect(system.threadCount == 0)
    }
}
