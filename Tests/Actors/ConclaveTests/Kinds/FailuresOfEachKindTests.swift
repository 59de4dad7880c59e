import ConclaveTestSupport
import Testing

@testable import Conclave

/// What a system counts and prints, on every `ActorKind`. Each system has its kind as its name.
@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct FailuresOfEachKindTests {
    /// Stops only when it is killed, so its parent cannot end before.
    private struct Lingerer: AsyncBehavior {
        let stops: Journal<Void>

        mutating func receive(_ message: consuming Void, _ context: borrowing Context<Void>) {}

        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Void>) async {
            stops.note(())
            try? await untilCancelled()
        }
    }

    /// A job's error does not fail its worker (pool-3), so that worker gets the request that a trap would make.
    private static func fail(_ specimen: Specimen, after work: @escaping Specimen.Work = { _ in }) async throws {
        try await specimen.begin { [kind = specimen.kind] context in
            try work(context)
            guard kind == .poolWorker else { throw Planned() }
            context.call { $0.requestEnd(.failed(Planned())) }
        }
    }

    @Test("a failure is counted once, even if a kill follows", .proves("observe-1"), arguments: ActorKind.allCases)
    func killedAfterFailure(_ kind: ActorKind) async throws {
        let specimen = try await Specimen.started(kind, .transient)
        let stops = Journal<Void>()
        try await Self.fail(specimen) { context in
            try context.spawn(options: SpawnOptions(shutdown: .infinite)) { Lingerer(stops: stops) }
        }
        _ = await stops.first(1)
        specimen.actor.kill()
        #expect(try await specimen.outcome() == ["failed", kind == .connection ? "ended killed" : "restarted"])
        #expect(specimen.system.counts.failures == 1)
        await specimen.system.shutdown()
    }

    #if os(Linux) || os(macOS)
        private func count(_ text: String, of kind: ActorKind, in output: ExitTest.Result) -> Int {
            let lines = String(decoding: output.standardErrorContent, as: UTF8.self).split(separator: "\n")
            return lines.count { $0.hasPrefix("conclave: \(kind): ") && $0.contains(text) }
        }

        private static func waitForOutput() { while !FailureLog.shared.finish() {} }

        @Test("a handler's failure prints one line", .proves("observe-2"))
        func printedFailure() async throws {
            let output = try await #require(processExitsWith: .success, observing: [\.standardErrorContent]) {
                for kind in ActorKind.allCases {
                    let specimen = Specimen(kind, failureOutput: .standardError)
                    try await specimen.start(.transient)
                    try await Self.fail(specimen)
                    _ = try await specimen.outcome()
                    await specimen.system.shutdown()
                }
                Self.waitForOutput()
            }
            for kind in ActorKind.allCases { #expect(count("failed: Planned()", of: kind, in: output) == 1, "\(kind)") }
        }

        /// The kinds whose first start does not run in a call of the program.
        private static let startedElsewhere: [ActorKind] = [.asynchronous, .keyed, .connection]

        @Test("the error of a first start is either thrown or printed", .proves("start-1", "start-8", "observe-2"))
        func printedStart() async throws {
            let output = try await #require(processExitsWith: .success, observing: [\.standardErrorContent]) {
                for kind in ActorKind.allCases {
                    let specimen = Specimen(kind, failsToStart: true, failureOutput: .standardError)
                    if Self.startedElsewhere.contains(kind) {
                        try await specimen.start(SpawnOptions(restart: .temporary))
                        // A key keeps its message and starts again and again, which prints nothing more.
                        let starts = kind == .keyed ? 2 : 1
                        try await waitUntil { specimen.life.count >= 2 * starts }
                        let life = kind == .keyed ? Array(specimen.life.prefix(2 * starts)) : specimen.life
                        #expect(life == (0..<starts).flatMap { _ in ["failed", "ended failed(Planned())"] }, "\(kind)")
                    } else {
                        await #expect(throws: Planned.self, "\(kind)") { try await specimen.start() }
                    }
                    await specimen.system.shutdown()
                }
                Self.waitForOutput()
            }
            for kind in ActorKind.allCases {
                let expected = Self.startedElsewhere.contains(kind) ? 1 : 0
                #expect(count("failed: Planned()", of: kind, in: output) == expected, "\(kind)")
            }
        }

        @Test("a shutdown that drops messages prints their number once", .proves("stop-10"))
        func printedLoss() async throws {
            let output = try await #require(processExitsWith: .success, observing: [\.standardErrorContent]) {
                for kind in ActorKind.allCases {
                    let specimen = Specimen(kind, failureOutput: .standardError)
                    try await specimen.start()
                    let call = HungCall()
                    try await specimen.begin { _ in call() }
                    for _ in 0..<3 { try await specimen.sendNote("lost") }
                    await specimen.system.shutdown(within: .zero)
                    _ = await call.release()
                }
                Self.waitForOutput()
            }
            // A pool's waiting jobs are not in a mailbox, and their callers get an error (pool-9).
            for kind in ActorKind.allCases where kind != .poolWorker {
                #expect(count("3 messages were dropped during the shutdown", of: kind, in: output) == 1, "\(kind)")
            }
        }
    #endif
}
