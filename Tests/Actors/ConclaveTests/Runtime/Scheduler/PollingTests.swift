import Conclave
import ConclaveTestSupport
import Dispatch
import Synchronization
import Testing

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

private final class Flag: Sendable {
    private let value = Atomic(false)
    var isSet: Bool { value.load(ordering: .acquiring) }
    func set() { value.store(true, ordering: .releasing) }
}

private func currentThread() -> UInt { UInt(bitPattern: pthread_self().hashValue) }

/// Workers that wait for events from outside.
@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct PollingTests {
    @Test("the worker that waits for an event runs the actor that it wakes")
    func sameThread() async throws {
        // The watchdog would let another worker take over if this one got no processor for 20 ms.
        let system = ActorSystem("same", workers: 2, watchdog: .seconds(1000))
        let events = PlannedEvents.make(for: system)
        let actor = try system.spawn { Puppet() }
        let threads = Journal<[UInt]>()
        for round in 1...100 {
            // An actor that still runs, after its start or its last message, would take this one on its own thread.
            try await waitUntil { system.awakeCount == 0 }
            events.add {
                let notified = currentThread()
                actor.act { _ in threads.note([notified, currentThread()]) }
            }
            #expect(await threads.first(round).count == round)
        }
        #expect(threads.entries.allSatisfy { $0[0] == $0[1] })
        await system.shutdown()
        #expect(system.threadCount == 0)
    }

    @Test("an idle system keeps no thread, and still receives events")
    func idle() async throws {
        let system = ActorSystem("idle", workers: 4)
        let events = PlannedEvents.make(for: system)
        let gate = DispatchSemaphore(value: 0)
        let actors = try (0..<4).map { _ in try system.spawn { Puppet() } }
        let begun = Journal<Int>()
        for actor in actors {
            actor.act { _ in
                begun.note(1)
                gate.wait()
            }
        }
        #expect(await begun.first(4).count == 4)
        for _ in actors { gate.signal() }
        let journal = Journal<Int>()
        for round in 1...2 {
            try await waitUntil { system.threadCount == 0 }
            events.add { journal.note(round) }
            #expect(await journal.first(round).last == round)
        }
        await system.shutdown()
        #expect(system.threadCount == 0)
    }

    /// How a handler blocks.
    enum Blocking: CaseIterable {
        /// With `context.blocking`.
        case declared
        /// Without, so that the watchdog must notice it.
        case undeclared
        /// Without, in a system that has no watchdog.
        case unwatched

        var watchdog: Duration? {
            switch self {
            case .declared: .seconds(1000)
            case .undeclared: .milliseconds(20)
            case .unwatched: nil
            }
        }
    }

    @Test("events arrive while a handler blocks the worker that waited for them", arguments: Blocking.allCases)
    func blocked(_ kind: Blocking) async throws {
        let system = ActorSystem("blocked", workers: 2, watchdog: kind.watchdog)
        let events = PlannedEvents.make(for: system)
        let blocked = try system.spawn { Puppet() }
        let other = try system.spawn { Puppet() }
        let ends = Journal<Int>()
        for round in 1...20 {
            events.add {
                blocked.act { context in
                    let gate = DispatchSemaphore(value: 0)
                    events.add { other.act { _ in gate.signal() } }
                    if kind == .declared { try context.blocking { gate.wait() } } else { gate.wait() }
                    ends.note(round)
                }
            }
            #expect(await ends.first(round).count == round)
        }
        await system.shutdown()
        #expect(system.threadCount == 0)
    }

    @Test("a handler that computes for long does not keep events from a free worker")
    func longHandler() async throws {
        // The watchdog looks every 2 s, and replaces the worker after five looks.
        let system = ActorSystem("long", workers: 2, watchdog: .seconds(10))
        let events = PlannedEvents.make(for: system)
        let busy = try system.spawn { Puppet() }
        let replaced = Counter()
        system.onEvent { if case .workerBlocked = $0 { replaced.up() } }
        let ends = Journal<Int>()
        events.add {
            busy.act { _ in
                let hasArrived = Flag()
                events.add { hasArrived.set() }
                while !hasArrived.isSet {}
                ends.note(1)
            }
        }
        #expect(await ends.first(1).count == 1)
        #expect(replaced.value == 0)
        await system.shutdown()
    }

    @Test("slow handlers, one after the other, do not keep events from a free worker")
    func slowHandlers() async throws {
        // The watchdog checks every 20 ms.
        let system = ActorSystem("slow", workers: 2)
        let events = PlannedEvents.make(for: system)
        let ping = try system.spawn { Puppet() }
        let pong = try system.spawn { Puppet() }
        let busy = Journal<UInt>()
        let notified = Journal<UInt>()
        // An event starts them, so that they run on the worker that has waited for events.
        events.add {
            Self.rally(ping, pong) {
                if busy.count == 0 { events.add { notified.note(currentThread()) } }
                // After the event, the other worker may take a turn too.
                guard notified.count == 0 else { return false }
                busy.note(currentThread())
                // This is the slow work, not a wait for an event. It is shorter than the watchdog's interval.
                usleep(10_000)
                return true
            }
        }
        let thread = try #require(await notified.first(1).first)
        #expect(!busy.entries.contains(thread))
        await system.shutdown()
    }

    @Test("an actor that is never idle delays events and other actors by a few batches", arguments: [true, false])
    func longBatches(hasPoller: Bool) async throws {
        let system = ActorSystem("long", workers: 1, watchdog: .seconds(1000))
        let events = hasPoller ? PlannedEvents.make(for: system) : nil
        let batches = Counter()
        let seenAt = Journal<Int>()
        let begun = Journal<Int>()
        let busy = try system.spawn { Puppet(batchEnding: { _ in batches.up() }) }
        let others = try (0..<10).map { _ in try system.spawn { Puppet() } }
        let gate = DispatchSemaphore(value: 0)
        busy.act { _ in
            begun.note(1)
            gate.wait()
        }
        _ = await begun.first(1)
        for _ in 0..<100_000 { busy.act { _ in } }
        for other in others { other.act { _ in seenAt.note(batches.value) } }
        events?.add { seenAt.note(batches.value) }
        gate.signal()
        let count = hasPoller ? 11 : 10
        #expect(await seenAt.first(count).count { $0 <= 3 } == count)
        await system.shutdown()
    }

    @Test("a busy worker that looks for events leaves the wait for them to an idle one")
    func lookDuringTakeover() async throws {
        let system = ActorSystem("look", workers: 2, watchdog: nil)
        let isOtherBusy = Flag()
        let hasLooked = Flag()
        let events = PlannedEvents.make(for: system) {
            guard isOtherBusy.isSet, !hasLooked.isSet else { return }
            hasLooked.set()
            while system.awakeCount > 1 {}  // the other worker parks, and cannot wait for events
        }
        let ping = try system.spawn { Puppet() }
        let pong = try system.spawn { Puppet() }
        let other = try system.spawn { Puppet() }
        let ends = Journal<Bool>()
        Self.rally(ping, pong) {
            if !hasLooked.isSet { return true }
            let gate = DispatchSemaphore(value: 0)
            events.add { gate.signal() }
            ends.note(gate.wait(timeout: .now() + 45) == .success)
            return false
        }
        events.add {
            other.act { _ in
                isOtherBusy.set()
                while !hasLooked.isSet {}
            }
        }
        #expect(await ends.first(1) == [true])
        await system.shutdown()
    }

    // In a separate process, because other tests share the limit of idle workers.
    @Test("if enough workers are awake, another one delivers events only once")
    func surplus() async {
        await #expect(processExitsWith: .success) { try await PollingTests.deliverAsSurplus() }
    }

    private static func deliverAsSurplus() async throws {
        let system = ActorSystem("surplus", workers: 1, watchdog: .seconds(1000))
        let events = PlannedEvents.make(for: system, timesOut: false)
        let actor = try system.spawn { Puppet() }
        let journal = Journal<String>()
        actor.act { context in
            let first = DispatchSemaphore(value: 0)
            let second = DispatchSemaphore(value: 0)
            try context.blocking {
                events.add { first.signal() }
                first.wait()
            }
            while system.awakeCount > 1 {}  // the worker that has taken over waits for events again
            events.add { second.signal() }
            second.wait()
            events.add { journal.note("third") }
            // The other worker gives its thread back, unless it waits for events again.
            while system.threadCount > 1, journal.count == 0 { sched_yield() }
            journal.note("end")
        }
        #expect(await journal.first(2) == ["end", "third"])
        await system.shutdown()
    }

    // In a separate process, because other tests share the thread limit.
    @Test("a system that waits for events takes nothing from the thread budget")
    func threadBudget() async {
        await #expect(processExitsWith: .success) {
            let system = ActorSystem("budget")
            let late = ActorSystem("late")
            _ = PlannedEvents.make(for: system)
            #expect(ThreadBudget.inUse == 0)
            while ThreadBudget.take() {}
            #expect(late.poller { PlannedEvents() } != nil)
            await system.shutdown()
            #expect(ThreadBudget.inUse == ThreadBudget.limit)
            #expect(system.poller { PlannedEvents() } == nil)
            await late.shutdown()
        }
    }

    @Test("busy workers take events too")
    func busy() async throws {
        let system = ActorSystem("busy", workers: 2)
        let events = PlannedEvents.make(for: system)
        let isOver = Flag()
        for _ in 0..<4 {
            Self.rally(try system.spawn { Puppet() }, try system.spawn { Puppet() }) { !isOver.isSet }
        }
        let journal = Journal<Int>()
        for number in 0..<10 {
            events.add { journal.note(number) }
            #expect(await journal.first(number + 1).last == number)
        }
        isOver.set()
        await system.shutdown()
    }

    /// Keeps a worker busy: the actors take turns, each in a batch of its own, until `turn` returns false.
    private static func rally(
        _ first: ActorRef<Puppet.Message>,
        _ second: ActorRef<Puppet.Message>,
        _ turn: @escaping @Sendable () -> Bool
    ) {
        first.act { _ in if turn() { rally(second, first, turn) } }
    }

    @Test("many systems with pollers start, work and shut down")
    func manySystems() async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            for _ in 0..<4 {
                group.addTask {
                    for round in 0..<100 {
                        let system = ActorSystem("short", workers: 1 + round % 3)
                        let events = PlannedEvents.make(for: system)
                        if round % 2 == 0 {
                            let actor = try system.spawn { Puppet() }
                            let journal = Journal<Int>()
                            events.add { actor.act { _ in journal.note(round) } }
                            #expect(await journal.first(1) == [round])
                        }
                        await system.shutdown()
                        #expect(system.threadCount == 0)
                    }
                }
            }
            try await group.waitForAll()
        }
    }
}
