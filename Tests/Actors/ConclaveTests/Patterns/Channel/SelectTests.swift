import ConclaveTestSupport
import Foundation
import Testing

@testable import Conclave

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct SelectTests {
    private enum Event: Hashable {
        case number(Int)
        case word(String)
    }

    @Test("select takes one value, from the first channel that has one", .proves("channel-4"))
    func first() async throws {
        let numbers = Channel<Int>(capacity: 2)
        let words = Channel<String>(capacity: 2)
        let both: [SelectCase<Event>] = [.receive(from: numbers, Event.number), .receive(from: words, Event.word)]
        #expect(words.trySend("a"))
        #expect(try await select(both) == .word("a"))
        #expect(words.trySend("b"))
        #expect(numbers.trySend(1))
        #expect(try await select(both) == .number(1))
        #expect(words.count == 1)
        #expect(try await select(both) == .word("b"))
    }

    @Test("a value does not overtake one that was sent before it on an earlier channel", .proves("channel-4"))
    func order() async throws {
        // The silent channels lengthen the time between the reads of the other two.
        let silent: [SelectCase<String>] = (0..<64).map { _ in .receive(from: Channel<String>(capacity: 1)) { $0 } }
        for _ in 0..<200 {
            let results = Channel<String>(capacity: 1)
            let done = Channel<String>(capacity: 1)
            let last: [SelectCase<String>] = [.receive(from: done) { $0 }, .timeout(after: .zero) { "" }]
            let cases = [.receive(from: results) { $0 }] + silent + last
            Thread.detachNewThread { _ = results.trySend("result") && done.trySend("done") }
            var event: String? = ""
            while event == "" { event = try await select(cases) }
            try #require(event == "result")
        }
    }

    /// Acts as if its value arrived just after it was read.
    private final class LateCase: SelectedChannel<Int>, @unchecked Sendable {
        // SAFETY: constant.
        private let original: SelectedChannel<Int>

        init(_ channel: Channel<Int>, reads: Counter) {
            original = ChannelCase<Int, Int>(channel, { $0 }, end: nil)
            super.init(
                receiveAtOnce: { _, _, _ in nil },
                isReady: { _ in
                    reads.up()
                    return reads.value > 1
                },
                favorsRetry: { _ in false },
                lastTurn: { _ in 0 }
            )
        }

        override func join(_ selection: Selection<Int>, turn: UInt64?) -> () -> Void {
            original.join(selection, turn: turn)
        }
    }

    @Test("select searches once for a value that has arrived on an earlier channel")
    func lateValue() async throws {
        let channels = (0..<20).map { _ in Channel<Int>(capacity: 1) }
        for (number, channel) in channels.enumerated() { #expect(channel.trySend(number)) }
        let reads = Counter()
        var cases = [SelectCase<Int>(LateCase(channels[0], reads: reads))]
        for channel in channels.dropFirst() { cases.append(.receive(from: channel) { $0 }) }
        #expect(try await select(cases) == 0)
        #expect(reads.value == 2)
    }

    @Test("a channel's end follows its values and those of earlier channels", .proves("channel-8"))
    func end() async throws {
        let numbers = Channel<Int>(capacity: 2)
        let done = Channel<Int?>(capacity: 1)
        let cases: [SelectCase<Event>] = [
            .receive(from: numbers, Event.number), .receiveOrEnd(from: done) { .word($0 == nil ? "end" : "value") },
        ]
        #expect(done.trySend(nil))
        done.close()
        #expect(numbers.trySend(1))
        for event in [Event.number(1), .word("value"), .word("end")] { #expect(try await select(cases) == event) }
        #expect(numbers.trySend(2) && numbers.trySend(3))
        numbers.close()
        for event in [Event.number(2), .word("end"), .number(3), .word("end"), .word("end")] {
            #expect(try await select(fairly: cases) == event)
        }
    }

    @Test("closing a channel wakes each select that takes its end", .proves("channel-8"))
    func endWhileWaiting() {
        let tasks = SteppedExecutor()
        let numbers = Channel<Int>(capacity: 0)
        let done = Channel<Never>(capacity: 0)
        let cases: [SelectCase<Event>] = [
            .receive(from: numbers, Event.number), .receiveOrEnd(from: done) { _ in .word("end") },
        ]
        let events = Journal<Event?>()
        for _ in 0..<3 { Task(executorPreference: tasks) { events.note(try? await select(cases)) } }
        tasks.runTasks()
        #expect(numbers.trySend(1))
        done.close()
        #expect(!numbers.trySend(2))
        tasks.runTasks()
        #expect(events.entries == [.number(1), .word("end"), .word("end")])
    }

    @Test("select ends when all channels are closed and empty", .proves("channel-4"))
    func close() async throws {
        let numbers = Channel<Int>(capacity: 2)
        let words = Channel<String>(capacity: 2)
        #expect(numbers.trySend(1))
        numbers.close()
        let both: [SelectCase<Event>] = [.receive(from: numbers, Event.number), .receive(from: words, Event.word)]
        let events = Task {
            var events: [Event] = []
            while let event = try await select(both) { events.append(event) }
            return events
        }
        try await words.send("a")
        words.close()
        #expect(try await events.value == [.number(1), .word("a")])
        #expect(try await select([SelectCase<Int>]()) == nil)
    }

    @Test("values for several selects and receivers are each received once, in order")
    func manyToMany() async throws {
        // With capacity 0 a receiver must be waiting. With 3, values also wait.
        let channels = [0, 0, 3].map { Channel<(channel: Int, number: Int)>(capacity: $0) }
        let received = try await withThrowingTaskGroup(of: [(channel: Int, number: Int)].self) { group in
            for first in 0..<4 {
                group.addTask {
                    let cases = channels.indices.map { offset in
                        SelectCase.receive(from: channels[(first + offset) % channels.count]) { $0 }
                    }
                    var mine: [(channel: Int, number: Int)] = []
                    while let value = try await select(cases) { mine.append(value) }
                    return mine
                }
            }
            group.addTask {
                var mine: [(channel: Int, number: Int)] = []
                for await value in channels[0] { mine.append(value) }
                return mine
            }
            try await withThrowingTaskGroup(of: Void.self) { senders in
                for (index, channel) in channels.enumerated() {
                    senders.addTask {
                        for number in 0..<5000 { try await channel.send((index, number)) }
                        channel.close()
                    }
                }
                try await senders.waitForAll()
            }
            return try await group.reduce(into: []) { $0.append($1) }
        }
        for channel in channels.indices {
            #expect(received.joined().filter { $0.channel == channel }.map(\.number).sorted() == Array(0..<5000))
            for mine in received {
                let numbers = mine.filter { $0.channel == channel }.map(\.number)
                #expect(numbers == numbers.sorted())
            }
        }
    }

    @Test("a cancelled select takes no value", .proves("channel-6"))
    func cancel() async throws {
        let channels = [Channel<Int>(capacity: 4), Channel<Int>(capacity: 4)]
        let cases = channels.map { channel in SelectCase.receive(from: channel) { $0 } }
        for round in 0..<2000 {
            let receiver = Task { try await select(cases) }
            if round % 2 == 0 { await Task.yield() }
            async let sent: Void = channels[round / 2 % 2].send(round)
            receiver.cancel()
            try await sent
            switch await receiver.result {
            case .success(let value): #expect(value == round)
            case .failure(let error):
                #expect(error is CancellationError)
                #expect(try await select(cases) == round)
            }
        }
        #expect(channels.map(\.count) == [0, 0])
    }

    @Test("a channel forgets a select that another channel has served")
    func noLeak() async throws {
        final class Value: Sendable {}
        let silent = Channel<Int>(capacity: 1)
        let other = Channel<Int>(capacity: 0)
        weak var kept: Value?
        func run() async throws {
            let value = Value()
            kept = value
            let task = Task { [value] in
                try await select([.receive(from: silent) { _ in value }, .receive(from: other) { _ in value }])
            }
            try await other.send(1)  // returns when the task has taken the value
            _ = try await task.value
        }
        try await run()
        // The task's result is the value, and Swift may release the task after it has resumed this one.
        try await waitUntil { kept == nil }
        #expect(silent.trySend(1))
        #expect(silent.count == 1)
    }
}
