import Conclave
import ConclaveRaftLog
import RaftCore

enum SnapshotMessage: RoutineMessage, Sendable {
    case take(SnapshotJob, writer: ActorRef<LogWriterMessage>)
    /// The delay of a `take` is over.
    case write(SnapshotJob, writer: ActorRef<LogWriterMessage>)
    case store(ReceivedChunk, consensus: ActorRef<ConsensusMessage>)
    case discard(SealedSnapshot)
    /// Run a long task with a copy of the state.
    case run(@Sendable () -> Void)
    case adopted(SnapshotInfo)
    case backUp(SnapshotJob, BackupTarget)
    /// Commands wait for the memory that copies of the state keep.
    case releaseCopies
    /// Open the current snapshot for a download. The answer is nil if it lacks this entry or cannot be opened.
    case openExport(including: LogIndex, EntryCompletion<SnapshotExport?>)
    case readExport(Int, offset: Int, EntryCompletion<[UInt8]?>)
    case checkExport(Int)
    case closeExport(Int)
}

struct SnapshotJob: Sendable {
    var metadata: SnapshotMetadata
    var sessions: [UInt8]
    /// Writes the state machine's part.
    var writeState: @Sendable (_ write: (UnsafeRawBufferPointer) throws -> Void) throws -> Void
    /// Called when the state is no longer needed, unless the server stops.
    var release: @Sendable () -> Void

    /// Calls `release` after `body`, which reads the state.
    fileprivate func releasing<Value>(_ body: () throws -> Value) throws -> Value {
        let result = Result(catching: body)
        if case .failure(let error) = result, error is SnapshotThread.Abandoned { throw error }
        release()
        return try result.get()
    }
}

/// Writes and receives snapshot files. Runs on its own thread so that file I/O does not block the log or consensus. I/O
/// failures are safe: the log is kept, and the snapshot is retried later.
struct SnapshotService: Behavior {
    typealias Message = SnapshotMessage

    private let files: SnapshotFiles
    private let thread: SnapshotThread
    private let delay: (@Sendable () -> Duration)?
    private let warn: @Sendable (String) -> Void
    /// Whether a failure to store a leader's snapshot was logged since the last one was stored.
    private var hasWarned = false
    private var current: SnapshotInfo?
    private var receiver: SnapshotReceiver?
    private var exports = SnapshotExports()
    /// The last backup to a file. It may have ended.
    private var saving: EncodingPass?

    /// For `delay`, see `ServerHooks.snapshotDelay`.
    init(
        _ files: SnapshotFiles,
        current: SnapshotInfo?,
        thread: SnapshotThread = SnapshotThread(),
        delay: (@Sendable () -> Duration)? = nil,
        warn: @escaping @Sendable (String) -> Void = { _ in }
    ) {
        self.thread = thread
        self.delay = delay
        self.warn = warn
        self.files = files
        self.current = current
    }

    mutating func receive(_ message: consuming SnapshotMessage, _ context: borrowing Context<SnapshotMessage>) {
        switch consume message {
        case .take(let job, let writer):
            if let delay { context.after(delay(), send: .write(job, writer: writer)) } else { write(job, writer) }
        case .write(let job, let writer): write(job, writer)
        case .store(let chunk, let consensus):
            releaseCopies()
            store(chunk, consensus)
        case .releaseCopies: releaseCopies()
        case .discard(let sealed): files.discard(sealed)
        case .run(let body): body()
        case .adopted(let info): current = info
        case .openExport(let index, let completion):
            guard let current, current.position.index >= index, let reader = try? files.read(current) else {
                return completion.succeed(nil)
            }
            announce(exports.open(reader), to: completion, context)
        case .backUp(let job, .file(let completion)):
            releaseCopies()
            saving = try? EncodingPass(job, of: files.cluster)
            completion.succeed(saving)
        case .backUp(let job, .download(let completion)): offer(job, to: completion, context)
        case .readExport(let id, let offset, let completion): completion.succeed(exports.read(id, at: offset))
        case .closeExport(let id): exports.close(id)
        case .checkExport(let id):
            if exports.survivesIdleCheck(id) { context.after(SnapshotExports.idleInterval, send: .checkExport(id)) }
        }
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<SnapshotMessage>) { saving?.cancel() }

    private mutating func write(_ job: SnapshotJob, _ writer: ActorRef<LogWriterMessage>) {
        releaseCopies()
        do {
            writer.send(.adopt(try Self.write(job, to: files.write(at:), on: thread), job.metadata))
        } catch is SnapshotThread.Abandoned {
            // The server is stopping, and keeps its log.
        } catch {
            writer.send(.snapshotFailed(SnapshotFailure(error)))
        }
    }

    static func write(
        _ job: SnapshotJob,
        to create: (LogPosition) throws -> SnapshotWriter,
        on thread: SnapshotThread
    ) throws -> SealedSnapshot {
        let file = try job.releasing {
            let file = try create(job.metadata.last)
            try thread.write(job) { try file.write($0) }
            return file
        }
        return try file.finish(configuration: job.metadata.configuration.encoded(), sessions: job.sessions)
    }

