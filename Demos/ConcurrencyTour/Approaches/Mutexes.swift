// A mutex: one thread at a time.

import Foundation

extension Approach {
    static let mutexes = Approach(
        name: "mutexes",
        heading: "Locks and waiting",
        about: """
            A mutex lets one thread at a time into a section; the others sleep. Use mutexes for short sections that \
            change a few values. Threads that take two locks must take them in the same order, or they can deadlock.
            """,
        sum: nil,
        transfer: { job in
            let accounts = (0..<Transfers.accounts).map { _ in Account() }
            try onThreads(job.parts(processorCount)) { part in
                for number in part {
                    let (from, to, amount) = job.transfer(number)
                    // All threads lock the lower number first. Otherwise two of them could wait for each other.
                    accounts[min(from, to)].mutex.lock()
                    accounts[max(from, to)].mutex.lock()
                    accounts[from].balance -= amount
                    accounts[to].balance += amount
                    accounts[from].mutex.unlock()
                    accounts[to].mutex.unlock()
                }
            }
            return accounts.map(\.balance)
        },
        converse: nil,
        file: #filePath
    )
}

// SAFETY: `balance` is only accessed under `mutex`, and after all threads have ended.
private final class Account: @unchecked Sendable {
    let mutex = NSLock()
    var balance = Transfers.openingBalance
}
