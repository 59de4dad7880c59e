import Conclave
import ConclaveTestSupport
import Testing

/// Code that reports its cancellation with an error of its own, as `URLSession` does.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct CancelledHandlerTests {
    enum Place: CaseIterable { case started, receive, batchEnded }

    private struct Downloader: AsyncBehavior {
        let place: Place
        let journal: Journal<String>

        mutating func started(_ context: borrowing Context<Int>) async throws { try await download(in: .started) }

        mutating func receive(_ message: consuming Int, _ context: borrowing Context<Int>) async throws {
            try await download(in: .receive)
        }

        mutating func batchEnded(_ context: borrowing Context<Int>) async throws { try await download(in: .batchEnded) }

        private func download(in place: Place) async throws {
            guard place == self.place else { return }
            journal.note("waits")
            do { try await untilCancelled() } catch { throw Planned() }
        }
    }

    private let system = ActorSystem("cancelled", failureOutput: .none)
    /// What follows the stop.
    private let journal = Journal<String>()

    init() {
        system.onEvent { [journal] event in
            if case .actorRestarted = event { journal.note("restarted") }
            if case .actorStopped(path: "/actor", let reason) = event { journal.note("\(reason)") }
        }
    }

    @Test(
        "any error of cancelled code leaves a stop a stop, and is logged",
        .proves("shape-14"),
        arguments: Place.allCases
    )
    func cancelled(place: Place) async throws {
        let lines = Journal<LogLine>()
        system.onLog { lines.note($0) }
        let options = SpawnOptions(onStop: .cancelHandler) { [journal] _ in
            journal.note("onFailure")
            return .restart
        }
        let actor = try system.spawn("actor", options: options) { [journal] in
            Downloader(place: place, journal: journal)
        }
        actor.send(1)
        _ = await journal.first(1)
        actor.stop()
        #expect(await journal.first(2) == ["waits", "shutdown"])
        #expect(lines.entries.filter { $0.text.contains("Planned") }.map(\.level) == [.info])
        await system.shutdown()
    }

    @Test("an error of a handler that may finish is a failure, even after a stop", .proves("shape-14", "stop-18"))
    func notCancelled() async throws {
        let options = SpawnOptions.transient
        let actor = try system.spawn("actor", options: options) { AsyncPuppet() }
        let gate = AsyncGate()
        actor.act { [journal] _ in
            journal.note("waits")
            await gate.wait()
            throw Planned()
        }
        _ = await journal.first(1)
        actor.stop()
        gate.open()
        #expect(await journal.first(2) == ["waits", "failed(Planned())"])
        #expect(system.counts.failures == 1)
        await system.shutdown()
    }
}
