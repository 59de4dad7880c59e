import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct MirrorTests {
    private let world = SteppedWorld()

    /// Whether `Mirror` shows a stored property of a class, which another thread may be changing.
    private func showsObjectState(_ value: Any) -> Bool {
        let mirror = Mirror(reflecting: value)
        if type(of: value) is AnyClass, !(value is any CustomReflectable) { return true }
        if mirror.superclassMirror != nil { return true }
        return mirror.children.contains { showsObjectState($0.value) }
    }

    @Test("Mirror reads no runtime state through a public value", .proves("task-10"))
    func publicValues() async throws {
        let system = world.system
        let found = Journal<any Sendable>()
        let actor = try system.spawn("a") { Puppet() }
        let keyed = try system.spawn { KeyedActors(idleTime: .seconds(1)) { (_: Int) in Puppet() } }
        actor.act { context in
            found.note(context.after(.seconds(1), send: .note("")))
            found.note(context.monitor(keyed) { _ in .note("") })
            found.note(
                context.run {
                    1
                } then: { _ in
                    .note("")
                }
            )
            let request: (Reply<Int>) -> KeyedMessage<Int, Puppet.Message> = { reply in
                found.note(KeyedMessage<Int, Puppet.Message>.to(0, .keep(reply)))
                return .to(0, .keep(reply))
            }
            found.note(context.ask(keyed, { request($0) }) { _ in .note("") })
        }
        world.settle()
        let channel = Channel<Int>(capacity: 1)
        let values: [Any] = [
            actor, system, system.clock, system.registry, system.events,
            system.registry.group("g", of: Int.self), channel, channel.makeAsyncIterator(),
            DispatchScheduler(workerCount: 1), Agent(0, in: system), try Probe<Int>(in: system),
            try WorkerPool(workers: 1, in: system) { (job: Int) in job },
            KeyedActors(idleTime: .seconds(1)) { (_: Int) in Puppet() },
        ]
        #expect(found.count == 5)
        for value in values + found.entries.map({ $0 as Any }) {
            let isUnsafe = showsObjectState(value)
            #expect(!isUnsafe, "\(type(of: value))")
        }
        await world.shutdown(takingUpTo: .seconds(5))
    }

    private struct Tracer: ActorInstrument {
        let texts: Journal<String>
        func actorEnded(_ actor: ActorInfo, reason: ExitReason) { texts.note("\(actor)") }
    }

    @Test("an exit and an instrument's view of an actor print its path")
    func paths() async throws {
        let texts = Journal<String>()
        let world = SteppedWorld(instrument: Tracer(texts: texts))
        let other = try world.system.spawn("other") { Puppet() }
        try world.system.spawn { Puppet(texts) }.act { context in
            context.trapExits { .note("\($0)") }
            context.link(other)
            other.stop()
        }
        world.settle()
        #expect(texts.entries == ["/other", "/other ended: shutdown"])
        await world.shutdown()
        await self.world.shutdown()
    }
}
