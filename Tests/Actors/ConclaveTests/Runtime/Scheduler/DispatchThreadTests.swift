import ConclaveTestSupport
import Dispatch
import Foundation
import Testing

@testable import Conclave

/// How actors share Dispatch's threads with their host. In separate processes, because the limits are per process.
@Suite(.admitted(.alone), .timeLimit(.minutes(3))) struct DispatchThreadTests {
    @Test("the main actor runs beside 270 systems with timers", .proves("task-9"))
    func mainActor() async {
        await #expect(processExitsWith: .success) {
            let ticks = (0..<270).map { _ in Counter() }
            for count in ticks {
                try ActorSystem("tenant").spawn { Puppet() }.act { context in
                    context.every(.milliseconds(100)) { .act { _ in count.up() } }
                }
            }
            try await waitUntil { await MainActor.run { ticks.allSatisfy { $0.value >= 3 } } }
        }
    }

    @Test("only a few idle workers of the process wait on a thread", .proves("task-9"))
    func idleWorkers() async {
        await #expect(processExitsWith: .success) {
            let systems = (0..<Linger.limit + 50).map { _ in ActorSystem("tenant", workers: 1) }
            let pollers = systems.map { PlannedEvents.make(for: $0, timesOut: false) }
            let journal = Journal<Int>()
            for round in 1...3 {
                try await waitUntil { systems.allSatisfy { $0.awakeCount == 0 } }
                try await waitUntil { DispatchThreads.inUse <= Linger.limit }
                for events in pollers { events.add { journal.note(round) } }
                #expect(await journal.first(round * systems.count).count == round * systems.count)
            }
            for system in systems { await system.shutdown() }
            try await waitUntil { DispatchThreads.inUse == 0 }
        }
    }

    @Test("busy workers take turns if there are more of them than threads", .proves("task-9"))
    func turns() async {
        await #expect(processExitsWith: .success) {
            // More than Dispatch's two pools hold.
            let rounds = (0..<520).map { _ in Counter() }
            let gate = DispatchSemaphore(value: 0)
            for count in rounds {
                keepBusy(try ActorSystem("tenant", workers: 1, watchdog: nil).spawn { Puppet() }) {
                    count.up()
                    gate.wait()
                }
            }
            try await waitUntil {
                await MainActor.run {
                    gate.signal()
                    return rounds.allSatisfy { $0.value >= 10 }
                }
            }
            #expect(DispatchThreads.inUse <= ThreadShares.limit)
        }
    }

    @Test("at the limit of threads, a standby runs at once and a worker in its turn", .proves("task-9"))
    func atTheLimit() async {
        await #expect(processExitsWith: .success) {
            let arrived = Journal<Int>()
            let gate = DispatchSemaphore(value: 0)
            for _ in 0..<ThreadShares.limit {
                try ActorSystem("tenant", workers: 1, watchdog: nil).spawn { Puppet() }.act { _ in
                    arrived.note(1)
                    gate.wait()
                }
            }
            try #require(await arrived.first(ThreadShares.limit).count == ThreadShares.limit)
            let system = ActorSystem("late")
            let journal = Journal<String>()
            try system.spawn { Puppet(journal) }.send(.note("worker"))
            try system.spawn(options: withStandby) { Puppet(journal) }.send(.note("standby"))
            #expect(await journal.first(1) == ["standby"])
            try await system.clock.sleep(for: .milliseconds(1))
            await MainActor.run { journal.note("host") }
            gate.signal()
            #expect(await journal.first(3) == ["standby", "host", "worker"])
        }
    }

    @Test("actors and timers run while the host blocks its tasks and global queues", .proves("task-9"))
    func blockedHost() async {
        await #expect(processExitsWith: .success) {
            let system = ActorSystem("guest")
            let plain = try system.spawn { Puppet() }
            let awaiting = try system.spawn { AsyncPuppet() }
            let never = DispatchSemaphore(value: 0)
            let done = DispatchSemaphore(value: 0)
            let block: @Sendable () -> Void = { never.wait() }
            for _ in 0..<300 {
                Task.detached { block() }
                DispatchQueue.global().async(execute: block)
                DispatchQueue.global(qos: .userInitiated).async(execute: block)
            }
            awaiting.act { context in
                try await context.sleep(for: .milliseconds(1))
                plain.act { _ in done.signal() }
            }
            let isDone = { done.wait(timeout: .now() + 45) == .success }
            exit(isDone() ? 0 : 1)
        }
    }

    @Test("the host's tasks and global queues run while handlers compute on all workers", .proves("task-9"))
    func busyWorkers() async throws {
        // Dispatch gives a global queue at most two busy threads for each processor.
        let count = 2 * ProcessInfo.processInfo.activeProcessorCount + 1
        let system = ActorSystem("guest", workers: count, watchdog: nil)
        let arrived = Journal<Int>()
        let hostItems = Counter()
        for _ in 0..<count {
            try system.spawn { Puppet() }.act { _ in
                arrived.note(1)
                while hostItems.value < 2 { sched_yield() }
            }
        }
        #expect(await arrived.first(count).count == count)
        Task.detached { hostItems.up() }
        DispatchQueue.global().async { hostItems.up() }
        try await waitUntil { hostItems.value == 2 }
        await system.shutdown()
    }

    @Test("the ordinary pool fills first, and is the one that exceeds its limit")
    func shares() {
        var shares = ThreadShares()
        let pools = (0...ThreadShares.limit).map { _ in shares.take() }
        #expect(pools == Array(repeating: .ordinary, count: 128) + Array(repeating: .overflow, count: 224) + [nil])
        #expect(shares.takeBeyondLimit() == .ordinary)
        shares.giveBack(.ordinary)
        #expect(shares.take() == nil)
        shares.giveBack(.overflow)
        shares.giveBack(.ordinary)
        #expect([shares.take(), shares.take(), shares.take()] == [.ordinary, .overflow, nil])
    }

    #if os(Linux)
        @Test("every kind of handler runs on a thread that Dispatch has started", .proves("task-9"))
        func origin() async throws {
            let journal = Journal<String>()
            let note: @Sendable (String) -> Void = { journal.note("\($0): \(isOnDispatchThread())") }
            Thread.detachNewThread { DispatchQueue(label: "own").sync { note("foreign thread") } }
            let system = ActorSystem("origin", workers: 1, watchdog: nil)
            try system.spawn { Puppet() }.act { _ in note("worker") }
            try system.spawn { AsyncPuppet() }.act { context in
                try await context.sleep(for: .milliseconds(1))
                note("awaiting")
            }
            try system.spawn(options: SpawnOptions(runsOn: .ownThread)) { Puppet() }.act { _ in note("own thread") }
            let other = try system.spawn { Puppet() }
            let urgent = try system.spawn(options: withStandby) { Puppet() }
            try system.spawn { Puppet() }.act { context in
                let gate = DispatchSemaphore(value: 0)
                urgent.act { _ in
                    note("standby")
                    gate.signal()
                }
                gate.wait()
                other.act { _ in
                    note("replacement")
                    gate.signal()
                }
                try context.blocking { gate.wait() }
            }
            let kinds = ["worker", "awaiting", "own thread", "standby", "replacement"]
            #expect(Set(await journal.first(6)) == Set(kinds.map { "\($0): true" } + ["foreign thread: false"]))
            await system.shutdown()
        }

        @Test("a worker returns its thread as it got it, even after abandoned code")
        func restored() async {
            await #expect(processExitsWith: .success) {
                let before = await onSerialQueue { ThreadTraits() }
                let system = ActorSystem("restored", workers: 1, trapIsolation: .upTo(1))
                let threads = Journal<pthread_t>()
                let gate = DispatchSemaphore(value: 0)
                let hung = try system.spawn { Puppet() }
                let other = try system.spawn { Puppet() }
                hung.act { _ in
                    #expect(ThreadTraits() != before)
                    other.act { _ in }
                    threads.note(pthread_self())
                    gate.wait()
                }
                let thread = try #require(await threads.first(1).first)
                hung.kill()
                await system.shutdown()
                gate.signal()
                var after: ThreadTraits?
                try await waitUntil {
                    // Dispatch uses its idle threads in turn.
                    after = await onSerialQueue { pthread_self() == thread ? ThreadTraits() : nil }
                    return after != nil
                }
                #expect(after == before)
            }
        }
    #endif
}

