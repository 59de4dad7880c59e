// Atoms: one value, changed by compare and swap.

import Synchronization

extension Approach {
    static let atoms = Approach(
        name: "atoms",
        heading: "Transactions and atoms",
        about: """
            An atom computes its new value from the old one, and tries again if another thread changed it first. Use \
            atoms for counters and other single values. They are lock-free: a suspended thread never blocks the \
            others. Two atoms do not change together: during a transfer, another thread can see the money in neither \
            account.
            """,
        sum: { job in
            let total = Atom(0)
            try onThreads(job.parts(processorCount)) { part in
                let sum = job.sum(of: part)
                total.swap { $0 + sum }
            }
            return total.value
        },
        transfer: { job in
            let accounts = (0..<Transfers.accounts).map { _ in Atom(Transfers.openingBalance) }
            try onThreads(job.parts(processorCount)) { part in
                for number in part {
                    let (from, to, amount) = job.transfer(number)
                    accounts[from].swap { $0 - amount }
                    accounts[to].swap { $0 + amount }
                }
            }
            return accounts.map(\.value)
        },
        converse: nil,
        file: #filePath
    )
}

private final class Atom: Sendable {
    private let number: Atomic<Int>

    init(_ number: Int) { self.number = Atomic(number) }

    /// Acquiring: a thread that reads the value also sees what the writing thread did before.
    var value: Int { number.load(ordering: .acquiring) }

    /// Replaces the value with `change(value)`. Calls `change` again if another thread has replaced the value in the
    /// meantime.
    func swap(_ change: (Int) -> Int) {
        var old = value
        while true {
            let (exchanged, current) = number.compareExchange(
                expected: old,
                desired: change(old),
                ordering: .acquiringAndReleasing
            )
            if exchanged { return }
            old = current
        }
    }
}
