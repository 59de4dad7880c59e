import Conclave
import ConclaveTestSupport
import Testing

private protocol Idle: Behavior where Message == Int {}

extension Idle {
    func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {}
}

private struct Loading: Idle {
    func started(_ context: borrowing Context<Int>) async {}
}

private struct Saving: Idle {
    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) async throws {}
}

private struct Flushing: Idle {}

extension Flushing {
    func batchEnded(_ context: borrowing Context<Int>) async throws {}
}

private protocol Persistent: Idle {}

extension Persistent {
    func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) async {}
}

private struct Inheriting: Persistent {}

private struct Synchronous: Idle {
    func started(_ context: borrowing Context<Int>) {}
    func batchEnded(_ context: borrowing Context<Int>) throws {}
    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) throws {}
}

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct HookFormTests {
    private let world = SteppedWorld()

    private func refusal(_ make: @escaping @Sendable () -> some ActorBehavior) -> String? {
        do {
            try world.system.spawn(nil, make)
            return nil
        } catch {
            return String("\(error)".prefix { $0 != "," })
        }
    }

    @Test("spawn refuses a Behavior with an async hook, wherever that is declared", .proves("shape-15"))
    func refused() async {
        #expect(refusal { Loading() } == "Loading declares started as async")
        #expect(refusal { Saving() } == "Saving declares stopping as async")
        #expect(refusal { Flushing() } == "Flushing declares batchEnded as async")
        #expect(refusal { Inheriting() } == "Inheriting declares stopping as async")
        #expect(refusal { Synchronous() } == nil)
        await world.shutdown()
    }

    @Test("KeyedActors refuses such a type before its first key", .proves("shape-15"))
    func keyed() async {
        let keyed = refusal { KeyedActors(idleTime: .seconds(1)) { (_: Int) in Saving() } }
        #expect(keyed == "Saving declares stopping as async")
        await world.shutdown()
    }
}
