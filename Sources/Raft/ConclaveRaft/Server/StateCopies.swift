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
///
/// If the machine does not count the bytes that it replaces, the growth of the process stands for them.
final class StateCopies: Sendable {
    typealias Resume = @Sendable () -> Void

    /// Reading the resident memory takes longer than most commands.
    private static let sampleInterval = Duration.microseconds(500)

    private struct State {
        var budget: CopyBudget
        var resume: Resume?
        /// The lowest reading since the heaps were last trimmed.
        var leastResidentBytes = 0
    }

    private let limit: MemoryLimit
    private let residentBytes: @Sendable () -> Int?
    private let state: Mutex<State>

    /// - Parameter residentBytes: returns nil if the process has no such figure for this server, as in a simulation.
    init(_ limit: MemoryLimit, residentBytes: @escaping @Sendable () -> Int?) {
        self.limit = limit
        self.residentBytes = residentBytes
        state = Mutex(State(budget: CopyBudget(limit)))
    }

    convenience init(_ limit: MemoryLimit, isSimulated: Bool) {
        let sample = Mutex<(time: ContinuousClock.Instant, bytes: Int?)?>(nil)
        self.init(limit) {
            guard !isSimulated else { return nil }
            return sample.withLock { sample in
                let now = ContinuousClock.now
                if let sample, now - sample.time < StateCopies.sampleInterval { return sample.bytes }
                sample = (now, MemorySize.residentBytes)
                return sample?.bytes
            }
        }
    }

    /// While this is false, no command has to wait. Only `track` makes it true.
    var canExceedLimit: Bool { state.withLock { $0.budget.canBeExceeded } }

    func track<Machine: StateMachine>(_ copy: Machine, of machine: inout Machine) -> StateCopy<Machine> {
        var counting = machine as? any CopyCounting
        guard let reading = reading(of: counting) else { return StateCopy(copy) }
        let stateBytes = machine.memoryBytes
        let id = state.withLock { state in
            if case .resident(let bytes) = reading { state.leastResidentBytes = min(state.leastResidentBytes, bytes) }
            return state.budget.add(stateBytes: stateBytes, reading)
        }
        counting?.copyTaken()
        if let changed = counting as? Machine { machine = changed }
        return StateCopy(copy) {
            self.trimHeaps(after: reading)
            self.remove(id)
        }
    }

    /// Whether an entry must wait. If so, `resume` is called once, on any thread, when a copy has been freed.
    func delays(_ payload: [UInt8], on machine: some StateMachine, resume: @escaping Resume) -> Bool {
        guard let (header, start) = try? ProposalHeader.decode(payload), header.purpose.hasCommand else { return false }
        let counting = machine as? any CopyCounting
        guard let reading = reading(of: counting) else { return false }
        let bytes = counting?.allocatedBytes(by: payload[start...]) ?? payload.count
        let stateBytes = machine.memoryBytes
        return wait(resume) { !$0.allows(allocating: bytes, stateBytes: stateBytes, reading) }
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

    private func reading(of machine: (any CopyCounting)?) -> CopyBudget.Reading? {
        if let bytes = machine?.replacedBytes { return .replaced(bytes: bytes) }
        return residentBytes().map { .resident(bytes: $0) }
    }

    /// Returns free pages to the system if the process has grown. Each heap of glibc would otherwise keep the pages of
    /// its old values, while the next new values grow another heap. Trimming locks the heaps, so it must be rare.
    private func trimHeaps(after reading: CopyBudget.Reading) {
        guard canExceedLimit, let bytes = residentBytes() else { return }
        // Free pages would hide the next copy from a measurement, but not from a count.
        if case .replaced = reading, bytes <= limit.totalBytes / 4 * 3 { return }
        let leastBytes = state.withLock { $0.leastResidentBytes }
        guard bytes > leastBytes + limit.totalBytes / 16 else { return }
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
