// What other threads read from the states of all threads.

internal import ConclavePlatform
internal import Synchronization

extension ThreadState {
    /// The number of nodes in all free lists. See `NodePool.inUse` for when it may be read.
    static var freeNodes: Int {
        all.withLock { states in
            states.reduce(0) { sum, address in
                let lists = ThreadPointer(bitPattern: address).unsafelyUnwrapped.pointee.freeLists
                return (0..<SizeClass.count).reduce(sum) { $0 + lists[$1].count }
            }
        }
    }

    /// The `running` value of each thread that is in actor code or a batch, keyed by the address of its state.
    static var runningActors: [UInt: UInt] {
        all.withLock { states in
            var found: [UInt: UInt] = [:]
            for address in states {
                let state = ThreadPointer(bitPattern: address).unsafelyUnwrapped
                let running = state.pointee.running.load(ordering: .relaxed)
                // A thread that runs no actor may still start one, which counts as code.
                if running > job || state.pointee.runsCode.load(ordering: .relaxed) { found[address] = running }
            }
            return found
        }
    }

    /// A scheduler's actors that run on threads of tasks. Only one thread at a time may call this.
    static func loans(of schedulerID: UInt) -> [Loan] {
        // Without the heavy fence, the thread might release an actor while we read it.
        guard DispatchScheduler.canObserveThreads else { return [] }
        return all.withLock { states in
            var found: [Loan] = []
            for address in states {
                let state = ThreadPointer(bitPattern: address).unsafelyUnwrapped
                let start = state.pointee.loanStart.load(ordering: .relaxed)
                guard start != 0 else { continue }
                // See `leave`: the thread does not release its actor until `isObserved` is cleared.
                state.pointee.isObserved.store(true, ordering: .sequentiallyConsistent)
                conclave_heavy_fence()
                let running = IncarnationPointer(bitPattern: state.pointee.running.load(ordering: .acquiring))
                if let header = running?.pointee.header,
                    header.pointee.workersID.load(ordering: .relaxed) == schedulerID
                {
                    found.append(Loan(actor: header.pointee.cell, thread: address, start: start))
                }
                // Releasing: the thread continues only after the actor has been retained.
                state.pointee.isObserved.store(false, ordering: .releasing)
            }
            return found
        }
    }

    /// Holds a thread if it still runs the same actor. The thread then waits in its next `leaveCode` until `isHeld` is
    /// cleared. Only one thread at a time may call this, and it must clear `isHeld` soon.
    static func hold(_ address: UInt, running: UInt) -> Bool {
        all.withLock { states in
            guard states.contains(address), let state = ThreadPointer(bitPattern: address),
                state.pointee.running.load(ordering: .relaxed) == running
            else { return false }
            // Sequentially consistent: see `leaveCode`.
            state.pointee.isHeld.store(true, ordering: .sequentiallyConsistent)
            return true
        }
    }
}
