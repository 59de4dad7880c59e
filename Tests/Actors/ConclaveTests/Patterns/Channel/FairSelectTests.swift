import ConclaveTestSupport
import Testing

@testable import Conclave

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct FairSelectTests {
    @Test("the channel that was served least recently is tried first")
    func order() {
        let turns = SelectTurns(lastTurns: [7, 0, 3, 0])
        #expect(turns.order == [1, 3, 2, 0])
        #expect(turns.next == 8)
        #expect(SelectTurns(lastTurns: []).order.isEmpty)
    }

    @Test("a busy channel overtakes a waiting value at most once", .proves("channel-5"))
    func busyChannel() async throws {
        let orders = Channel<String>(capacity: 100)
        let cancellations = Channel<String>(capacity: 1)
        for _ in 0..<100 { try await orders.send("order") }
        func next() async throws -> String? {
            try await select(fairly: [.receive(from: orders) { $0 }, .receive(from: cancellations) { $0 }])
        }
        try await cancellations.send("cancel")
        var events: [String?] = []
        for _ in 0..<4 { events.append(try await next()) }
        #expect(events == ["order", "cancel", "order", "order"])
        try await cancellations.send("cancel")
        #expect(try await next() == "cancel")
    }

    @Test("channels take turns, whichever of them have values", .proves("channel-5"))
    func turns() async throws {
        var random = TestRandom.seeded()
        let channels = (0..<5).map { _ in Channel<Int>(capacity: 2) }
        let cases = channels.map { channel in SelectCase.receive(from: channel) { $0 } }
        // For each channel, the others that were served while its first value waited.
        var overtakers = [Set<Int>](repeating: [], count: channels.count)
        for _ in 0..<2000 {
            for index in (0...random.below(3)).map({ _ in random.below(channels.count) }) {
                _ = channels[index].trySend(index)
            }
            let served = try #require(try await select(fairly: cases.shuffled(using: &random)))
            overtakers[served] = []
            for index in channels.indices where index != served && channels[index].count > 0 {
                let isFirstTime = overtakers[index].insert(served).inserted
                try #require(isFirstTime)
            }
        }
    }

    @Test("a value that select had to wait for counts as its channel's turn")
    func turnAfterWaiting() async throws {
        let world = SteppedWorld()
        let first = Channel<Int>(capacity: 1)
        let second = Channel<Int>(capacity: 1)
        let cases: [SelectCase<Int>] = [
            .receive(from: first) { $0 }, .receive(from: second) { $0 },
            .timeout(after: .seconds(1), clock: world.system.clock) { 0 },
        ]
        let waiting = Task { try await select(fairly: cases) }
        try await waitUntil { world.system.liveTimerCount == 1 }
        try await first.send(1)
        #expect(try await waiting.value == 1)
        try await first.send(1)
        try await second.send(2)
        #expect(try await select(fairly: cases) == 2)
        await world.shutdown()
    }

    @Test("a fair select ends when all channels are closed and empty")
    func end() async throws {
        let channel = Channel<Int?>(capacity: 1)
        try await channel.send(nil)
        channel.close()
        let cases = [SelectCase<Int?>.receive(from: channel) { $0 }]
        var count = 0
        while case .some = try await select(fairly: cases) { count += 1 }
        #expect(count == 1)
        #expect(try await select(fairly: [SelectCase<Int>]()) == nil)
    }
}
