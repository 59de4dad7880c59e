// Transactional memory: each promise of its documentation.

import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveConcurrencyTour

@Suite("Transactions", .admitted(.alone))
struct TransactionTests {
    let memory = TransactionalMemory()

    /// Two threads increment a variable. Returns how many increments were lost.
    private func lostIncrements(_ memory: TransactionalMemory, count: Int) throws -> Int {
        let number = TVar(0)
        try onThreads([0, 1]) { _ in
            for _ in 0..<count { memory.atomically { $0[number] += 1 } }
        }
        return 2 * count - memory.atomically { $0[number] }
    }

    @Test("concurrent transactions lose no update")
    func noLostUpdate() throws {
        #expect(try lostIncrements(memory, count: 50_000) == 0)
    }

    @Test("without validation, updates are lost", .enabled(if: processorCount > 1, "this machine has one processor"))
    func noValidation() throws {
        let memory = TransactionalMemory(validates: false)
        let end = ContinuousClock.now + .seconds(60)
        var lost = 0
        while lost == 0 && ContinuousClock.now < end { lost = try lostIncrements(memory, count: 10_000) }
        #expect(lost > 0)
    }

    @Test("a conflict is found, and only with validation", arguments: [true, false])
    func conflict(validates: Bool) throws {
        let memory = TransactionalMemory(validates: validates)
        let number = TVar(0)
        let runs = Counter()
        try memory.atomically { transaction in
            let old = transaction[number]
            // The first run loses against another thread that changes the number in the meantime.
            if runs.next() == 1 { try onThreads([10]) { added in memory.atomically { $0[number] += added } } }
            transaction[number] = old + 1
        }
        #expect(memory.atomically { $0[number] } == (validates ? 11 : 1))
        #expect(runs.next() == (validates ? 3 : 2))
    }

    @Test("a reader neither blocks a writer nor sees half of its changes")
    func readersDoNotBlock() throws {
        let first = TVar(1)
        let second = TVar(1)
        let runs = Counter()
        let seen = try memory.atomically { transaction in
            _ = runs.next()
            let one = transaction[first]
            // The writer commits while this transaction runs: otherwise its thread would not end.
            try onThreads([2]) { value in
                memory.atomically {
                    $0[first] = value
                    $0[second] = value
                }
            }
            return [one, transaction[second]]
        }
        #expect(seen == [1, 1])
        #expect(runs.next() == 2)
        #expect(memory.atomically { [$0[first], $0[second]] } == [2, 2])
    }

    @Test("a transaction that retries waits for a change of what it read")
    func retry() throws {
        let stock = TVar(0)
        let sold = TVar(0)
        try onThreads([true, false]) { isBuyer in
            for _ in 0..<1_000 {
                try memory.atomically { transaction in
                    if isBuyer {
                        guard transaction[stock] > 0 else { throw Retry() }
                        transaction[stock] -= 1
                        transaction[sold] += 1
                    } else {
                        transaction[stock] += 1
                    }
                }
            }
        }
        #expect(memory.atomically { [$0[stock], $0[sold]] } == [0, 1_000])
    }

    @Test("the second alternative runs if the first one retries, without its changes")
    func either() throws {
        let cash = TVar(5)
        let credit = TVar(100)
        let attempts = TVar(0)
        let paid = try memory.atomically { transaction in
            try transaction.either { transaction in
                transaction[attempts] += 1
                guard transaction[cash] >= 10 else { throw Retry() }
                transaction[cash] -= 10
                return "cash"
            } or: { transaction in
                transaction[credit] -= 10
                return "credit"
            }
        }
        #expect(paid == "credit")
        #expect(memory.atomically { [$0[cash], $0[credit], $0[attempts]] } == [5, 90, 0])
    }

    @Test("side effects are refused, and the transaction changes nothing")
    func sideEffects() throws {
        let number = TVar(0)
        let effects = Counter()
        #expect(throws: SideEffectInTransaction.self) {
            try memory.atomically { transaction in
                transaction[number] = 1
                _ = try withSideEffects { effects.next() }
            }
        }
        #expect(memory.atomically { $0[number] } == 0)
        #expect(try withSideEffects { effects.next() } == 1)
    }

    @Test("an action after the commit runs once, although the transaction ran twice")
    func afterCommit() throws {
        let number = TVar(0)
        let runs = Counter()
        let actions = Counter()
        try memory.atomically { transaction in
            transaction[number] += 1
            transaction.afterCommit { _ = actions.next() }
            if runs.next() == 1 { try onThreads([0]) { _ in memory.atomically { $0[number] += 1 } } }
        }
        #expect(runs.next() == 3)
        #expect(actions.next() == 2)
    }
}

/// Counts calls.
private final class Counter: Sendable {
    private let count = Atomic(0)

    /// 1 at the first call.
    func next() -> Int { count.add(1, ordering: .relaxed).newValue }
}