    // MARK: Backups

    /// A backup's copy of the state keeps replaced values in memory, and all old ones after a leader's snapshot. To
    /// free it, a download moves to disk, and a backup to a file copies a snapshot.
    private mutating func releaseCopies() {
        saving.take()?.cancel()
        exports.replaceStream { [files, thread] job in
            try files.readAndDiscard(Self.write(job, to: files.writeForDownload(at:), on: thread))
        }
    }

    /// A client needs the size first, so the state is encoded once without being stored. After an error, the caller
    /// takes a snapshot instead, which reports it.
    private mutating func offer(
        _ job: SnapshotJob,
        to completion: EntryCompletion<SnapshotExport?>,
        _ context: borrowing Context<SnapshotMessage>
    ) {
        saving.take()?.cancel()
        guard !exports.hasStream, let info = try? thread.encode(job, of: files.cluster, to: { _ in }) else {
            return completion.succeed(nil)
        }
        let stream = StreamedSnapshot(job, of: files.cluster, info: info)
        announce(exports.open(stream), to: completion, context)
    }

    private func announce(
        _ export: SnapshotExport,
        to completion: EntryCompletion<SnapshotExport?>,
        _ context: borrowing Context<SnapshotMessage>
    ) {
        context.after(SnapshotExports.idleInterval, send: .checkExport(export.id))
        completion.succeed(export)
    }

    // MARK: Receiving

    private mutating func store(_ received: ReceivedChunk, _ consensus: ActorRef<ConsensusMessage>) {
        do {
            let sealed = try store(received.chunk)
            if sealed != nil { hasWarned = false }
            consensus.send(.chunkStored(received, sealed))
        } catch {
            receiver = nil
            if error is LogError, !exchange(&hasWarned, with: true) {
                warn("the leader's snapshot cannot be stored, so this server stays behind until it can: \(error)")
            }
            consensus.send(.chunkRefused(received, lacksSpace: error.isFullDisk))
        }
    }

    /// Returns the complete snapshot after the last chunk.
    private mutating func store(_ chunk: SnapshotChunk) throws -> SealedSnapshot? {
        guard let offset = Int(exactly: chunk.offset) else { throw WireError.numberOutOfRange(chunk.offset) }
        if offset == 0 {
            receiver = nil
            receiver = try files.receive(try SnapshotStream.info(in: chunk.bytes, at: chunk.snapshot.last))
        }
        guard let receiver, receiver.info.position == chunk.snapshot.last else { throw WireError.truncated }
        let header = max(0, SnapshotStream.headerSizeBytes - offset)
        let place = max(0, offset - SnapshotStream.headerSizeBytes)
        try chunk.bytes.withUnsafeBytes { bytes in
            if bytes.count > header {
                try receiver.write(UnsafeRawBufferPointer(rebasing: bytes[header...]), at: place)
            }
        }
        guard chunk.isLast else { return nil }
        guard receiver.receivedBytes == receiver.info.sizeBytes else { throw WireError.truncated }
        self.receiver = nil
        return try receiver.finish()
    }
}

/// The encoding of a snapshot on the wire: size (8) and checksum (4) of the file, little endian, then the file.
struct SnapshotStream {
    static let headerSizeBytes = 12

    private let info: SnapshotInfo

    init(_ info: SnapshotInfo) { self.info = info }

    var sizeBytes: Int { Self.headerSizeBytes + info.sizeBytes }

    /// Returns a chunk of the stream. `read` takes a file offset and a maximum byte count.
    ///
    /// An `offset` at or past the end gives an empty last chunk. This happens if the receiver's bytes came from an
    /// older file at the same log position. The receiver then rejects the whole snapshot and starts again.
    func chunk(
        at offset: Int,
        upTo count: Int,
        _ read: (Int, Int) throws -> [UInt8]
    ) rethrows -> (bytes: [UInt8], isLast: Bool) {
        var bytes: [UInt8] = []
        if offset < Self.headerSizeBytes { bytes += header[offset...].prefix(count) }
        let start = max(0, offset - Self.headerSizeBytes)
        let wanted = min(count - bytes.count, info.sizeBytes - start)
        if wanted > 0 { bytes += try read(start, wanted) }
        return (bytes, offset + bytes.count >= sizeBytes)
    }

    private var header: [UInt8] {
        var writer = WireWriter(reserving: Self.headerSizeBytes)
        writer.put(UInt64(info.sizeBytes))
        writer.put(info.checksum)
        return writer.bytes
    }

    /// Decodes the header in the first chunk.
    /// - Throws: `WireError` if the chunk is invalid.
    static func info(in chunk: [UInt8], at position: LogPosition) throws -> SnapshotInfo {
        try chunk.withUnsafeBytes { raw in
            var reader = WireReader(raw)
            let size: UInt64 = try reader.take()
            guard let sizeBytes = Int(exactly: size) else { throw WireError.numberOutOfRange(size) }
            return SnapshotInfo(position: position, sizeBytes: sizeBytes, checksum: try reader.take())
        }
    }
}
