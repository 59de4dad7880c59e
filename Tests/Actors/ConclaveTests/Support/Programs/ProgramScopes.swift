// The scopes of Swift's concurrency in which the code of a `Program` runs.

import Conclave
import ConclaveTestSupport

extension Program {
    enum Scope: CaseIterable {
        case workersExecutor, otherExecutor, swiftActor, globalActor, taskGroup, asyncLet, isolatedDeinit

        var changesExecutor: Bool { self == .workersExecutor || self == .otherExecutor }
        var startsChildTask: Bool { self == .taskGroup || self == .asyncLet }

        /// Up to three scopes, the outermost first.
        static func nest(_ random: inout TestRandom) -> [Scope] {
            (0..<random.below(4)).map { _ in allCases[random.below(allCases.count)] }
        }

        static func describe(_ scopes: [Scope]) -> String { scopes.map { "/\($0)" }.joined() }
    }

    @globalActor actor RealActor { static let shared = RealActor() }
    /// Separate, because a thread of another test would otherwise run simulated tasks.
    @globalActor actor SimulatedActor { static let shared = SimulatedActor() }

    @available(macOS 15.4, *)
    actor Session { isolated deinit {} }

    @available(macOS 15.4, *)
    @RealActor final class SharedSession {
        nonisolated init() {}
        isolated deinit {}
    }

    /// Ends during its start, which gives its parent system mail.
    struct Passerby: Behavior {
        let parent: ActorRef<Mail>

        mutating func started(_ context: borrowing Context<Never>) {
            context.link(parent)
            context.stop()
        }

        mutating func receive(_ message: consuming Never, _ context: borrowing Context<Never>) {}
    }

    func releaseSessions() {
        guard #available(macOS 15.4, *) else { return }
        _ = Session()
        // Swift gives this one's `deinit` to its own threads.
        if !isSimulated { _ = SharedSession() }
    }
}

extension Program.Scene {
    /// Runs `body` once, inside all of `scopes`.
    func run(in scopes: ArraySlice<Program.Scope>, _ body: @escaping @Sendable () async -> Void) async {
        guard let scope = scopes.first else { return await body() }
        let inner: @Sendable () async -> Void = { await run(in: scopes.dropFirst(), body) }
        switch scope {
        case .workersExecutor, .otherExecutor: await withTaskExecutorPreference(executor(of: scope), operation: inner)
        case .swiftActor: await swiftActor.run { _ in await inner() }
        case .globalActor:
            let simulated: @Program.SimulatedActor () async -> Void = { await inner() }
            let real: @Program.RealActor () async -> Void = { await inner() }
            if program.isSimulated { await simulated() } else { await real() }
        case .taskGroup:
            await withDiscardingTaskGroup { group in
                group.addTask(operation: inner)
                group.addTask { await swiftActor.run { _ in await Task.yield() } }
            }
        case .asyncLet:
            async let child: Void = inner()
            await Task.yield()
            await child
        case .isolatedDeinit:
            program.releaseSessions()
            await inner()
        }
    }

    /// Checks that a handler stays its actor's code in the scopes of a letter.
    func checkScopes(of letter: Program.Letter, _ context: borrowing Context<Program.Mail>) async {
        let scopes = letter.step.scopes
        guard let outermost = scopes.first else { return }
        let record = letter.record
        let myself = context.myself
        let abandonments = record.abandonments(of: myself.path)
        let isKnownAsHandler = !scopes.contains(where: \.changesExecutor) || !scopes.contains(where: \.startsChildTask)
        await withTaskExecutorPreference(executor(of: outermost)) {
            for _ in 0..<8 { _ = try? context.spawn { Program.Passerby(parent: $0) } }
            context.cancel(context.after(ProgramRecord.patience, send: Program.Mail(letter: letter)))
            await run(in: scopes[...]) {
                await Task.yield()
                record.checkCarriedValue(letter)
                if record.abandonments(of: myself.path) > abandonments { gate.send(.sentByAbandoned(record)) }
                guard isKnownAsHandler else { return }
                let failure = await askFailure {
                    try await myself.ask(timeout: .milliseconds(1)) { letter.request($0) }
                }
                record.check(failure == "selfCall", "an ask of its own actor in \(scopes): \(failure)")
            }
        }
    }

    private func executor(of scope: Program.Scope) -> (any TaskExecutor)? {
        guard scope.changesExecutor else { return nil }
        return scope == .workersExecutor || program.isSimulated ? workers : globalConcurrentExecutor
    }
}
