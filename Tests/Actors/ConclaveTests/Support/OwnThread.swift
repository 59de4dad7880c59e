import Conclave
import Foundation

/// Runs `body` on a new thread and waits for it. A long loop must not hold a thread that Swift's tasks share.
func onOwnThread(_ body: @escaping @Sendable () -> Void) async {
    // The thread may release its block only after the caller continues. So `body` is removed from it first.
    let held = Guarded<(@Sendable () -> Void)?>(body)
    await withCheckedContinuation { continuation in
        Thread {
            held.withLock { $0 }?()
            held.withLock { $0 = nil }
            continuation.resume()
        }.start()
    }
}
