// Software transactional memory: changes of several variables that happen together.

extension Approach {
    static let transactions = Approach(
        name: "transactions",
        heading: "Transactions and atoms",
        about: """
            A transaction reads and changes variables as if it ran alone, and runs again after a conflict. Use \
            transactions for values that must change together. Readers never block writers. A transaction must not \
            print or send, because it may run twice, and it costs several times as much as a lock.
            """,
        sum: nil,
        transfer: { job in
            let memory = TransactionalMemory()
            let accounts = (0..<Transfers.accounts).map { _ in TVar(Transfers.openingBalance) }
            try onThreads(job.parts(processorCount)) { part in
                for number in part {
                    let (from, to, amount) = job.transfer(number)
                    memory.atomically { transaction in
                        transaction[accounts[from]] -= amount
                        transaction[accounts[to]] += amount
                    }
                    guard number % 10_000 == 0 else { continue }
                    // Reads all accounts as they were at one moment, while the other threads transfer money.
                    let total = memory.atomically { transaction in accounts.reduce(0) { $0 + transaction[$1] } }
                    guard total == Transfers.accounts * Transfers.openingBalance else {
                        throw WrongResult(description: "a transaction saw money that was in neither account")
                    }
                }
            }
            return memory.atomically { transaction in accounts.map { transaction[$0] } }
        },
        converse: nil,
        file: #filePath
    )
}
