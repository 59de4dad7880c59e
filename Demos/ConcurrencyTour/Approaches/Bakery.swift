// Lamport's bakery: a lock that needs only loads and stores.

extension Approach {
    static let bakery = Approach(
        name: "bakery",
        heading: "Locks and waiting",
        about: """
            Lamport's bakery algorithm is a lock without special instructions. Each thread draws a ticket, and the \
            lowest enters. It is worth reading, but not worth using. Waiting threads keep their cores busy, the number \
            of threads is fixed, and the algorithm fails without its two memory fences.
            """,
        sum: nil,
        transfer: { job in
            let bank = Bank()
            let lock = BakeryLock(threads: processorCount)
            try onThreads(Array(job.parts(processorCount).enumerated())) { thread, part in
                for number in part {
                    let (from, to, amount) = job.transfer(number)
                    lock.withLock(thread: thread) {
                        bank.balances[from] -= amount
                        bank.balances[to] += amount
                    }
                }
            }
            return bank.balances
        },
        converse: nil,
        file: #filePath
    )
}

// SAFETY: `balances` is only accessed under the bakery lock, and after all threads have ended.
private final class Bank: @unchecked Sendable {
    var balances = Array(repeating: Transfers.openingBalance, count: Transfers.accounts)
}
