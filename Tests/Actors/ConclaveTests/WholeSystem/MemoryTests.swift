import ConclaveTestSupport
import Foundation
import Testing

@testable import Conclave

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

@Suite(.admitted(.alone)) struct MemoryTests {
    @Test("actors that start and stop do not increase the memory in use")
    func spawnStop() async {
        #if os(Linux)
            // In a separate process, so that the memory of other tests does not count.
            await #expect(processExitsWith: .success) {
                let system = ActorSystem("cycles")
                try await Self.cycles(100_000, in: system)
                let before = try Self.residentBytes()
                try await Self.cycles(testSize(quick: 300_000, full: 900_000), in: system)
                let after = try Self.residentBytes()
                await system.shutdown()
                #expect(system.liveCellCount == 0 && system.threadCount == 0 && system.liveTimerCount == 0)
                // Ten bytes for each of 900,000 actors would be nine million. 300,000 actors show 27 bytes each.
                #expect(after - before < 8_000_000, "\(before) bytes before, \(after) after")
            }
        #endif
    }

    @Test("a parent that spawns often keeps at most 128 ended children, and no failed ones")
    func endedChildren() async throws {
        let world = SteppedWorld()
        let before = world.system.liveCellCount
        var children = try (0..<2000).map { _ in try world.system.spawn { Puppet() } }
        children.removeLast().act { _ in throw Planned() }
        world.settle()
        #expect(world.system.liveCellCount - before == 1999)
        while let child = children.popLast() { child.stop() }
        world.settle()
        #expect(world.system.liveCellCount - before == 128)
        await world.shutdown()
    }

    private struct Idler: Behavior {
        enum Message { case add(Int, Reply<Int>?) }
        var total = 0

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            guard case .add(let value, let reply) = consume message else { return }
            total += value
            reply?(total)
        }
    }

    @Test("an idle actor takes less than 300 bytes")
    func idle() async {
        #if os(Linux)
            await #expect(processExitsWith: .success) {
                let system = ActorSystem("idle")
                let count = testSize(quick: 200_000, full: 400_000)
                var actors: [ActorRef<Idler.Message>] = []
                actors.reserveCapacity(count)
                // The first ask starts threads, which is no cost of an actor.
                _ = try await system.spawn { Idler() }.ask(timeout: .seconds(45)) { .add(1, $0) }
                let before = try Self.residentBytes()
                while actors.count < count {
                    let actor = try system.spawn { Idler() }
                    actors.append(actor)
                    // Pauses now and then, so that no messages wait during the measurement.
                    if actors.count % 1000 > 0 {
                        actor.send(.add(1, nil))
                    } else {
                        _ = try await actor.ask { .add(1, $0) }
                    }
                }
                let after = try Self.residentBytes()
                #expect(after - before < 300 * count, "\(after - before) bytes")
                #expect(system.liveCellCount > count)
                await system.shutdown()
            }
        #endif
    }

    @Test("an idle keyed actor takes less than 700 bytes", .proves("key-9"))
    func idleKeys() async {
        #if os(Linux)
            await #expect(processExitsWith: .success) {
                let system = ActorSystem("keys")
                let actors = try system.spawn { KeyedActors(idleTime: .seconds(600)) { (_: Int) in Idler() } }
                let count = 50_000
                // The first ask starts threads, which is no cost of a key.
                _ = try await actors.ask(0, timeout: .seconds(45)) { .add(1, $0) }
                let before = try Self.residentBytes()
                for key in 1...count {
                    actors.send(.add(1, nil), to: key)
                    if key % 500 == 0 { _ = try await actors.ask(key, timeout: .seconds(45)) { .add(1, $0) } }
                }
                let each = (try Self.residentBytes() - before) / count
                #expect(each < 700, "\(each) bytes")
            }
        #endif
    }

    @Test("a burst is over after a calm period, but a steady load never is", .proves("worker-5"))
    func burstEnd() {
        func verdicts(_ kilobytes: Int...) -> [Bool] {
            var detector = BurstDetector()
            return kilobytes.map { detector.endPeriod(freedBytes: $0 << 10, residentBytes: 0, now: 0) }
        }
        #expect(verdicts(9000, 0, 0) == [false, true, false])
        #expect(verdicts(9000, 4000, 500, 500) == [false, false, true, false])
        #expect(verdicts(9000, 9000, 8000) == [false, false, false])
        #expect(verdicts(600, 0, 600, 0) == [false, false, false, true])
    }

    @Test(
        "three quarters of the memory of a burst of messages or actors come back",
        .proves("worker-5"),
        arguments: [false, true]
    )
    func burst(ofActors: Bool) async {
        #if os(Linux)
            if ofActors {
                await #expect(processExitsWith: .success) { try await Self.burst(actors: 100_000, messages: 0) }
            } else {
                await #expect(processExitsWith: .success) { try await Self.burst(actors: 1, messages: 1_000_000) }
            }
        #endif
    }

    private static func burst(actors count: Int, messages: Int) async throws {
        let world = SteppedWorld()
        let before = try residentBytes()
        let parent = try world.system.spawn {
            Supervisor { context in
                for _ in 0..<count {
                    let actor = try context.spawn { Idler() }
                    for _ in 0..<messages { actor.send(.add(1, nil)) }
                }
            }
        }
        let peak = try residentBytes()
        world.settle()
        parent.stop()
        world.settle()
        let inUse = ActorSystem.nodesInUse
        MemoryReturn.skipWait()
        let kept = try residentBytes() - before
        #expect(kept < (peak - before) / 4)
        #expect(ActorSystem.nodesInUse == inUse)
    }

    @Test("the memory of few, large messages comes back, also after a long wait", .proves("worker-5"))
    func largeMessages() async {
        #if os(Linux)
            await #expect(processExitsWith: .success) {
                let world = SteppedWorld()
                let before = try Self.residentBytes()
                let bounded = Mailbox.bounded(500, overflow: .rejectNewest)
                for (count, mailbox) in [(2000, .unbounded), (500, .unbounded), (500, bounded)] {
                    let actor = try world.system.spawn(options: SpawnOptions(mailbox: mailbox)) { Puppet() }
                    for _ in 0..<count {
                        let document = [UInt8](repeating: 1, count: 40_000_000 / count)
                        actor.act { _ in withExtendedLifetime(document) {} }
                    }
                    let burst = try Self.residentBytes() - before
                    MemoryReturn.skipWait()
                    world.settle()
                    MemoryReturn.skipWait()
                    #expect(try Self.residentBytes() - before < burst / 4)
                }
            }
        #endif
    }

    @Test("small bursts count after growth, and must double after a return without effect", .proves("worker-5"))
    func smallBursts() {
        var detector = BurstDetector()
        func returns(freeing bytes: Int = 4096, megabytes: Int, leaving left: Int) -> Bool {
            _ = detector.endPeriod(freedBytes: bytes, residentBytes: megabytes << 20, now: 0)
            guard detector.endPeriod(freedBytes: 0, residentBytes: megabytes << 20, now: 0) else { return false }
            detector.recordReturn(residentBytes: left << 20, from: 0, to: 0)
            return true
        }
        #expect(!returns(freeing: 0, megabytes: 500, leaving: 500))
        #expect(returns(megabytes: 500, leaving: 400))
        #expect(returns(megabytes: 410, leaving: 400))
        #expect(!returns(megabytes: 440, leaving: 400))
        #expect(returns(megabytes: 450, leaving: 450))
        #expect(!returns(megabytes: 450, leaving: 400))
        #expect(returns(freeing: 8192, megabytes: 450, leaving: 400))
        let besideTraffic = [80, 80, 400, 80, 80].map {
            detector.endPeriod(freedBytes: $0 << 10, residentBytes: 600 << 20, now: 0)
        }
        #expect(besideTraffic == [false, false, false, true, false])
    }

    @Test("a small burst's return waits a thousand times as long as the last one took", .proves("worker-5"))
    func delayedReturn() {
        let second: UInt64 = 1_000_000_000
        var detector = BurstDetector()
        func returns(freeing bytes: Int, at seconds: UInt64) -> Bool {
            detector.endPeriod(freedBytes: bytes, residentBytes: 1500 << 20, now: seconds * second)
        }
        for (bytes, secondsOfReturn) in [(4096, 104), (9 << 20, 8)] {
            detector.recordReturn(residentBytes: 800 << 20, from: 0, to: second / 10)
            let verdicts = stride(from: UInt64(4), to: 200, by: 4).map { returns(freeing: $0 == 4 ? bytes : 0, at: $0) }
            #expect(verdicts.indices.filter { verdicts[$0] } == [secondsOfReturn / 4 - 1])
        }
    }

    @Test("a delayed return without effect does not hide the next burst", .proves("worker-5"))
    func delayedReturnWithoutEffect() {
        var detector = BurstDetector()
        func returns(freeing bytes: Int, at now: UInt64) -> Bool {
            detector.endPeriod(freedBytes: bytes, residentBytes: 200 << 20, now: now)
        }
        detector.recordReturn(residentBytes: 20 << 20, from: 0, to: 1)
        #expect([returns(freeing: 4096, at: 1), returns(freeing: 0, at: 2)] == [false, false])
        #expect(returns(freeing: 0, at: 2000))
        detector.recordReturn(residentBytes: 200 << 20, from: 2000, to: 2000)
        #expect([returns(freeing: 4096, at: 2001), returns(freeing: 0, at: 2002)] == [false, true])
    }

    @Test("an asynchronous actor needs no side table before its first handler")
    func unusedAsynchronousActor() throws {
        struct Waiter: AsyncBehavior {
            func started(_ context: borrowing Context<Int>) {}
            func receive(_ message: consuming Int, _ context: borrowing Context<Int>) async {}
        }
        let world = SteppedWorld()
        let actor = try world.system.spawn { Waiter() }
        world.settle()
        #expect(actor.cell.sideTable == nil)
    }

    /// Starts and stops `count` actors, at most 1000 at a time.
    private static func cycles(_ count: Int, in system: ActorSystem) async throws {
        for _ in 0..<count / 1000 {
            var last: ActorRef<Puppet.Message>?
            for _ in 0..<1000 {
                let actor = try system.spawn { Puppet() }
                actor.stop()
                last = actor
            }
            _ = try await last?.terminated()
        }
    }

    /// Without the pages of files: how much code a first call loads depends on the kernel's cache.
    private static func residentBytes() throws -> Int {
        let fields = try String(contentsOfFile: "/proc/self/statm", encoding: .utf8).split(separator: " ")
        let pages = try #require(Int(fields[1]))
        let filePages = try #require(Int(fields[2]))
        return (pages - filePages) * sysconf(Int32(_SC_PAGESIZE))
    }
}
