// Semaphores: at most a fixed number of threads at a time.

import Foundation

extension Approach {
    static let semaphores = Approach(
        name: "semaphores",
        heading: "Locks and waiting",
        about: """
            A semaphore counts free resources. A thread that finds none sleeps until another thread returns one. Use \
            semaphores for limits, such as ten connections to a database. With one resource a semaphore works as a \
            lock, but any thread can release it, which hides mistakes.
            """,
        sum: { job in
            // The resources are the cores: there are more threads, but only one runs per core.
            let cores = Semaphore(processorCount)
            return try onThreads(job.parts(8 * processorCount)) { part in
                cores.take()
                defer { cores.giveBack() }
                return job.sum(of: part)
            }.reduce(0, +)
        },
        transfer: { job in
            let accounts = (0..<Transfers.accounts).map { _ in Account() }
            try onThreads(job.parts(processorCount)) { part in
                for number in part {
                    let (from, to, amount) = job.transfer(number)
                    // In the same order on all threads, as with mutexes.
                    accounts[min(from, to)].access.take()
                    accounts[max(from, to)].access.take()
                    accounts[from].balance -= amount
                    accounts[to].balance += amount
                    accounts[from].access.giveBack()
                    accounts[to].access.giveBack()
                }
            }
            return accounts.map(\.balance)
        },
        converse: nil,
        file: #filePath
    )
}

// SAFETY: `balance` is only accessed by the thread that has taken `access`, and after all threads have ended.
private final class Account: @unchecked Sendable {
    let access = Semaphore(1)
    var balance = Transfers.openingBalance
}

/// Counts identical resources.
// SAFETY: `free` is only accessed under the condition's lock.
private final class Semaphore: @unchecked Sendable {
    private let condition = NSCondition()
    private var free: Int

    init(_ count: Int) { free = count }

    /// Sleeps while no resource is free, then takes one.
    func take() {
        condition.lock()
        while free == 0 { condition.wait() }
        free -= 1
        condition.unlock()
    }

    func giveBack() {
        condition.lock()
        free += 1
        condition.unlock()
        condition.signal()
    }
}
