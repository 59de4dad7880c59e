import Conclave
import ConclaveTestSupport
import Dispatch
import Testing

/// An actor must not hold a worker longer than its batch while another is ready.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct FairnessTests {
    @Test(
        "an actor holds its worker for at most one batch while others are ready",
        .proves("mail-5"),
        arguments: [true, false]
    )
    func count(bounded: Bool) async throws {
        let world = SteppedWorld()
        let received = Counter()
        let mailbox: Mailbox = bounded ? .bounded(40_000, overflow: .rejectNewest) : .unbounded
        let busy = try world.system.spawn(options: SpawnOptions(mailbox: mailbox)) { Puppet() }
        for _ in 0..<40_000 { busy.act { _ in received.up() } }
        var most = 0
        while received.value < 40_000 {
            let before = received.value
            world.scheduler.step()
            most = max(most, received.value - before)
        }
        #expect(most <= 16_384)  // in a debug build, the time limit applies first
        await world.shutdown()
    }

    /// Steps until an actor has received all of its 64 messages. It may take only one in each step.
    private func stepToTheEnd(_ world: SteppedWorld, _ received: Counter) {
        while received.value < 64 {
            let before = received.value
            world.scheduler.step()
            #expect(received.value <= before + 1)
        }
    }

    @Test("an actor with slow messages holds its worker no longer than a batch", .proves("mail-5"))
    func time() async throws {
        let world = SteppedWorld()
        let received = Counter()
        let slow = try world.system.spawn { Puppet() }
        let work: Puppet.Act = { _ in
            received.up()
            computeForAMillisecond()
        }
        for _ in 0..<64 { slow.act(work) }
        world.scheduler.step()
        // The first message takes half a millisecond, but the clock is read after 2, 4 and 8 messages.
        #expect(received.value <= 4)
        // The actor is known to be slow now, so its time counts from the first message.
        stepToTheEnd(world, received)
        // A pause does not change that.
        world.settle()
        for _ in 0..<8 { slow.act(work) }
        world.scheduler.step()
        #expect(received.value <= 64 + 1)
        await world.shutdown()
    }

    @Test("asynchronous handlers that never await hold a worker no longer than a batch", .proves("mail-5"))
    func asynchronous() async throws {
        struct Slow: AsyncBehavior {
            let count: Counter
            mutating func receive(_ message: consuming Int, _ context: borrowing Context<Int>) async {
                count.up()
                computeForAMillisecond()
            }
        }
        let world = SteppedWorld()
        let received = Counter()
        let slow = try world.system.spawn { Slow(count: received) }
        for number in 0..<64 { slow.send(number) }
        stepToTheEnd(world, received)
        await world.shutdown()
    }

    @Test("after a long batch, one item of the shared queue overtakes the run queue")
    func sharedWorkFirst() async throws {
        let system = ActorSystem("turns", workers: 1, watchdog: nil)
        let journal = Journal<String>()
        let actors = try (0..<5).map { _ in try system.spawn { Puppet(journal) } }
        let slow = actors[0]
        let local = actors[1]
        let next = actors[2]
        let outside = actors[3]
        let later = actors[4]
        let sendFromOutside: @Sendable (@escaping @Sendable () -> Void) -> Void = { send in
            let isSent = DispatchSemaphore(value: 0)
            DispatchQueue(label: "outside").async {
                send()
                isSent.signal()
            }
            isSent.wait()
        }
        for actor in actors { try await actor.settle() }
        try await waitUntil { system.awakeCount == 0 }
        slow.act { _ in
            local.send(.note("local"))
            next.act { _ in }  // takes the next slot
            for _ in 0..<8 { slow.act { _ in computeForAMillisecond() } }
            sendFromOutside {
                outside.send(.note("outside"))
                later.send(.note("later"))
            }
        }
        #expect(await journal.first(3) == ["outside", "local", "later"])
        await system.shutdown()
    }

    @Test("an actor whose mailbox is never empty lets others run on the same worker")
    func endless() async throws {
        struct Endless: Behavior {
            let count: Counter
            mutating func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {
                count.up()
                if message > 0 { context.myself.send(message) }
            }
        }
        let system = ActorSystem("fair", workers: 1)
        let first = Counter()
        let second = Counter()
        let busy = [try system.spawn { Endless(count: first) }, try system.spawn { Endless(count: second) }]
        for actor in busy { actor.send(1) }
        let other = try system.spawn { Puppet() }
        for _ in 0..<100 { try await other.settle() }
        #expect(first.value > 0 && second.value > 0)
        await system.shutdown()
    }

    @Test("actors behind a blocked handler run while the other workers stay busy", arguments: [true, false])
    func behindBlocked(isDeclared: Bool) async throws {
        @Sendable func stayBusy(_ context: borrowing Context<Puppet.Message>) { context.myself.act(stayBusy) }

        let system = ActorSystem("behind", workers: 1, watchdog: .milliseconds(20))
        let waiting = try system.spawn { Puppet() }
        let busy = try system.spawn { Puppet() }
        let gate = DispatchSemaphore(value: 0)
        let hasRun = Journal<Bool>()
        try system.spawn { Puppet() }.act { context in
            // In this order, `waiting` starves unless all of the blocked worker's items are shared.
            if isDeclared { busy.act(stayBusy) }
            waiting.act { _ in gate.signal() }
            if !isDeclared { busy.act(stayBusy) }
            let wait = { gate.wait(timeout: .now() + 20) == .success }
            hasRun.note(isDeclared ? try context.blocking(wait) : wait())
        }
        #expect(await hasRun.first(1) == [true])
        await system.shutdown()
    }

    @Test("an actor that wakes many others lets them run before its batch is over")
    func crowd() async throws {
        let woken = Counter()
        let seen = Journal<Int>()
        let system = ActorSystem("crowd", workers: 1)
        let others = try (0..<16 * 64).map { _ in try system.spawn { Puppet() } }
        let waker = try system.spawn { Puppet() }
        // All messages wait before the first one is handled.
        waker.act { context in
            for crowd in 0..<16 {
                context.myself.act { _ in
                    woken.up()
                    for other in others[crowd * 64..<(crowd + 1) * 64] { other.act { _ in seen.note(woken.value) } }
                }
            }
        }
        #expect(try #require(await seen.first(1).first) <= 4)
        await system.shutdown()
    }

    @Test("asynchronous handlers that wake many others let them run first")
    func asynchronousCrowd() async throws {
        struct Waker: AsyncBehavior {
            let crowds: [[ActorRef<Puppet.Message>]]
            let woken: Counter
            let seen: Journal<Int>
            mutating func receive(_ message: consuming Int, _ context: borrowing Context<Int>) async {
                guard message > 0 else {
                    for crowd in 1...crowds.count { context.myself.send(crowd) }
                    return
                }
                woken.up()
                for other in crowds[message - 1] { other.act { [woken, seen] _ in seen.note(woken.value) } }
            }
        }
        let woken = Counter()
        let seen = Journal<Int>()
        let system = ActorSystem("crowd", workers: 1)
        let crowds = try (0..<16).map { _ in try (0..<64).map { _ in try system.spawn { Puppet() } } }
        // All messages wait before the first one is handled.
        try system.spawn { Waker(crowds: crowds, woken: woken, seen: seen) }.send(0)
        #expect(try #require(await seen.first(1).first) <= 4)
        await system.shutdown()
    }
}

/// Twice as long as a batch may last.
private func computeForAMillisecond() {
    let end = ContinuousClock.now + .milliseconds(1)
    while ContinuousClock.now < end {}
}
