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
final class StateCopies: Sendable {
    typealias Resume = @Sendable () -> Void

    private struct State {
        var budget: CopyBudget
        var resume: Resume?
        /// The resident memory after the heaps were last trimmed.
        var leastResidentBytes = 0
    }

    private let limit: MemoryLimit
    private let isSimulated: Bool
    private let state: Mutex<State>

    /// Nil without a limit, or if the machine does not count what it replaces.
    init?(of machine: some StateMachine, limit: MemoryLimit?, isSimulated: Bool) {
        guard let limit, let counting = machine as? any CopyCounting else { return nil }
        self.limit = limit
        self.isSimulated = isSimulated
        state = Mutex(State(budget: CopyBudget(limit, includesProgram: counting.limitIncludesProgram)))
    }

    /// While this is false, no command has to wait. Only `track` makes it true.
    var canExceedLimit: Bool { state.withLock { $0.budget.canBeExceeded } }

    func track<Machine: StateMachine>(_ copy: Machine, of machine: inout Machine) -> StateCopy<Machine> {
        let stateBytes = machine.memoryBytes
        let replacedBytes = machine.counting.replacedBytes
        let id = state.withLock { $0.budget.add(stateBytes: stateBytes, replacedBytes: replacedBytes) }
        machine.counting.copyTaken()
        return StateCopy(copy) {
            self.trimHeaps()
            self.remove(id)
        }
    }

    /// Tells the machine if no copy is left. Returns whether it did.
    func endCounting(of machine: inout some StateMachine) -> Bool {
        guard state.withLock({ $0.budget.isEmpty }) else { return false }
        machine.counting.copiesFreed()
        return true
    }

    /// Whether an entry must wait. If so, `resume` is called once, on any thread, when a copy has been freed.
    func delays(_ payload: [UInt8], on machine: some StateMachine, resume: @escaping Resume) -> Bool {
        guard let (header, start) = try? ProposalHeader.decode(payload), header.purpose.hasCommand else { return false }
        let counting = machine.counting
        let bytes = counting.allocatedBytes(by: payload[start...])
        let replacedBytes = counting.replacedBytes
        let stateBytes = machine.memoryBytes
        return wait(resume) { !$0.allows(allocating: bytes, stateBytes: stateBytes, replacedBytes: replacedBytes) }
    }

    /// Like `delays`, for a leader's snapshot, whose state shares nothing with the copies.
    func delaysRestore(resume: @escaping Resume) -> Bool { wait(resume) { $0.canBeExceeded } }

    /// Returns false if nothing waits, or if the call of `resume` can no longer be prevented.
    func cancelWait() -> Bool { state.withLock { $0.resume.take() != nil } }

    private func wait(_ resume: @escaping Resume, if isNeeded: (CopyBudget) -> Bool) -> Bool {
        state.withLock { state in
            guard isNeeded(state.budget) else { return false }
            state.resume = resume
            return true
        }
    }

    /// Returns free pages to the system if the process has grown. Each heap of glibc would otherwise keep the pages of
    /// its old values, while the next new values grow another heap. Trimming locks the heaps, so it must be rare.
    private func trimHeaps() {
        guard !isSimulated, canExceedLimit, let bytes = MemorySize.residentBytes else { return }
        guard bytes > limit.totalBytes / 4 * 3 else { return }
        let leastBytes = state.withLock { $0.leastResidentBytes }
        guard bytes > leastBytes + limit.totalBytes / 16 else { return }
        Allocator.releaseFreePages()
        let remainingBytes = MemorySize.residentBytes ?? 0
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

extension StateMachine {
    fileprivate var counting: any CopyCounting {
        get {
            guard let counting = self as? any CopyCounting else { preconditionFailure("\(Self.self) counts no bytes") }
            return counting
        }
        set {
            guard let machine = newValue as? Self else { preconditionFailure("the machine is no \(Self.self)") }
            self = machine
        }
    }
}
