import ConclaveRaftLog
import ConclaveSystem
import Dispatch
import Synchronization

/// Runs a state machine's `writeSnapshot`, on a thread that a stopping server does not wait for.
///
/// A machine may compute for a long time between two writes. The server waits only for a write that is in progress, and
/// then closes the file. The machine's next write throws.
final class SnapshotThread: Sendable {
    /// The server has stopped.
    struct Abandoned: Error {}

    static let stackBytes = 8 << 20

    private let runsInline: Bool
    /// Relaxed: the semaphore orders it with the end of the wait, and `SharedFile` has its own lock.
    private let isAbandoned = Atomic(false)
    private let wake = DispatchSemaphore(value: 0)

    /// - Parameter runsInline: whether to use the caller's thread, as a simulation must.
    init(runsInline: Bool = false) { self.runsInline = runsInline }

    /// Ends the current call of `write` and all later ones. Any thread may call this.
    func abandon() {
        isAbandoned.store(true, ordering: .relaxed)
        wake.signal()
    }

    /// Passes all bytes of the job's file to `output`. Throws like `write`.
    @discardableResult
    func encode(_ job: SnapshotJob, of cluster: ClusterID, to output: @escaping SnapshotEncoder.Output) throws
        -> SnapshotInfo
    {
        let encoder = try SnapshotEncoder(at: job.metadata.last, of: cluster, output: output)
        try write(job) { try encoder.write($0) }
        return try encoder.finish(configuration: job.metadata.configuration.encoded(), sessions: job.sessions)
    }

    /// Blocks until the job has written its state.
    /// - Throws: `Abandoned`; the first error of a write, even if the machine ignores it; errors of the machine.
    func write(_ job: SnapshotJob, to output: @escaping SnapshotEncoder.Output) throws {
        guard !isAbandoned.load(ordering: .relaxed) else { throw Abandoned() }
        let shared = SharedFile(output)
        let work: @Sendable () -> Void = { shared.end(Result { try job.writeState(shared.write) }) }
        if runsInline {
            work()
        } else {
            try SystemThread.start(stackBytes: Self.stackBytes) { [self] in
                work()
                wake.signal()
            }
            wake.wait()
        }
        try shared.close()
        if isAbandoned.load(ordering: .relaxed) { throw Abandoned() }
    }
}

private final class SharedFile: Sendable {
    private struct State: @unchecked Sendable {
        // SAFETY: until `close`, the file is used only under the lock. After it, only its owner has it.
        var file: SnapshotEncoder.Output?
        /// The first failed write, or else the end of the job.
        var result: Result<Void, any Error>?
    }

    private let state: Mutex<State>

    init(_ file: @escaping SnapshotEncoder.Output) { state = Mutex(State(file: file)) }

    func write(_ bytes: UnsafeRawBufferPointer) throws {
        try state.withLock { state in
            try state.result?.get()
            guard let file = state.file else { throw SnapshotThread.Abandoned() }
            do { try file(bytes) } catch {
                state.result = .failure(error)
                throw error
            }
        }
    }

    func end(_ result: Result<Void, any Error>) { state.withLock { $0.result = $0.result ?? result } }

    /// Returns the file to its owner. Throws unless the job has succeeded.
    func close() throws {
        let result = state.withLock { state in
            state.file = nil
            return state.result
        }
        try (result ?? .failure(SnapshotThread.Abandoned())).get()
    }
}
