import ConclaveSystem
import Synchronization

/// A state for another thread. It counts in `StateCopies` for as long as this object exists.
final class StateCopy<Machine: StateMachine>: @unchecked Sendable {
    // SAFETY: `machine` changes only in `deinit`.
    private var machine: Machine?
    private let onFreed: @Sendable () -> Void

    init(_ machine: Machine, onFreed: @escaping @Sendable () -> Void = {}) {
        self.machine = machine
        self.onFreed = onFreed
    }

    deinit {
        machine = nil
        onFreed()
    }

    func read<Value>(_ body: (Machine) throws -> Value) rethrows -> Value {
        try withExtendedLifetime(self) {
            guard let machine else { preconditionFailure("a copy of the state was read after its end") }
            return try body(machine)
        }
    }
}

/// The copies of a server's state for snapshots, backups and hashes. Tells the applier when it must wait for one.
final class StateCopies<Machine: StateMachine>: Sendable {
    typealias Resume = @Sendable () -> Void

    private struct State {
        var budget: CopyBudget
        var resume: Resume?
        /// The resident memory after the heaps were last trimmed.
        var leastResidentBytes = 0
    }

    /// The length of a bounded wait.
    let reserveWait: Duration
    private let limit: MemoryLimit
    private let counter: CopyCounter<Machine>
    private let residentBytes: @Sendable () -> Int?
    private let state: Mutex<State>

    /// Nil without a limit, or if the machine does not count what it replaces.
    ///
    /// - Parameter residentBytes: measures the process. It must return nil in a simulation.
    init?(
        of machine: Machine,
        limit: MemoryLimit?,
        reserveWait: Duration,
        residentBytes: @escaping @Sendable () -> Int?
    ) {
        guard let limit, let counting = machine as? any CopyCounting else { return nil }
        self.reserveWait = reserveWait
        self.limit = limit
        self.residentBytes = residentBytes
        counter = counting.counter(for: Machine.self)
        state = Mutex(State(budget: CopyBudget(limit, includesProgram: counting.limitIncludesProgram)))
    }

    /// While this is false, no command has to wait. Only `track` makes it true.
    var canExceedLimit: Bool { state.withLock { $0.budget.canBeExceeded } }

    func track(_ copy: Machine, of machine: inout Machine) -> StateCopy<Machine> {
        let stateBytes = machine.memoryBytes
        let replacedBytes = counter.replacedBytes(machine)
        let id = state.withLock { $0.budget.add(stateBytes: stateBytes, replacedBytes: replacedBytes) }
        counter.copyTaken(&machine)
        return StateCopy(copy) {
            self.trimHeaps()
            self.remove(id)
        }
    }

    /// Tells the machine if no copy is left. Returns whether it did.
    func endCounting(of machine: inout Machine) -> Bool {
        guard state.withLock({ $0.budget.isEmpty }) else { return false }
        counter.copiesFreed(&machine)
        return true
    }

    /// Nil if an entry need not wait. Otherwise `resume` is called once, on any thread, when a copy has been freed.
    func wait(before payload: [UInt8], on machine: Machine, resume: @escaping Resume) -> CopyBudget.Wait? {
        guard let (header, start) = try? ProposalHeader.decode(payload), header.purpose.hasCommand else { return nil }
        let bytes = counter.allocatedBytes(machine, payload[start...])
        let replacedBytes = counter.replacedBytes(machine)
        let stateBytes = machine.memoryBytes
        return wait(allocating: bytes, resume) {
            $0.allows(allocating: bytes, stateBytes: stateBytes, replacedBytes: replacedBytes)
        }
    }

    /// The same for a leader's snapshot, whose state shares nothing with the copies.
    func waitBeforeRestore(resume: @escaping Resume) -> CopyBudget.Wait? {
        wait(allocating: limit.stateBytes, resume) { !$0.canBeExceeded }
    }

    func reserveWaitEnded() { state.withLock { $0.budget.reserveWaitEnded() } }

    /// Returns false if nothing waits, or if the call of `resume` can no longer be prevented.
    func cancelWait() -> Bool { state.withLock { $0.resume.take() != nil } }

    private func wait(allocating bytes: Int, _ resume: @escaping Resume, fitsShare: (CopyBudget) -> Bool) -> CopyBudget
        .Wait?
    {
        state.withLock { state in
            if fitsShare(state.budget) { return nil }
            let wait = state.budget.waitBeyondShare(allocating: bytes, residentBytes: residentBytes())
            if wait != nil { state.resume = resume }
            return wait
        }
    }

    /// Returns free pages to the system if the process has grown. Each heap of glibc would otherwise keep the pages of
    /// its old values, while the next new values grow another heap. Trimming locks the heaps, so it must be rare.
    private func trimHeaps() {
        guard canExceedLimit, let bytes = residentBytes(), bytes > limit.totalBytes / 4 * 3 else { return }
        // The next copy may fill the share without a measurement, so pages beyond the share must not stay.
        let isDue = state.withLock {
            $0.budget.hasExceededShare || bytes > $0.leastResidentBytes + limit.totalBytes / 16
        }
        guard isDue else { return }
        Allocator.releaseFreePages()
        let remainingBytes = residentBytes() ?? 0
        state.withLock { $0.leastResidentBytes = remainingBytes }
    }

    private func remove(_ id: Int) {
        let resume = state.withLock { state in
            state.budget.remove(id)
            return state.resume.take()
        }
        resume?()
    }
}

/// The members of `CopyCounting`, for code that knows only a `StateMachine`. It saves a cast for each command.
private struct CopyCounter<Machine>: Sendable {
    let copyTaken: @Sendable (inout Machine) -> Void
    let copiesFreed: @Sendable (inout Machine) -> Void
    let replacedBytes: @Sendable (Machine) -> Int
    let allocatedBytes: @Sendable (Machine, ArraySlice<UInt8>) -> Int
}

extension CopyCounting {
    fileprivate func counter<Machine>(for type: Machine.Type) -> CopyCounter<Machine> {
        let own = CopyCounter<Self>(
            copyTaken: { $0.copyTaken() },
            copiesFreed: { $0.copiesFreed() },
            replacedBytes: { $0.replacedBytes },
            allocatedBytes: { $0.allocatedBytes(by: $1) }
        )
        guard let counter = own as? CopyCounter<Machine> else { preconditionFailure("\(Self.self) is no \(type)") }
        return counter
    }
}
