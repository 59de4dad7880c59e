// Lamport's bakery algorithm: a lock that needs no special CPU instructions, only loads and stores.
// "A New Solution of Dijkstra's Concurrent Programming Problem", Communications of the ACM, 1974.

import Foundation
import Synchronization

/// A lock for a fixed number of threads. Each draws a ticket, and the lowest one enters. A waiting thread uses a core.
final class BakeryLock: Sendable {
    private let threads: Range<Int>
    private let memory: any SharedMemory

    /// - Parameters:
    ///   - threads: the number of threads that use the lock.
    ///   - memory: two cells for each thread, all 0. Tests replace it to show what the fences are for.
    init(threads: Int, memory: (any SharedMemory)? = nil) {
        self.threads = 0..<threads
        self.memory = memory ?? ProcessorMemory(cells: 2 * threads)
    }

    /// Runs `body` while no other thread holds the lock. Each thread has its own number, from 0.
    func withLock<Value>(thread own: Int, _ body: () throws -> Value) rethrows -> Value {
        memory.store(1, in: isDrawing(own))
        // Either other threads see us drawing, or we see their tickets.
        memory.fence()
        let number = 1 + threads.reduce(0) { max($0, memory.load(ticket($1))) }
        memory.store(number, in: ticket(own))
        memory.store(0, in: isDrawing(own))
        // Either other threads see our ticket, or we see them drawing.
        memory.fence()
        for other in threads where other != own {
            wait { memory.load(isDrawing(other)) == 0 }
            wait {
                let theirs = memory.load(ticket(other))
                // Two threads can draw the same number. Then the lower thread enters first.
                return theirs == 0 || (number, own) < (theirs, other)
            }
        }
        defer { memory.store(0, in: ticket(own)) }
        return try body()
    }

    /// The cell that is 1 while the thread draws a ticket.
    private func isDrawing(_ thread: Int) -> Int { 2 * thread }

    /// The cell with the thread's ticket. 0 if the thread does not want to enter.
    private func ticket(_ thread: Int) -> Int { 2 * thread + 1 }

    private func wait(until isOver: () -> Bool) {
        var rounds = 0
        while !isOver() {
            rounds += 1
            // The other thread may need this core.
            if rounds % 100 == 0 { sched_yield() }
        }
    }
}

/// Numbers that several threads load and store.
protocol SharedMemory: Sendable {
    func load(_ cell: Int) -> Int
    func store(_ value: Int, in cell: Int)
    /// Makes this thread's earlier stores visible to others before any later load. Without it, a load may overtake a
    /// store to another cell.
    func fence()
}

private final class ProcessorMemory: SharedMemory {
    private final class Cell: Sendable { let value = Atomic(0) }

    private let cells: [Cell]

    init(cells count: Int) { cells = (0..<count).map { _ in Cell() } }

    // Acquiring and releasing: a thread that sees a store also sees what the other thread did before it, such as the
    // changes in its last section.
    func load(_ cell: Int) -> Int { cells[cell].value.load(ordering: .acquiring) }
    func store(_ value: Int, in cell: Int) { cells[cell].value.store(value, ordering: .releasing) }
    func fence() { atomicMemoryFence(ordering: .sequentiallyConsistent) }
}
