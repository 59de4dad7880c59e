// The bakery lock under stress, with its memory fences and without them.

import ConclaveTestSupport
import Foundation
import Synchronization
import Testing

@testable import ConclaveConcurrencyTour

@Suite("Bakery lock", .admitted(.alone))
struct BakeryLockTests {
    /// Two threads increment a number under the lock. Returns how many increments were lost.
    private func lostIncrements(_ lock: BakeryLock, count: Int) throws -> Int {
        // An atomic number, but no atomic increment: two threads at once lose one of theirs.
        let number = SharedNumber()
        try onThreads([0, 1]) { thread in
            for _ in 0..<count {
                lock.withLock(thread: thread) {
                    let old = number.value.load(ordering: .relaxed)
                    // Gives the other thread an opportunity to enter.
                    sched_yield()
                    number.value.store(old + 1, ordering: .relaxed)
                }
            }
        }
        return 2 * count - number.value.load(ordering: .relaxed)
    }

    @Test("one thread at a time is in the section")
    func exclusion() throws {
        #expect(try lostIncrements(BakeryLock(threads: 2), count: 20_000) == 0)
    }

    @Test("without its fences, a second thread enters", arguments: [true, false])
    func fences(hasFences: Bool) throws {
        let memory = LateMemory(cells: 4, hasFences: hasFences)
        let lock = BakeryLock(threads: 2, memory: memory)
        let entered = SharedNumber()
        let (second, areTogether) = try lock.withLock(thread: 0) {
            let second = try NativeThread {
                lock.withLock(thread: 1) { entered.value.store(1, ordering: .relaxed) }
            }
            // Until the second thread is in the section too, or has tried long enough.
            while entered.value.load(ordering: .relaxed) == 0 && memory.loadCount < 1_000 { sched_yield() }
            return (second, entered.value.load(ordering: .relaxed) == 1)
        }
        second.join()
        #expect(areTogether == !hasFences)
    }
}

private final class SharedNumber: Sendable {
    let value = Atomic(0)
}

/// Memory like that of a processor with store buffers ("x86-TSO", Sewell and others, 2010): a thread sees its own
/// stores at once, and the others see them later, in the same order. Real processors do that too, but rarely for long
/// enough to fail a test.
// SAFETY: all variables are only accessed under `lock`.
private final class LateMemory: SharedMemory, @unchecked Sendable {
    private struct Store {
        var thread: ObjectIdentifier
        var cell: Int
        var value: Int
        /// The value of `loads` from which on other threads see the store.
        var due: Int
    }

    private let lock = NSLock()
    private var cells: [Int]
    private var buffer: [Store] = []
    private var loads = 0
    private let hasFences: Bool

    init(cells: Int, hasFences: Bool) {
        self.cells = Array(repeating: 0, count: cells)
        self.hasFences = hasFences
    }

    var loadCount: Int { lock.withLock { loads } }

    func load(_ cell: Int) -> Int {
        let thread = ObjectIdentifier(Thread.current)
        return lock.withLock {
            loads += 1
            show { $0.due <= loads }
            return buffer.last { $0.thread == thread && $0.cell == cell }?.value ?? cells[cell]
        }
    }

    func store(_ value: Int, in cell: Int) {
        let thread = ObjectIdentifier(Thread.current)
        lock.withLock { buffer.append(Store(thread: thread, cell: cell, value: value, due: loads + 20)) }
    }

    func fence() {
        guard hasFences else { return }
        let thread = ObjectIdentifier(Thread.current)
        lock.withLock { show { $0.thread == thread } }
    }

    /// Call under the lock.
    private func show(_ isVisible: (Store) -> Bool) {
        for store in buffer where isVisible(store) { cells[store.cell] = store.value }
        buffer.removeAll(where: isVisible)
    }
}
