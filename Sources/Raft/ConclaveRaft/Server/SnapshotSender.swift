import Conclave
import ConclaveRaftLog
import RaftCore

/// Reads chunks of snapshots and sends them to peers.
///
/// The `SnapshotService` cannot do this: under steady writes, it spends much of its time on writing the next snapshot.
struct SnapshotSender: Behavior {
    enum Message: RoutineMessage, Sendable {
        case send(SnapshotChunkRequest, consensus: ActorRef<ConsensusMessage>)
        case adopted(SnapshotInfo)
        case sendingEnded(LogPosition)
    }

    private let files: SnapshotFiles
    private let outbox: Outbox
    private var current: SnapshotInfo?
    /// Snapshots that are open for sending: the current one and older ones, whose deleted files still take disk space.
    /// There is at most one per peer.
    private var readers: [LogPosition: SnapshotReader] = [:]

    init(_ files: SnapshotFiles, current: SnapshotInfo?, outbox: Outbox) {
        self.files = files
        self.current = current
        self.outbox = outbox
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch consume message {
        case .send(let request, let consensus): try context.blocking { send(request, consensus) }
        case .adopted(let info):
            current = info
            // The new file may replace a damaged one at the same position.
            try close(info.position, context)
        case .sendingEnded(let position): try close(position, context)
        }
    }

    /// Closing a deleted file frees its space, which can take long.
    private mutating func close(_ position: LogPosition, _ context: borrowing Context<Message>) throws {
        if readers[position] != nil { try context.blocking { readers[position] = nil } }
    }

    private mutating func send(_ request: SnapshotChunkRequest, _ consensus: ActorRef<ConsensusMessage>) {
        do {
            guard let reader = try reader(of: request.snapshot.last), let offset = Int(exactly: request.offset) else {
                return consensus.send(.snapshotUnreadable(request, damage: nil))
            }
            let stream = SnapshotStream(reader.info)
            let chunk = try stream.chunk(at: offset, upTo: request.sizeBytes) { try reader.bytes(at: $0, count: $1) }
            if let message = request.message(bytes: chunk.bytes, isLast: chunk.isLast) { outbox.send(message) }
        } catch {
            readers[request.snapshot.last] = nil
            let isCurrent = current?.position == request.snapshot.last
            consensus.send(.snapshotUnreadable(request, damage: isCurrent ? "\(error)" : nil))
        }
    }

    /// Returns nil if the file was replaced.
    private mutating func reader(of position: LogPosition) throws -> SnapshotReader? {
        if let open = readers[position] { return open }
        guard let current, current.position == position else { return nil }
        let reader = try files.read(current)
        readers[position] = reader
        return reader
    }
}
