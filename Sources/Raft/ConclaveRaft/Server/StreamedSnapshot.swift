import ConclaveRaftLog
import ConclaveSystem
import Dispatch
import Synchronization

/// The bytes of a snapshot file that is never stored. They are encoded from a copy of the state while a client reads.
///
/// The copy must be a value, whose job needs no release, and must give the same bytes each time. Otherwise the
/// client finds wrong checksums.
final class StreamedSnapshot {
    /// The state has given fewer bytes than before.
    struct EndedEarly: Error {}

    let job: SnapshotJob
    let info: SnapshotInfo
    private let cluster: ClusterID
    private var pass: EncodingPass?
    /// The last chunk of `pass`, which a client may ask for again.
    private var last: (offset: Int, bytes: [UInt8]) = (0, [])

    init(_ job: SnapshotJob, of cluster: ClusterID, info: SnapshotInfo) {
        self.job = job
        self.cluster = cluster
        self.info = info
    }

    deinit { pass?.cancel() }

    /// Returns at least one byte, and at most a chunk. An offset before the last chunk repeats the encoding.
    ///
    /// After an error, this must not be called again.
    func chunk(at offset: Int) throws -> [UInt8] {
        if offset < last.offset {
            pass.take()?.cancel()
            last = (0, [])
        }
        let pass = try pass ?? EncodingPass(job, of: cluster)
        self.pass = pass
        while offset >= last.offset + last.bytes.count {
            last.offset += last.bytes.count
            last.bytes = try pass.next()
        }
        return Array(last.bytes[(offset - last.offset)...])
    }
}

/// A thread that encodes a job once, and waits after each chunk until that has been taken.
private final class EncodingPass: Sendable {
    /// Set before each signal of `isReady`.
    private let output = Mutex<Result<[UInt8], any Error>>(.success([]))
    private let isReady = DispatchSemaphore(value: 0)
    private let isTaken = DispatchSemaphore(value: 0)
    /// Relaxed: `isTaken` orders it.
    private let isCancelled = Atomic(false)

    init(_ job: SnapshotJob, of cluster: ClusterID) throws {
        try SystemThread.start(stackBytes: SnapshotThread.stackBytes) { [self] in
            do {
                try encode(job, of: cluster)
                publish(.failure(StreamedSnapshot.EndedEarly()))
            } catch {
                publish(.failure(error))
            }
        }
    }

    /// Blocks until the next chunk is encoded. After an error or `cancel`, this must not be called again.
    func next() throws -> [UInt8] {
        isReady.wait()
        defer { isTaken.signal() }
        return try output.withLock { $0 }.get()
    }

    /// Ends the thread at its next chunk.
    func cancel() {
        isCancelled.store(true, ordering: .relaxed)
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

    private func publish(_ result: Result<[UInt8], any Error>) {
        output.withLock { $0 = result }
        isReady.signal()
    }
}
