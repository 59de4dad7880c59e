internal import ConclaveRaftLog
internal import Synchronization

/// The faults of one simulated disk. A failure happens once. A full disk stays full, even after a crash.
final class DiskFaults: Sendable {
    private struct State {
        /// How many operations of each kind succeed before one fails.
        var failing: [DiskError.Operation: Int] = [:]
        var isFull = false
    }

    private let state = Mutex(State())

    /// Fails an operation of this kind after `others` successes, unless the server crashes first.
    func failNext(_ operation: DiskError.Operation, after others: Int = 0) {
        state.withLock { $0.failing[operation] = others }
    }

    func forgetFailures() { state.withLock { $0.failing = [:] } }

    /// Whether files can no longer be created or grow.
    var isFull: Bool {
        get { state.withLock { $0.isFull } }
        set { state.withLock { $0.isFull = newValue } }
    }

    var rule: MemoryDisk.FaultRule {
        { [self] operation, name, _ in
            state.withLock { state in
                if !state.failing.isEmpty, let others = state.failing[operation] {
                    state.failing[operation] = others > 0 ? others - 1 : nil
                    if others == 0 { return .system(code: 5, message: "Input/output error") }
                }
                guard state.isFull else { return nil }
                // The log writes to reserved space, but snapshots grow.
                let needsSpace =
                    operation == .reserve || operation == .create
                    || operation == .write && name.hasPrefix("snapshot-")
                return needsSpace ? .noSpace : nil
            }
        }
    }
}
