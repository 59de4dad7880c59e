import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct SubscriptionTests {
    /// Counts up for ever, and never waits.
    private struct Numbers: AsyncSequence, AsyncIteratorProtocol, Sendable {
        let taken: Counter

        func makeAsyncIterator() -> Self { self }

        func next() async -> Int? {
            taken.up()
            return taken.value
        }
    }

    private let system = ActorSystem("subscriptions", failureOutput: .none)
    private let journal = Journal<String>()

    private func spawn(starting: @escaping Puppet.Act) throws -> ActorRef<Puppet.Message> {
        // A stop that waited for the subscription would never end.
        try system.spawn(options: SpawnOptions(shutdown: .infinite)) {
            Puppet(journal, starting: starting, stopping: { reason, _ in journal.note("\(reason)") })
        }
    }

    @Test("a stop cancels a subscription at once", .proves("stop-21"), arguments: [false, true])
    func cancelled(byParent: Bool) async throws {
        let (events, feed) = AsyncStream.makeStream(of: String.self)
        let actor = try spawn { $0.subscribe(to: events, { .note($0) }, ended: { _ in .note("ended") }) }
        for text in ["1", "2"] { feed.yield(text) }
        _ = await journal.first(2)
        if byParent { system.stop(actor) } else { actor.stop() }
        #expect(await journal.first(3) == ["1", "2", "shutdown"])
        await system.shutdown()
    }

    @Test("each element that a subscription has taken is received", .proves("stop-21"))
    func flood() async throws {
        let taken = Counter()
        let actor = try spawn { $0.subscribe(to: Numbers(taken: taken)) { .note("\($0)") } }
        _ = await journal.first(100)
        actor.stop()
        _ = try await actor.terminated()
        #expect(journal.entries == (1...taken.value).map { "\($0)" } + ["shutdown"])
        await system.shutdown()
    }

    @Test(
        "the error of a sequence becomes a message, or fails the actor",
        .proves("stop-21"),
        arguments: [false, true]
    )
    func failure(isHandled: Bool) async throws {
        let events = AsyncThrowingStream<String, any Error> { $0.finish(throwing: Planned()) }
        _ = try spawn { context in
            let ended: ((any Error)?) -> Puppet.Message = { .note("ended \($0 is Planned)") }
            context.subscribe(to: events, { .note($0) }, ended: isHandled ? ended : nil)
        }
        #expect(await journal.first(1) == [isHandled ? "ended true" : "failed(Planned())"])
        await system.shutdown()
    }
}
