internal import Synchronization

/// Lets a few idle workers of the process wait on their thread for a moment, because more work often follows.
package enum Linger {
    /// The most workers that wait at a time, in all systems together.
    package static let limit = ActorSystem.allowedProcessors + 8
    /// How long an idle thread waits for more work.
    static var milliseconds: Int { 200 }
    /// Relaxed: no other data depends on the count.
    private static let count = Atomic<Int>(0)

    /// Calls `wait` with the milliseconds for which it may keep the thread: 0 if too many others wait.
    static func allow<Result>(_ wait: (Int) -> Result) -> Result {
        let before = count.add(1, ordering: .relaxed).oldValue
        defer { count.subtract(1, ordering: .relaxed) }
        return wait(before < limit ? milliseconds : 0)
    }
}
