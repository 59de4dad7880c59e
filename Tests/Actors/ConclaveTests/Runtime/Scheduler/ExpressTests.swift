import ConclaveTestSupport
import Dispatch
import Testing

@testable import Conclave

/// Stops among busy actors. The tests count the handlers that run meanwhile.
@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct ExpressTests {
    enum Child: CaseIterable {
        case busy, hasOwnThread, awaitsThread, awaitsSwiftActor, supervisor
    }

    /// More than a run queue holds.
    private static let neighbours = 400
    private static let children = 30

    private final class Load: Sendable {
        let handlers = Counter()
        let isOver = Counter()
        /// How many handlers had run at each `stopping`.
        let stops = Journal<Int>()

        /// Takes longer than a batch may. Returns false at the end of the test.
        func work() -> Bool {
            guard isOver.value == 0 else { return false }
            let end = ContinuousClock.now + .microseconds(600)
            while ContinuousClock.now < end {}
            handlers.up()
            return true
        }

        func recordStop() { stops.note(handlers.value) }
    }

    private struct Busy: Behavior {
        let load: Load
        var recordsStop = true

        func started(_ context: borrowing Context<Void>) { context.myself.send(()) }
        func receive(_ message: consuming Void, _ context: borrowing Context<Void>) {
            if load.work() { context.myself.send(()) }
        }
        func stopping(_ reason: ExitReason, _ context: borrowing Context<Void>) { if recordsStop { load.recordStop() } }
    }

    private struct Saver: AsyncBehavior {
        let load: Load
        let save: @Sendable () async -> Void

        func receive(_ message: consuming Void, _ context: borrowing Context<Void>) {}
        func stopping(_ reason: ExitReason, _ context: borrowing Context<Void>) async {
            await save()
            load.recordStop()
        }
    }

    private actor Store {
        private var saves = 0

        func save() { saves += 1 }
    }

    private static func spawn(_ child: Child, _ load: Load, in context: borrowing Context<Puppet.Message>) throws {
        switch child {
        case .busy: try context.spawn { Busy(load: load) }
        case .hasOwnThread:
            try context.spawn(options: SpawnOptions(runsOn: .ownThread)) {
                Puppet(stopping: { _, _ in load.recordStop() })
            }
        case .awaitsThread:
            try context.spawn { Saver(load: load) { await onOwnThread {} } }
        case .awaitsSwiftActor:
            try context.spawn { Saver(load: load) { await Store().save() } }
        case .supervisor:
            try context.spawn { Supervisor { context in try context.spawn { Busy(load: load) } } }
        }
    }

    @Test("a stopping child does not wait for a round of all busy actors", arguments: Child.allCases, [1, 2])
    func stopOvertakes(child: Child, workers: Int) async throws {
        let system = ActorSystem("express", workers: workers, failureOutput: .none)
        let load = Load()
        let parent = try system.spawn {
            Puppet(starting: { context in for _ in 0..<Self.children { try Self.spawn(child, load, in: context) } })
        }
        for _ in 0..<Self.neighbours { try system.spawn { Busy(load: load, recordsStop: false) } }
        system.stop(parent)
        let stops = await load.stops.first(Self.children)
        load.isOver.up()
        await system.shutdown()
        try #require(stops.count == Self.children)
        #expect(stops[Self.children - 1] - stops[0] < Self.children * Self.neighbours / 4)
    }

    @Test("a group's restart stops each member without a round of all busy actors")
    func groupOvertakes() async throws {
        let system = ActorSystem("express", workers: 1, failureOutput: .none)
        let load = Load()
        let (supervisor, fragile) = try system.spawnSupervisor(strategy: .oneForAll) { context in
            for _ in 0..<Self.children { try context.spawn(options: .permanent) { Busy(load: load) } }
            return try context.spawn(options: .permanent) { Puppet() }
        }
        for _ in 0..<Self.neighbours { try system.spawn { Busy(load: load, recordsStop: false) } }
        fragile.act { _ in throw Planned() }
        let stops = await load.stops.first(Self.children)
        load.isOver.up()
        try await waitUntil { !supervisor.cell.header.pointee.isExpedited }
        await system.shutdown()
        try #require(stops.count == Self.children)
        #expect(stops[Self.children - 1] - stops[0] < Self.children * Self.neighbours / 4)
    }

    @Test("other actors get their turns while a stopping child works off its mail", .proves("mail-5"))
    func othersContinue() async throws {
        let system = ActorSystem("express", workers: 1, failureOutput: .none)
        let load = Load()
        let backlog = 20_000
        let other = try system.spawn { Puppet() }
        let parent = try system.spawn {
            Puppet(starting: { context in
                let child = try context.spawn { Puppet() }
                for _ in 0..<backlog { child.act { _ in _ = load.work() } }
            })
        }
        system.stop(parent)
        try await waitUntil { parent.cell.isEndingChildren }
        for _ in 0..<20 { try await other.settle() }
        #expect(load.handlers.value < backlog)
        load.isOver.up()
        await system.shutdown()
    }

    @Test("a restarted actor no longer overtakes others")
    func restartEndsIt() async throws {
        let world = SteppedWorld()
        let wasExpedited = Journal<Bool>()
        let parent = try world.system.spawn(options: .permanent) {
            Puppet(
                starting: { context in try context.spawn { Puppet() } },
                stopping: { _, context in wasExpedited.note(context.header.pointee.isExpedited) }
            )
        }
        parent.act { _ in throw Planned() }
        world.settle()
        #expect(wasExpedited.entries == [true])
        let isExpedited = parent.cell.header.pointee.isExpedited
        #expect(!isExpedited)
        await world.shutdown()
    }

    @Test("the express queue gets half of a worker's time", arguments: [2_000, 1_000_000, 20_000_000] as [UInt64])
    func halfOfTheTime(batch: UInt64) {
        var share = ExpressShare()
        let start: UInt64 = 7_000_000_000
        var now = start
        var used: UInt64 = 0
        while now < start + 1_000_000_000 {
            guard share.isDue(at: now) else {
                now += 100_000
                continue
            }
            share.begin(at: now)
            now += batch
            used += batch
            share.end(at: now)
        }
        #expect((48...52).contains(100 * used / (now - start)))
    }

    @Test("a handler that has blocked for long does not close the express queue as long")
    func longestBreak() {
        var share = ExpressShare()
        share.begin(at: 1_000_000_000)
        share.end(at: 9_000_000_000)
        #expect(share.isDue(at: 9_000_000_000 + ExpressShare.longestBreak))
    }
}
