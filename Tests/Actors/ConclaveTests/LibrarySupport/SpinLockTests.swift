import ConclaveTestSupport
import Foundation
import Testing

@testable import Conclave

#if canImport(Glibc)
    import Glibc
#endif

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct SpinLockTests {
    private final class Shared: @unchecked Sendable {
        // SAFETY: `count` is only accessed under `lock`.
        let lock = SpinLock()
        var count = 0
    }

    /// The CPU time of the calling thread in nanoseconds.
    private static var processorTime: Int {
        var time = timespec()
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return time.tv_sec * 1_000_000_000 + time.tv_nsec
    }

    @Test(
        "a thread that waits long for a lock uses little CPU time",
        .enabled(if: TestSettings.measures, "CONCLAVE_MEASURE=1 runs it")
    )
    func longSection() async {
        let shared = Shared()
        let isHeld = DispatchSemaphore(value: 0)
        Thread {
            shared.lock.lock()
            isHeld.signal()
            // This is the subject of the test: a holder that keeps the lock far longer than a waiter spins.
            usleep(200_000)
            shared.lock.unlock()
        }.start()
        await onOwnThread {
            isHeld.wait()
            let before = Self.processorTime
            shared.lock.lock()
            shared.lock.unlock()
            // The thread slept. Spinning would have taken 200 ms.
            #expect(Self.processorTime - before < 100_000_000)
        }
    }

    #if os(Linux)
        @Test("a thread that waits long for a lock sleeps")
        func sleeps() async throws {
            let shared = Shared()
            let mayUnlock = DispatchSemaphore(value: 0)
            let steps = Journal<String>()
            let waiter = Journal<String>()
            Thread {
                shared.lock.lock()
                steps.note("held")
                mayUnlock.wait()
                shared.lock.unlock()
            }.start()
            #expect(await steps.first(1) == ["held"])
            Thread {
                waiter.note((try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/thread-self")) ?? "")
                shared.lock.lock()
                shared.lock.unlock()
                steps.note("taken")
            }.start()
            do {
                defer { mayUnlock.signal() }
                // The state of a thread that spins or yields is R.
                let file = "/proc/\(try #require(await waiter.first(1).first))/stat"
                try await waitUntil { try String(contentsOfFile: file, encoding: .utf8).contains(") S ") }
            }
            #expect(await steps.first(2) == ["held", "taken"])
        }

        /// Gives the calling thread a real-time priority. Returns false if the machine does not permit it.
        private static func becomeRealTime() -> Bool {
            var parameters = sched_param()
            parameters.sched_priority = 1
            return sched_setscheduler(0, SCHED_FIFO, &parameters) == 0
        }

        private static let canBecomeRealTime: Bool = {
            let answer = Guarded(false)
            let isDone = DispatchSemaphore(value: 0)
            Thread {
                answer.withLock { $0 = becomeRealTime() }
                isDone.signal()
            }.start()
            isDone.wait()
            return answer.withLock { $0 }
        }()

        @Test(
            "a lock held by an ordinary thread is passed on to waiting real-time threads",
            .enabled(if: canBecomeRealTime, "this machine does not permit real-time priorities")
        )
        func realTime() async {
            let shared = Shared()
            let isOver = Guarded(false)
            let hasEnded = DispatchSemaphore(value: 0)
            Thread {
                while !isOver.withLock({ $0 }) {
                    shared.lock.lock()
                    for _ in 0..<1000 { shared.count += 1 }
                    shared.lock.unlock()
                }
                hasEnded.signal()
            }.start()
            let taken = await ContinuousClock().measure {
                await withTaskGroup(of: Void.self) { group in
                    for _ in 0..<ActorSystem.processorCount {
                        group.addTask {
                            await onOwnThread {
                                #expect(Self.becomeRealTime())
                                for _ in 0..<30 {
                                    // On waking, this real-time thread may preempt the holder of the lock.
                                    usleep(1000)
                                    #expect(shared.lock.withLock { shared.count } % 1000 == 0)
                                }
                            }
                        }
                    }
                }
            }
            isOver.withLock { $0 = true }
            await onOwnThread { hasEnded.wait() }
            // Threads that only yield keep the processors until the kernel removes them, after 0.95 s each time.
            if TestSettings.measures { #expect(taken < .seconds(8)) }
        }
    #endif
}
