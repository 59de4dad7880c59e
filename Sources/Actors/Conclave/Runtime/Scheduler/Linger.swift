internal import Dispatch
internal import Synchronization

/// Lets a few idle workers and periodic checks of the process wait on their thread, because more work soon follows.
package enum Linger {
    /// The most threads that wait at a time, in all systems together.
    package static let limit = ActorSystem.allowedProcessors + 8
    private static var milliseconds: Int { 200 }
    /// Relaxed: no other data depends on the count.
    private static let count = Atomic<Int>(0)

    /// Calls `wait` with the milliseconds for which it may keep the thread: 0 if too many others wait.
    static func allow<Result>(_ wait: (Int) -> Result) -> Result {
        let before = count.add(1, ordering: .relaxed).oldValue
        defer { count.subtract(1, ordering: .relaxed) }
        return wait(before < limit ? milliseconds : 0)
    }

    /// Like `asyncAfter`, for a short delay on a serial queue that has no other work.
    ///
    /// Sleeps on the queue's thread if it may. Each timer of Dispatch also wakes Dispatch's own thread twice.
    static func run(on queue: DispatchQueue, afterNanoseconds delay: Int, _ work: @escaping @Sendable () -> Void) {
        let deadline = DispatchTime.now() + .nanoseconds(delay)
        queue.async {
            let hasSlept = allow { milliseconds in
                guard milliseconds > 0 else { return false }
                let left = Int(deadline.uptimeNanoseconds) - Int(DispatchTime.now().uptimeNanoseconds)
                if left > 0 { Pause.sleep(nanoseconds: left) }
                return true
            }
            if hasSlept { work() } else { queue.asyncAfter(deadline: deadline, execute: work) }
        }
    }
}
