import ConclaveTestSupport
import Dispatch
import Synchronization
import Testing

@testable import Conclave

/// Spawned actors overtake the run queue, but only for the time of one batch.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct DepthFirstTests {
    private typealias PuppetContext = Context<Puppet.Message>

    /// Spawns a child for each act, and one more that takes the next-slot.
    private static func spawn(_ acts: [Puppet.Act], _ context: borrowing PuppetContext) throws {
        for act in acts { try context.spawn { Puppet() }.act(act) }
        try context.spawn { Puppet() }.act { _ in }
    }

    /// Makes the order independent of the speed of the machine.
    private static func removeTimeLimit() {
        ThreadState.current.pointee.worker?.pointee.depthFirstEnd.store(.max, ordering: .relaxed)
    }

    private static func outlastBatch() {
        let end = ContinuousClock.now + .nanoseconds(2 * BatchLimit.nanoseconds)
        while ContinuousClock.now < end {}
    }

    /// Runs `act` on a single worker, and returns the first `count` entries of its journal.
    private func order(
        _ count: Int,
        _ act: @escaping @Sendable (Journal<String>, borrowing PuppetContext) throws -> Void
    ) async throws -> [String] {
        let system = ActorSystem("depth", workers: 1, watchdog: nil)
        let journal = Journal<String>()
        try system.spawn { Puppet() }.act { try act(journal, $0) }
        let entries = await journal.first(count)
        await system.shutdown()
        return entries
    }

    @Test("a child's descendants run before its older sibling")
    func descendantsFirst() async throws {
        let entries = try await order(2) { journal, context in
            Self.removeTimeLimit()
            let younger: Puppet.Act = { try Self.spawn([{ _ in journal.note("grandchild") }], $0) }
            try Self.spawn([{ _ in journal.note("older") }, younger], context)
        }
        #expect(entries == ["grandchild", "older"])
    }

    @Test("many children of one batch run in order")
    func manyChildren() async throws {
        let names = (0..<40).map { "\($0)" }
        let entries = try await order(names.count) { journal, context in
            Self.removeTimeLimit()
            for name in names { try context.spawn { Puppet(journal) }.send(.note(name)) }
            try Self.spawn([], context)
        }
        #expect(entries == names)
    }

    @Test("at most one slow child overtakes a ready actor", .proves("mail-5"))
    func slowChildren() async throws {
        let entries = try await order(9) { journal, context in
            let slow: Puppet.Act = { _ in
                journal.note("slow")
                Self.outlastBatch()
            }
            try context.spawn { Puppet(journal) }.send(.note("ready"))
            try Self.spawn(Array(repeating: slow, count: 8), context)
        }
        #expect(entries.prefix(2).contains("ready"))
    }

    @Test("children run before the next batch of their slow parent", .proves("mail-5"))
    func slowParent() async throws {
        let entries = try await order(9) { journal, context in
            try Self.spawn([{ _ in journal.note("child") }], context)
            for _ in 0..<8 {
                context.myself.act { _ in
                    journal.note("parent")
                    Self.outlastBatch()
                }
            }
        }
        #expect(entries.prefix(4).contains("child"))
    }

    @Test("a slow actor yields although its held asks keep the next-slot filled", .proves("mail-5"))
    func slowAsker() async throws {
        let entries = try await order(9) { journal, context in
            let server = try context.spawn { Puppet() }
            let other = try context.spawn { Puppet(journal) }
            for turn in 0..<8 {
                context.myself.act { context in
                    journal.note("slow")
                    Self.outlastBatch()
                    if turn == 2 { other.send(.note("ready")) }
                    context.ask(server, holdingMailbox: true, { .count($0) }) { _ in .act { _ in } }
                }
            }
        }
        #expect(entries.prefix(5).contains("ready"))
    }

    @Test("a child runs while two others keep the next-slot filled", .proves("mail-5"))
    func busySiblings() async throws {
        @Sendable func bounce(from sender: ActorRef<Puppet.Message>, to receiver: ActorRef<Puppet.Message>) {
            receiver.act { _ in bounce(from: receiver, to: sender) }
        }
        let entries = try await order(1) { journal, context in
            try context.spawn { Puppet(journal) }.send(.note("child"))
            bounce(from: try context.spawn { Puppet() }, to: try context.spawn { Puppet() })
        }
        #expect(entries == ["child"])
    }

    enum Rescue: CaseIterable { case blocking, watchdog, thief }

    @Test("a child runs while its sibling blocks or hangs", .proves("mail-5"), arguments: Rescue.allCases)
    func blockedSibling(rescue: Rescue) async throws {
        @Sendable func stayBusy(_ context: borrowing Context<Puppet.Message>) { context.myself.act(stayBusy) }

        let watchdog: Duration? = rescue == .watchdog ? .milliseconds(20) : nil
        let system = ActorSystem("depth", workers: rescue == .thief ? 2 : 1, watchdog: watchdog)
        let gate = DispatchSemaphore(value: 0)
        let hasRun = Journal<Bool>()
        // A busy replacement does not steal.
        if rescue != .thief { try system.spawn { Puppet() }.act(stayBusy) }
        try system.spawn { Puppet() }.act { context in
            try context.spawn { Puppet() }.act { _ in gate.signal() }
            try context.spawn { Puppet() }.act { context in
                let wait = { gate.wait(timeout: .now() + 20) == .success }
                hasRun.note(rescue == .blocking ? try context.blocking(wait) : wait())
            }
        }
        #expect(await hasRun.first(1) == [true])
        await system.shutdown()
    }

    @Test("each item is taken once while the owner and thieves use both ends of a queue")
    func bothEnds() {
        // SAFETY: only the first thread acts as the queue's owner.
        final class Shared: @unchecked Sendable {
            let queue = RunQueue()
            let taken = Mutex<[UInt]>([])
        }
        let shared = Shared()
        let items: ClosedRange<UInt> = 1...100_000
        DispatchQueue.concurrentPerform(iterations: 3) { thread in
            var taken: [UInt] = []
            for number in items {
                if thread > 0 {
                    if let item = shared.queue.pop() { taken.append(item.bits) }
                    continue
                }
                _ = shared.queue.push(WorkItem(bits: number))
                while number % 2 == 0, let item = shared.queue.popNewest() { taken.append(item.bits) }
            }
            shared.taken.withLock { [taken] in $0 += taken }
        }
        let isComplete = shared.taken.withLock { $0.sorted().elementsEqual(items) }
        #expect(isComplete)
    }
}
