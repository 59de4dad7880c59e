import Conclave
import ConclaveTestSupport
import Testing

/// One sender's order, if it mixes the ways to send.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct SenderOrderTests {
    private enum Note: Sendable { case text(String), request(String, Reply<Void>) }

    private struct Notebook: OpenBehavior {
        let journal: Journal<String>
        var starting: @Sendable (ActorRef<Note>) -> Void = { _ in }

        mutating func started(_ context: borrowing Context<Note>) { starting(context.myself) }

        mutating func receive(_ message: consuming Note, _ context: borrowing Context<Note>) {
            switch message {
            case .text(let text), .request(let text, _): journal.note(text)
            }
        }
    }

    private static func run(_ text: String, on actor: ActorRef<Note>) {
        actor.run { (notebook: inout Notebook, _) in notebook.journal.note(text) }
    }

    @Test(
        "what started offers, runs and sends to its own actor arrives in that order",
        .proves("mail-1"),
        arguments: [
            Mailbox.unbounded, .bounded(2, overflow: .rejectNewest), .bounded(9, overflow: .rejectNewest),
            .bounded(9, overflow: .dropOldest), .bounded(9, overflow: .fail), .bounded(9, overflow: .suspendSender),
        ]
    )
    func inStarted(mailbox: Mailbox) async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        try world.system.spawn(options: SpawnOptions(mailbox: mailbox)) {
            Notebook(journal: journal) { myself in
                _ = myself.offer(.text("1"))
                Self.run("2", on: myself)
                myself.send(.text("3"))
                Self.run("4", on: myself)
                _ = myself.offer(.text("5"))
                myself.send(.text("6"))
            }
        }
        world.settle()
        #expect(journal.entries == ["1", "2", "3", "4", "5", "6"])
        await world.shutdown()
    }

    @Test(
        "code does not overtake its sender's request that waits for room",
        .proves("mail-1"),
        arguments: [false, true]
    )
    func behindWaitingRequest(withdraws: Bool) async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let options = SpawnOptions(mailbox: .bounded(1, overflow: .suspendSender))
        let notebook = try world.system.spawn(options: options) { Notebook(journal: journal) }
        try world.system.spawn { Puppet() }.act { context in
            notebook.send(.text("1"))
            context.ask(notebook, { Note.request("2", $0) }) { _ in .note("") }
            Self.run("3", on: notebook)
            let ask = context.ask(notebook, { Note.request("4", $0) }) { _ in .note("") }
            Self.run("5", on: notebook)
            if withdraws { context.cancel(ask) }
            Self.run("6", on: notebook)
        }
        world.settle()
        let expected = withdraws ? ["1", "2", "3", "5", "6"] : ["1", "2", "3", "4", "5", "6"]
        #expect(journal.entries == expected)
        await world.shutdown()
    }
}
