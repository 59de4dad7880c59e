import ConclavePlatform
import Dispatch
import Foundation
import TestSupport
import Testing

@testable import Conclave

@Suite(.timeLimit(.minutes(1))) struct CourierTests {
    @Test("a courier is started whenever a task waits and none searches")
    func line() {
        var line = CourierLine<Int>()
        var starts = [line.claimCourier()]
        for item in 1...2 {
            line.add(item)
            starts.append(line.claimCourier())
        }
        // The first courier may never return from its item.
        var taken = [line.endSearch()]
        starts.append(line.claimCourier())
        taken += [line.endSearch(), line.takeOrSearch()]
        line.add(3)
        starts.append(line.claimCourier())
        taken += [line.endSearch(), line.takeOrSearch(), line.endSearch()]
        line.add(4)
        starts.append(line.claimCourier())
        #expect(starts == [false, true, false, true, false, true])
        #expect(taken == [1, 2, nil, 3, nil, nil])
    }

    /// Suspends `count` tasks, and then gives them to couriers in one go. Each continues with `body`.
    private static func resumeTogether(
        _ count: Int,
        prepare: () -> Void = {},
        _ body: @escaping @Sendable (Int) async -> Void
    ) async {
        let (couriers, suspended) = (Couriers(.medium), Journal<Couriers.Continuation>())
        _ = conclave_can_resume_here()
        await withTaskGroup(of: Void.self) { group in
            for number in 0..<count {
                group.addTask(priority: .medium) {
                    await withUnsafeContinuation { suspended.note($0) }
                    await body(number)
                }
                _ = await suspended.first(number + 1)
            }
            prepare()
            for task in suspended.entries { couriers.add(task) }
        }
    }

    @Test(
        "a task does not wait behind another one that keeps its courier",
        .enabled(if: ActorSystem.processorCount > 1, "this machine has one processor")
    )
    func blockedCourier() async {
        let (second, results) = (DispatchSemaphore(value: 0), Journal<Bool>())
        let wait: @Sendable () -> Bool = { second.wait(timeout: .now() + 45) == .success }
        await Self.resumeTogether(2) { if $0 == 0 { results.note(wait()) } else { second.signal() } }
        #expect(results.entries == [true])
    }

    #if os(Linux)
        /// Never inlined: a task may resume on another thread.
        @inline(never) private static var thread: UInt { UInt(pthread_self()) }

        @Test("a task is resumed on the calling thread, before the call returns")
        func resumeHere() async throws {
            try #require(conclave_can_resume_here() != 0)
            // A task that is not quite suspended yet continues on its own thread.
            try await waitUntil {
                let (suspended, threads) = (Journal<Couriers.Continuation>(), Journal<UInt>())
                Task.detached {
                    await withUnsafeContinuation { suspended.note($0) }
                    threads.note(Self.thread)
                }
                var task = try #require(await suspended.first(1).first)
                // SAFETY: the pointer is to `task`, and is used only during the call.
                conclave_resume_here(&task) { $0.load(as: Couriers.Continuation.self).resume() }
                return threads.entries == [Self.thread]
            }
        }

        private static func compute(microseconds: UInt64) {
            let end = MonotonicClock.now + microseconds * 1000
            while MonotonicClock.now < end {}
        }

        // In a process of its own, because it occupies the global executor.
        @Test("on a busy executor, answered tasks do not share the turns of one courier")
        func busyExecutor() async {
            await #expect(processExitsWith: .success) {
                let (rivals, turns, starts) = (8 * ActorSystem.allowedProcessors, Counter(), Journal<Int>())
                await CourierTests.resumeTogether(100) {
                    for _ in 0..<rivals {
                        Task.detached(priority: .medium) {
                            while starts.entries.count < 100 {
                                turns.up()
                                CourierTests.compute(microseconds: 2000)
                                await Task.yield()
                            }
                        }
                    }
                } _: { _ in
                    starts.note(turns.value)
                    CourierTests.compute(microseconds: 600)
                }
                // With one task for each turn of a courier, it would be 50.
                let rounds = starts.entries[50] / rivals
                precondition(rounds < 15, "half of the tasks waited for \(rounds) rounds of the executor")
            }
        }

        @Test("couriers lose no task if the program replaces the hook of the global executor")
        func hook() async {
            await #expect(processExitsWith: .success) {
                precondition(conclave_can_resume_here() != 0)
                await CourierTests.resumeTogether(50) { _ in }
                dlsym(nil, "swift_task_enqueueGlobal_hook").storeBytes(of: 0, as: Int.self)
                precondition(conclave_can_resume_here() == 0)
                await CourierTests.resumeTogether(50) { _ in }
            }
        }
    #endif

    @TaskLocal private static var asker = -1

    @Test("tasks that ask together keep their answers and task-local values")
    func manyAskers() async throws {
        let system = ActorSystem("couriers")
        let actor = try system.spawn { Puppet() }
        try await withThrowingTaskGroup(of: Void.self) { group in
            for number in 0..<64 {
                group.addTask(priority: number % 2 == 0 ? .high : .medium) {
                    try await Self.$asker.withValue(number) {
                        for question in 0..<200 {
                            let answer = try await actor.ask(timeout: .seconds(45)) { reply in
                                .act { _ in reply(number + question) }
                            }
                            try #require(answer == number + question && Self.asker == number && !Task.isCancelled)
                        }
                        withUnsafeCurrentTask { $0?.cancel() }
                    }
                }
            }
            try await group.waitForAll()
        }
        #expect(system.liveTimerCount == 0)
        await system.shutdown()
    }
}
