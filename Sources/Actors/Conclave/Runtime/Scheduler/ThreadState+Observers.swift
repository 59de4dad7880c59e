// What other threads read from the states of all threads.

internal import ConclaveSystem
internal import Synchronization

extension ThreadState {
    /// Calls `body` under a lock that keeps the threads from ending.
    static func forEach(_ body: (ThreadPointer) -> Void) {
        all.withLock { for address in $0 { body(ThreadPointer(bitPattern: address).unsafelyUnwrapped) } }
    }

    /// The `running` value of each thread that is in actor code or a batch, keyed by the address of its state.
    static var runningActors: [UInt: UInt] {
        var found: [UInt: UInt] = [:]
        forEach { state in
            let running = state.pointee.running.load(ordering: .relaxed)
            // A thread that runs no actor may still start one, which counts as code.
            guard running > job || state.pointee.runsCode.load(ordering: .relaxed) else { return }
            found[UInt(bitPattern: state)] = running
        }
        return found
    }

    /// A scheduler's actors that run on threads of tasks. Only one thread at a time may call this.
    static func loans(of schedulerID: UInt) -> [Loan] {
        var found: [Loan] = []
        forEach { state in
            let start = state.pointee.loanStart.load(ordering: .relaxed)
            guard start != 0 else { return }
            state.observe { actor in
                guard let actor, actor.header.pointee.mayRunNext(on: schedulerID) else { return }
                found.append(Loan(actor: actor, thread: UInt(bitPattern: state), start: start))
            }
        }
        return found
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

extension UnsafeMutablePointer where Pointee == ThreadState {
    /// Calls `body` unless the thread has finished what it ran. The caller keeps the thread from ending.
    ///
    /// `body` receives the actor that the thread runs, or nil if it runs a task or the kernel offers no safe way to
    /// find out. The thread does not release the actor until `body` returns, and then sees what `body` wrote.
    func observe(_ body: (ActorCell?) -> Void) {
        guard DispatchScheduler.canObserveThreads else { return body(nil) }
        // See `leave`: the thread does not release its actor until `isObserved` is cleared.
        pointee.isObserved.store(true, ordering: .sequentiallyConsistent)
        Fence.heavy()
        let address = pointee.running.load(ordering: .acquiring)
        if address != 0 {
            body(address == ThreadState.job ? nil : IncarnationPointer(bitPattern: address)?.pointee.cell)
        }
        // Releasing: the thread continues only after `body` has retained the actor, and sees what `body` wrote.
        pointee.isObserved.store(false, ordering: .releasing)
    }
}
