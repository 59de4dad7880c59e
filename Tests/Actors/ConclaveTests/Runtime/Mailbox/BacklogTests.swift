import ConclaveTestSupport
import Dispatch
import Synchronization
import Testing

@testable import Conclave

@Suite(.admitted(.alone), .timeLimit(.minutes(3))) struct BacklogTests {
    /// Notes each number. The padding selects the size of its nodes.
    private struct Recorder<Padding: Sendable>: Behavior {
        typealias Message = (number: Int, padding: Padding)
        let journal: Journal<Int>

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            journal.note(message.number)
        }
    }

    private typealias Words = (Int, Int, Int, Int)

    /// Sends from a handler, before any receiver runs. Once a process has keyed actors, other senders use no blocks.
    private static func send(in world: SteppedWorld, _ body: @escaping @Sendable () -> Void) throws {
        try world.system.spawn { Puppet() }.act { _ in body() }
        world.scheduler.stepNewest()
    }

    /// Counts the nodes that do not lie right behind the node before them. No thread may run the actor.
    private func jumps<Message>(in actor: ActorRef<Message>) -> Int {
        let nodes = Array(actor.cell.header.pointee.nodes)
        return zip(nodes, nodes.dropFirst()).count { $1.address &- $0.address != 32 }
    }

    @Test("a backlog lies together, although its sender alternates between actors")
    func adjacent() async throws {
        let world = SteppedWorld()
        let actors = try (0..<3).map { _ in try world.system.spawn { Recorder<Void>(journal: Journal()) } }
        try Self.send(in: world) { for number in 0..<1600 { for actor in actors { actor.send((number, ())) } } }
        for actor in actors { #expect(jumps(in: actor) < 1600 / 8) }
        await world.shutdown()
    }

    @Test("a backlog keeps its order among signals, whatever the size of its messages")
    func order() async throws {
        var random = TestRandom.seeded()
        func check<Padding: Sendable>(_ padding: Padding) async throws {
            let world = SteppedWorld()
            let journal = Journal<Int>()
            let actor = try world.system.spawn { Recorder<Padding>(journal: journal) }
            var sent = 0
            while sent < 3000 {
                let numbers = sent..<min(3000, sent + .random(in: 1...400, using: &random))
                let signals = Set(numbers.filter { _ in Int.random(in: 0..<50, using: &random) == 0 })
                try Self.send(in: world) {
                    for number in numbers {
                        let message: Recorder<Padding>.Message = (number, padding)
                        if signals.contains(number) {
                            actor.cell.deliver(MessageSignal(message))
                        } else {
                            actor.send(message)
                        }
                    }
                }
                world.settle()
                sent = numbers.upperBound
            }
            #expect(journal.entries == Array(0..<3000))
            await world.shutdown()
        }
        let words: Words = (1, 2, 3, 4)
        try await check(())
        try await check(words)
        try await check((words, words, words))
        try await check((words, words, words, words))
    }

    @Test("signals between the messages of a backlog do not make each message take a block")
    func interrupted() async throws {
        let world = SteppedWorld()
        let actor = try world.system.spawn { Recorder<Void>(journal: Journal()) }
        try Self.send(in: world) {
            for number in 0..<1600 {
                actor.send((number, ()))
                actor.cell.deliver { _ in false }
            }
        }
        let blocks = actor.cell.header.pointee.nodes.count { $0.pointee.sizeClass == SizeClass.inBlock }
        #expect((1...3200 / 16).contains(blocks))
        await world.shutdown()
    }

    @Test("blocks are freed after they are received, stashed, discarded or left behind")
    func freed() async {
        #if os(Linux)
            // In a separate process, because other tests use nodes too.
            await #expect(processExitsWith: .success) {
                let ends: [Puppet.Act] = [
                    { _ in }, { _ in throw Planned() }, { $0.stop() },
                    { context in
                        try context.stash(.note("stashed"))
                        context.unstash()
                    },
                ]
                for end in ends {
                    let world = SteppedWorld()
                    let options = SpawnOptions(restart: .transient, onRestart: .discardMailbox)
                    let actor = try world.system.spawn(options: options) { Puppet() }
                    for number in 0..<203 { actor.send(number == 101 ? .act(end) : .note("")) }
                    world.settle()
                    await world.shutdown()
                }
                #expect(ActorSystem.nodesInUse == 0)
            }
        #endif
    }

    @Test("an actor with a backlog runs while the handler that has woken it continues")
    func runsBesideSender() async throws {
        let system = ActorSystem("flood", workers: 2, watchdog: nil)
        let caughtUp = DispatchSemaphore(value: 0)
        let results = Journal<Bool>()
        let receiver = try system.spawn { Puppet() }
        try system.spawn { Puppet() }.act { _ in
            for count in [100, 1, 1] {
                for _ in 1..<count { receiver.send(.note("")) }
                receiver.act { _ in caughtUp.signal() }
                results.note(caughtUp.wait(timeout: .now() + 20) == .success)
            }
        }
        #expect(await results.first(3, within: 90) == [true, true, true])
        await system.shutdown()
    }
}
