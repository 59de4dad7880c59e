import ConclaveTestSupport
import Foundation
import Testing

@testable import Conclave

/// Swift 6.2's runtime corrupts its heap if an `isolated deinit` runs outside a task while a task-local value is bound.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct IsolatedDeinitTests {
    private static let local = TaskLocal<Int?>(wrappedValue: nil)

    private struct Carrier: ActorInstrument {
        var carriedValues: [CarriedValue] { [CarriedValue(IsolatedDeinitTests.local)] }
    }

    private struct Releaser: Behavior {
        mutating func receive(_ reply: consuming Reply<Int?>, _ context: borrowing Context<Reply<Int?>>) {
            if #available(macOS 15.4, *) { _ = Program.Session() }
            reply(IsolatedDeinitTests.local.get())
        }
    }

    @Test("keyed actors and handlers with carried values may release an isolated deinit", .proves("task-14"))
    func release() async throws {
        let system = ActorSystem("deinit", instrument: Carrier())
        let plain = try system.spawn { Releaser() }
        let keyed = try system.spawn { KeyedActors(idleTime: .seconds(60)) { (_: Int) in Releaser() } }
        for number in 0..<200 {
            let carried = try await Self.local.withValue(number) {
                [
                    try await plain.ask(timeout: .seconds(45)) { $0 },
                    try await keyed.ask(0, timeout: .seconds(45)) { $0 },
                ]
            }
            #expect(carried == [number, number])
        }
        await system.shutdown()
    }

    @Test("an inline task runs at once on its thread, with that thread's task-local values")
    func inlineTask() async {
        let seen = Journal<[Bool]>()
        Thread.detachNewThread {
            let thread = ThreadState.current
            var facts: [Bool] = []
            Self.local.withValue(7) {
                InlineTask.run {
                    facts = [withUnsafeCurrentTask { $0 != nil }, ThreadState.current == thread, Self.local.get() == 7]
                }
            }
            seen.note(facts)
        }
        #expect(await seen.first(1) == [[true, true, true]])
    }
}
