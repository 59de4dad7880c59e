import ConclaveTestSupport
import Synchronization
import Testing

@testable import Conclave

/// Starts, restarts, links and stops, each on every `ActorKind`.
@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct LifeOfEachKindTests {
    /// What happens while a handler runs.
    enum Ending: CaseIterable, Sendable {
        case stopsItself, throwing, stop, kill, stopAndThrowing

        var isThrowing: Bool { self == .throwing || self == .stopAndThrowing }

        var reason: String {
            switch self {
            case .stopsItself: "normal"
            case .stop: "shutdown"
            case .kill: "killed"
            case .throwing, .stopAndThrowing: "failed(Planned())"
            }
        }

        func restarts(_ type: RestartType) -> Bool {
            type == .permanent || (type == .transient && (self == .throwing || self == .kill))
        }
    }

    private static func hooks(of specimen: Specimen) -> [String] {
        specimen.journal.entries.filter { $0.hasPrefix("stopping") }
    }

    // MARK: Starts and restarts

    @Test("the start runs once, before the first message", .proves("shape-8", "task-5"), arguments: ActorKind.allCases)
    func start(_ kind: ActorKind) async throws {
        let specimen = try await Specimen.started(kind)
        let isInTask = Journal<Bool>()
        try await specimen.begin { [journal = specimen.journal] _ in
            journal.note("message")
            isInTask.note(withUnsafeCurrentTask { $0 != nil })
        }
        // A key's handler has a task-local value, for which a runtime before Swift 6.3 needs an `InlineTask`.
        let needsTask = kind == .asynchronous || kind == .lentThread || (kind == .keyed && InlineTask.isRuntimeFaulty)
        #expect(await isInTask.first(1) == [needsTask])
        // An agent starts from a value.
        let expected = kind == .agent ? ["message"] : ["started", "message"]
        #expect(specimen.journal.entries.filter { $0 != "flushed" } == expected)
        await specimen.system.shutdown()
    }

    @Test(
        "the exit reason and the restart type decide whether an actor restarts",
        .proves("restart-1", "restart-2", "restart-5", "restart-19", "shape-8", "stop-18", "observe-1", "pool-4"),
        arguments: ActorKind.allCases,
        Ending.allCases
    )
    func restarts(_ kind: ActorKind, _ ending: Ending) async throws {
        for wanted in [RestartType.permanent, .transient, .temporary] {
            // A job's error goes to its caller (pool-3), and a temporary agent waits for `restart` (agent-4).
            if ending.isThrowing, kind == .poolWorker || (kind == .agent && wanted == .temporary) { continue }
            let specimen = try await Specimen.started(kind, SpawnOptions(restart: wanted))
            let hooksAtFailure = Journal<[String]>()
            specimen.system.onEvent { if case .actorFailed = $0 { hooksAtFailure.note(Self.hooks(of: specimen)) } }
            let call = HungCall()
            try await specimen.begin { context in
                call()
                if ending == .stopsItself { context.stop() }
                if ending.isThrowing { throw Planned() }
            }
            if ending == .stop || ending == .stopAndThrowing { specimen.actor.stop() }
            try await specimen.sendNote("waiting")
            if ending == .kill { specimen.actor.kill() }
            #expect(await call.release())

            let restarts = ending.restarts(kind.restart(wanted: wanted))
            let expected = (ending.isThrowing ? ["failed"] : []) + [restarts ? "restarted" : "ended \(ending.reason)"]
            #expect(try await specimen.outcome() == expected, "\(wanted)")
            let stopping = kind.hasHooks && ending != .kill ? ["stopping \(ending.reason)"] : []
            #expect(Self.hooks(of: specimen) == stopping, "\(wanted)")
            // A subscriber may end the process at a failure, so that is published after a synchronous `stopping`.
            if ending.isThrowing, kind != .asynchronous { #expect(await hooksAtFailure.first(1) == [stopping]) }
            // A key's successor gets the mail of an actor that has ended (key-1).
            if restarts || kind == .keyed {
                try await waitUntil { specimen.journal.entries.contains("waiting") }
            } else {
                try await waitUntil { specimen.system.deadLetterCount == 1 }
            }
            await specimen.system.shutdown()
        }
    }

    // MARK: Links and monitors

    @Test(
        "a linked actor's failure ends an actor ahead of its waiting messages",
        .proves("link-3", "link-6"),
        arguments: ActorKind.allCases
    )
    func failedPartner(_ kind: ActorKind) async throws {
        let specimen = try await Specimen.started(kind, .transient)
        let partner = try specimen.system.spawn { Puppet() }
        let call = HungCall()
        try await specimen.begin { _ in call() }
        try await specimen.send { [journal = specimen.journal] _ in
            journal.note(specimen.life.contains("failed") ? "after" : "before")
        }
        partner.act { [actor = specimen.actor] context in
            context.link(actor)
            throw Planned()
        }
        try await waitUntil { partner.cell.hasEnded.load(ordering: .acquiring) }
        #expect(await call.release())
        let restarts = kind.restart(wanted: .transient) != .temporary
        #expect(try await specimen.outcome() == ["failed", restarts ? "restarted" : "ended failed(Planned())"])
        if restarts { try await waitUntil { specimen.journal.entries.contains("after") } }
        #expect(!specimen.journal.entries.contains("before"))
        await specimen.system.shutdown()
    }

    @Test(
        "a link reports each end of an incarnation, and a monitor only the last",
        .proves("link-1", "link-4", "link-5"),
        arguments: ActorKind.allCases
    )
    func watched(_ kind: ActorKind) async throws {
        let specimen = try await Specimen.started(kind, .transient)
        let heard = Journal<String>()
        let watcher = try specimen.system.spawn { [actor = specimen.actor] in
            Puppet(
                heard,
                starting: { context in
                    context.trapExits { .note("exit \($0.reason)") }
                    context.link(actor)
                    context.monitor(actor) { .note("down \($0)") }
                }
            )
        }
        specimen.actor.kill()
        if try await specimen.outcome() == ["restarted"] {
            specimen.actor.cell.orderEnd(isFinal: true)
            #expect(await heard.first(2) == ["exit killed", "down shutdown"])
        } else {
            #expect(await heard.first(2) == ["down killed", "exit killed"])
        }
        try await watcher.settle()
        #expect(heard.count == 2)
        await specimen.system.shutdown()
    }

    @Test(
        "a group restart keeps an actor to which a later sibling links",
        .proves("link-7", "link-8", "start-5"),
        arguments: ActorKind.supervised,
        [SupervisionStrategy.oneForAll, .restForOne]
    )
    func linkedInGroup(_ kind: ActorKind, _ strategy: SupervisionStrategy) async throws {
        let specimen = Specimen(kind)
        let starts = Journal<Void>()
        let (_, first) = try specimen.system.spawnSupervisor(strategy: strategy) { context in
            let first = try context.spawn("first", options: .permanent) { Puppet() }
            try specimen.spawn(.transient, in: context)
            try context.spawn("client", options: .permanent) {
                Puppet(starting: { context in
                    context.link(specimen.actor)
                    starts.note(())
                })
            }
            return first
        }
        for round in 1...3 {
            first.act { _ in throw Planned() }
            _ = await starts.first(1 + round)
            try await specimen.begin { _ in }
            #expect(specimen.life == Array(repeating: "restarted", count: round))
        }
        await specimen.system.shutdown()
    }

    // MARK: Stops

    @Test(
        "shutdown delivers and flushes the mail, also behind a link",
        .proves("stop-8", "pool-9"),
        arguments: ActorKind.allCases,
        [false, true]
    )
    func afterMail(_ kind: ActorKind, _ isLinked: Bool) async throws {
        let specimen = try await Specimen.started(kind)
        let session = try specimen.system.spawn { [actor = specimen.actor] in
            Puppet(starting: { if isLinked { $0.link(actor) } })
        }
        let call = HungCall()
        try await specimen.begin { _ in call() }
        try await specimen.sendNote("waiting")
        let shutdown = Task { await specimen.system.shutdown() }
        try await waitUntil { session.cell.hasEnded.load(ordering: .acquiring) }
        #expect(await call.release())
        await shutdown.value
        let notes = specimen.journal.entries.drop { $0 != "waiting" }
        #expect(notes.first == "waiting")
        if kind.hasHooks { #expect(notes.suffix(2) == ["flushed", "stopping shutdown"]) }
    }

    @Test(
        "a shutdown abandons a handler that hangs beyond its time limit",
        .proves("stop-5", "stop-13"),
        arguments: ActorKind.allCases
    )
    func hung(_ kind: ActorKind) async throws {
        let specimen = try await Specimen.started(kind, SpawnOptions(shutdown: .infinite))
        let call = HungCall()
        try await specimen.begin { _ in call() }
        await specimen.system.shutdown(within: .zero)
        #expect(try await specimen.outcome() == ["ended killed"])
        #expect(Self.hooks(of: specimen).isEmpty)
        #expect(await call.release())
    }
}
