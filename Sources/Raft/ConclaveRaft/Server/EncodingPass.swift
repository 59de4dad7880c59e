import ConclaveRaftLog
import ConclaveSystem
import Dispatch
import Synchronization

/// A thread that encodes a job once, and waits after each chunk until that has been taken.
///
/// Only that thread holds the job. So `cancel` frees the copy of the state, even if the reader hangs in a write. The
/// copy must be a value, whose job needs no release.
final class EncodingPass: Sendable {
    /// Set before each signal of `isReady`, except that of `cancel`.
    private let output = Mutex<Result<[UInt8]?, any Error>>(.success(nil))
    private let isReady = DispatchSemaphore(value: 0)
    private let isTaken = DispatchSemaphore(value: 0)
    /// Relaxed: the semaphores order it.
    private let isCancelled = Atomic(false)

    init(_ job: SnapshotJob, of cluster: ClusterID) throws {
        try SystemThread.start(stackBytes: SnapshotThread.stackBytes) { [self] in
            do {
                try encode(job, of: cluster)
                publish(.success(nil))
            } catch {
                publish(.failure(error))
            }
        }
    }

    /// Blocks until the next chunk is encoded. Returns nil at the end. After nil or an error, do not call it again.
    /// - Throws: `CancellationError` after `cancel`; errors of the state machine.
    func next() throws -> [UInt8]? {
        isReady.wait()
        defer { isTaken.signal() }
        if isCancelled.load(ordering: .relaxed) { throw CancellationError() }
        return try output.withLock { $0 }.get()
    }

    /// Ends a call of `next` at once, and the thread at its next chunk. Any thread may call this.
    func cancel() {
        isCancelled.store(true, ordering: .relaxed)
        isReady.signal()
        isTaken.signal()
    }

    private func encode(_ job: SnapshotJob, of cluster: ClusterID) throws {
        let limit = SnapshotExports.chunkSizeBytes
        var pending: [UInt8] = []
        try SnapshotThread(runsInline: true).encode(job, of: cluster) { bytes in
            pending += bytes
            while pending.count >= limit {
                try self.hand(Array(pending[..<limit]))
                pending.removeFirst(limit)
            }
        }
        if !pending.isEmpty { try hand(pending) }
    }

    private func hand(_ chunk: [UInt8]) throws {
        publish(.success(chunk))
        isTaken.wait()
        if isCancelled.load(ordering: .relaxed) { throw CancellationError() }
    }

    private func publish(_ result: Result<[UInt8]?, any Error>) {
        output.withLock { $0 = result }
        isReady.signal()
    }
}
