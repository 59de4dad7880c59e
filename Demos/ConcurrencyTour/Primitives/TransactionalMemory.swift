// Software transactional memory: several variables change together, or not at all. `Retry` and `either` are those of
// "Composable Memory Transactions" (Harris, Marlow, Peyton Jones and Herlihy, 2005).

import Foundation

/// Runs transactions on `TVar`s. The result is the same as if they had run one after another.
// SAFETY: `time` and `running` are only accessed under the lock of `commits`.
final class TransactionalMemory: @unchecked Sendable {
    private let commits = NSCondition()
    /// The number of commits that have changed something.
    private var time = 0
    /// The time at which each running transaction began.
    private var running: [Int] = []
    private let validates: Bool

    /// - Parameter validates: whether a commit fails if another one has changed what the transaction read. Tests turn
    ///   this off to show that updates are lost without it.
    init(validates: Bool = true) { self.validates = validates }

    /// Runs `body` and commits its changes, retrying after each conflict. If it throws, nothing changes.
    ///
    /// The compiler refuses some side effects: `body` cannot wait for asynchronous work or change a captured variable.
    func atomically<Value>(_ body: @Sendable (inout Transaction) throws -> Value) rethrows -> Value {
        precondition(!Transaction.isRunning, "a transaction runs inside another one; use the outer one for both")
        while true {
            var transaction = Transaction(time: begin())
            do {
                let value = try Transaction.$isRunning.withValue(true) { try body(&transaction) }
                guard commit(transaction) else { continue }
                for action in transaction.actions { action() }
                return value
            } catch is Retry {
                waitForChange(of: transaction)
            } catch {
                commits.withLock { end(transaction) }
                throw error
            }
        }
    }

    private func begin() -> Int {
        commits.withLock {
            running.append(time)
            return time
        }
    }

    /// Call under the lock.
    private func end(_ transaction: borrowing Transaction) {
        running.remove(at: running.firstIndex(of: transaction.time)!)
    }

    /// Call under the lock.
    private func isOutdated(_ transaction: borrowing Transaction) -> Bool {
        let time = transaction.time
        return transaction.reads.contains { $0.lastChange > time }
    }

    /// Returns `false` after a conflict.
    private func commit(_ transaction: borrowing Transaction) -> Bool {
        commits.lock()
        defer { commits.unlock() }
        end(transaction)
        // A read-only transaction sees a consistent snapshot, so it cannot conflict.
        if transaction.writes.isEmpty { return true }
        if validates && isOutdated(transaction) { return false }
        time += 1
        let oldest = running.min() ?? time
        for write in transaction.writes.values { write.store(time, oldest) }
        commits.broadcast()
        return true
    }

    private func waitForChange(of transaction: borrowing Transaction) {
        precondition(!transaction.reads.isEmpty, "a transaction that has read nothing would wait forever")
        commits.lock()
        defer { commits.unlock() }
        end(transaction)
        while !isOutdated(transaction) { commits.wait() }
    }
}