private var withStandby: SpawnOptions {
    var options = SpawnOptions()
    options.standby = .actor
    return options
}

/// Keeps a worker busy for good.
private func keepBusy(_ actor: ActorRef<Puppet.Message>, _ work: @escaping @Sendable () -> Void) {
    actor.act { _ in
        work()
        keepBusy(actor, work)
    }
}

#if os(Linux)
    /// Whether the outermost frame of the stack, apart from those of the C library and a sanitizer, is Dispatch's.
    private func isOnDispatchThread() -> Bool {
        let outermost = Thread.callStackSymbols.last { frame in
            frame.contains("/") && !["/libc.so", "/libpthread", "tsan"].contains { frame.contains($0) }
        }
        return outermost?.contains("/libdispatch.so") == true
    }

    private func onSerialQueue<Value: Sendable>(_ body: @escaping @Sendable () -> Value) async -> Value {
        await withCheckedContinuation { done in DispatchQueue(label: "host").async { done.resume(returning: body()) } }
    }

    /// What a worker could leave behind on the calling thread.
    private struct ThreadTraits: Equatable {
        let isWorker = ThreadState.current.pointee.worker != nil
        let isCutOff = ThreadState.current.isCutOff
        let freeNodes = (0..<SizeClass.count).map { ThreadState.current.pointee.memory.freeLists[$0].count }
        let name = try? String(contentsOfFile: "/proc/thread-self/comm", encoding: .utf8)
        let alternateStackBytes: Int
        let blockedSignals: [Int32]

        init() {
            var stack = stack_t()
            var mask = sigset_t()
            sigaltstack(nil, &stack)
            pthread_sigmask(SIG_BLOCK, nil, &mask)
            alternateStackBytes = stack.ss_size
            blockedSignals = (1...31).filter { sigismember(&mask, $0) == 1 }
        }
    }
#endif
