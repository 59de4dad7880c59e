import ConclaveTestSupport
import Foundation
import Testing

@testable import Conclave

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct LossWarningTests {
    private let world = SteppedWorld()
    private let warnings = Journal<LogLine>()

    init() { world.system.onLog(from: .warning) { [warnings] in warnings.note($0) } }

    /// The messages that the warnings have counted when the system has ended.
    private func reportedCount() async -> Int {
        await world.shutdown()
        let losses = warnings.entries.filter { $0.fields["event"] == "messagesDropped" }
        return losses.compactMap { Int($0.fields["count"] ?? "") }.reduce(0, +)
    }

    private func endedActor() throws -> ActorRef<Puppet.Message> {
        let actor = try world.system.spawn("gone") { Puppet() }
        actor.stop()
        world.settle()
        return actor
    }

    /// No `default`: a new reason does not compile until it has a decision here, and is in `reasons`.
    private static func isWarning(_ reason: DeadLetter.Reason) -> Bool {
        switch reason {
        case .mailboxFull(.dropOldest), .mailboxFull(.dropNewest), .recipientRestarted: false
        case .mailboxFull(.rejectNewest), .mailboxFull(.suspendSender), .mailboxFull(.fail), .senderAbandoned: true
        case .ended(.normal), .ended(.shutdown), .ended(.failed), .ended(.killed): true
        case .ended(.noProcess), .ended(.noConnection): true
        }
    }

    private static let reasons: [DeadLetter.Reason] =
        [Mailbox.Overflow.dropOldest, .dropNewest, .rejectNewest, .suspendSender, .fail].map { .mailboxFull($0) }
        + [ExitReason.normal, .shutdown, .failed(Planned()), .killed, .noProcess, .noConnection].map { .ended($0) }
        + [.recipientRestarted, .senderAbandoned]

    @Test(
        "each reason for a dead letter is a warning, or is the program's choice",
        .proves("observe-12"),
        arguments: reasons
    )
    func everyReason(_ reason: DeadLetter.Reason) async throws {
        ActorHandle(try world.system.spawn { Puppet() }).recordDeadLetter(reason)
        #expect(warnings.count == (Self.isWarning(reason) ? 1 : 0))
        #expect(await reportedCount() == warnings.count)
    }

    @Test("a broadcast to a full mailbox has a line at once, and one for all others", .proves("observe-12"))
    func broadcast() async throws {
        let options = SpawnOptions(mailbox: .bounded(100, overflow: .suspendSender))
        let group = Group<Puppet.Message>()
        group.join(try world.system.spawn("router", options: options) { Puppet() })
        for _ in 0..<800 { group.broadcast(.note("secret")) }
        let text = try #require(warnings.entries.first).text
        #expect(text.hasPrefix("a message for /router was dropped because the mailbox was full"))
        #expect(text.contains("Puppet.Message") && !text.contains("secret"))
        #expect(await reportedCount() == 700)
        #expect(warnings.count == 2)
    }

    @Test("the count of further losses needs neither a shutdown nor another loss", .proves("observe-12"))
    func timer() async throws {
        let actor = try endedActor()
        for _ in 0..<50 { actor.send(.note("late")) }
        try await waitUntil { warnings.count == 2 }
        #expect(warnings.entries.map { $0.fields["count"] } == ["1", "49"])
        #expect(await reportedCount() == 50)
    }

    @Test("many actors that end with mail cause few lines, which count all of it", .proves("observe-12", "stop-10"))
    func manyEnds() async throws {
        let actors = try (0..<1000).map { number in try world.system.spawn("\(number)") { Puppet() } }
        for actor in actors {
            actor.act { $0.stop() }
            for _ in 0..<3 { actor.send(.note("lost")) }
        }
        world.settle()
        #expect(warnings.entries.first?.text == "3 messages were dropped when /0 ended, the first for /0")
        #expect(await reportedCount() == 3000)
        #expect(warnings.count < 70)  // one more for each second that this test has taken
    }

    @Test("a sender that gets an error causes no warning", .proves("observe-12"))
    func told() async throws {
        let gone = try endedActor()
        let full = try world.system.spawn(options: SpawnOptions(mailbox: .bounded(1, overflow: .rejectNewest))) {
            Puppet()
        }
        full.send(.note("first"))
        #expect(await askFailure { try await gone.ask { .count($0) } } == "noProcess")
        #expect(await askFailure { try await full.ask { .count($0) } } == "mailboxFull")
        await #expect(throws: SendError.self) { try await gone.sendWhenRoom(.note("late")) }
        #expect(full.offer(.note("second")) != nil)
        await world.shutdown()
        #expect(await askFailure { try await full.ask { .count($0) } } == "noProcess")
        #expect(warnings.entries.isEmpty)
    }

    @Test("mail that a kill or cancelHandler drops is no warning", .proves("observe-12"), arguments: [false, true])
    func chosen(kills: Bool) async throws {
        let actor = try world.system.spawn(options: kills ? SpawnOptions() : .cancelling) { Puppet() }
        actor.send(.note("dropped"))
        if kills { actor.kill() } else { actor.stop() }
        world.settle()
        #expect(world.system.deadLetterCount == 1)
        #expect(await reportedCount() == 0)
    }

    @Test("a message that is sent after the shutdown is a warning", .proves("observe-12"))
    func afterShutdown() async throws {
        let actor = try world.system.spawn("a") { Puppet() }
        await world.shutdown()
        actor.send(.note("late"))
        #expect(warnings.entries.map(\.text) == ["a message for /a was dropped after the shutdown"])
    }

    @Test("work that the end of its actor cancels is a warning", arguments: [false, true])
    func cancelledWork(isInHook: Bool) async throws {
        let save: Puppet.Act = { $0.run({ try await Task.sleep(for: .seconds(600)) }) { _ in .note("saved") } }
        let actor = try world.system.spawn { Puppet(stopping: { _, context in if isInHook { try? save(context) } }) }
        actor.act { context in
            if !isInHook { try save(context) }
            context.stop()
        }
        world.settle()
        #expect(warnings.entries.map { $0.fields["event"] } == ["workCancelled"])
        await world.shutdown()
    }

    @Test("a log that sends to an actor which has ended does not feed itself")
    func feedback() async throws {
        let logger = try endedActor()
        world.system.onLog(from: .warning) { logger.send(.note($0.text)) }
        logger.send(.note("first"))
        await world.shutdown(losing: .mail)
        #expect((1...5).contains(warnings.count))
    }

    #if os(Linux) || os(macOS)
        @Test(
            "a flood of losses prints few lines and their count, even without a shutdown",
            .proves("observe-12")
        )
        func printed() async throws {
            let printed = try await #require(processExitsWith: .success, observing: [\.standardErrorContent]) {
                let world = (scheduler: SteppedScheduler(), time: VirtualTime())
                let system = ActorSystem(
                    "shop",
                    scheduler: world.scheduler,
                    time: world.time,
                    failureOutput: .standardError
                )
                let actor = try system.spawn("a", options: SpawnOptions(mailbox: .bounded(1, overflow: .rejectNewest)))
                {
                    Puppet()
                }
                for _ in 0...10_000 { actor.send(.note("flood")) }
                system.logLines.publish(LogLine(.warning, "any warning", event: "poolStuck"))
                while !FailureLog.shared.finish() {}
            }
            let lines = String(decoding: printed.standardErrorContent, as: UTF8.self).split(separator: "\n")
            let counts = lines.compactMap {
                $0.firstMatch(of: /shop: (\d+) more messages were dropped/).flatMap { Int($0.1) }
            }
            #expect(lines.contains { $0.hasPrefix("conclave: shop: a message for /a was dropped") })
            #expect(counts.reduce(0, +) == 9999, "\(lines)")
            #expect(lines.contains("conclave: shop: any warning"))
        }
    #endif
}
