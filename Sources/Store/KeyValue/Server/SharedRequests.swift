import Conclave
import ConclaveRaft

/// Joins the commands of one turn's connections: their writes become one log entry, and their reads one query.
///
/// A connection has only one group of commands in progress, so joining cannot reorder its commands. The cluster accepts
/// or refuses a request as a whole. So a group that could make others fail or wait is not taken, and its connection
/// submits it alone:
///
/// - Transactions and commands of sessions each need an entry of their own.
/// - Deletions are not joined with writes that add data, because a leader without space still accepts deletions.
/// - Writes that return or copy values are not joined, because an entry has one budget for replies and work.
/// - More than `groupBytes` or `groupReads` of one connection could leave no space for the small requests of others.
/// - Reads of all keys, such as `SCAN`, or of more than 64 keys would make the other connections wait.
/// - Absolute deadlines are not joined while `KeyValueService.propose` must convert them.
/// - While the server is short of memory or disk space, each request is checked against the space that is left.
///
/// A joined query stops after 1 MB of answers, and before a key whose expiry is overdue. Each connection that got no
/// answer then sends its reads in a query of its own.
struct SharedRequests {
    /// One connection's part of a request.
    struct Share: Sendable {
        let slot: ClientSlot
        /// The number of commands.
        let count: Int
    }

    /// The largest group that is taken. With the limits of a turn, these also limit the size of a request.
    private static let groupBytes = 16 << 10
    private static let groupReads = 64

    private struct Writes {
        var batch: WriteBatch?
        var shares: [Share] = []

        mutating func add(_ group: consuming WriteBatch, of slot: ClientSlot) {
            shares.append(Share(slot: slot, count: group.count))
            if batch == nil { batch = group } else { batch?.append(contentsOf: group) }
        }
    }

    /// If true, nothing is taken: each group must be checked against the remaining space by itself.
    let isShortOfSpace: Bool
    private let server: RaftServer<KeyValueMachine>
    private let shard: ActorRef<ClientShard.Message>
    /// These are separate entries, because a leader without space still accepts deletions.
    private var adding = Writes()
    private var freeing = Writes()
    private var reads: [KeyValueRead] = []
    private var readShares: [Share] = []

    init(_ server: RaftServer<KeyValueMachine>, shard: ActorRef<ClientShard.Message>) {
        self.server = server
        self.shard = shard
        isShortOfSpace = server.isShortOfSpace
    }

    /// Returns false if the caller must propose the writes.
    ///
    /// - Precondition: no write is costly, because an entry has only one budget. `freesSpace` is the same for all.
    mutating func take(_ group: WriteBatch, freesSpace: Bool, of slot: ClientSlot) -> Bool {
        guard !isShortOfSpace, group.bytes.count <= Self.groupBytes else { return false }
        if freesSpace { freeing.add(group, of: slot) } else { adding.add(group, of: slot) }
        return true
    }

    /// Returns false if the caller must submit the reads. The shared query may answer only some of them, or none: see
    /// `KeyValueMachine.answer`. The caller submits the rest alone.
    mutating func take(_ group: [KeyValueRead], of slot: ClientSlot) -> Bool {
        guard !isShortOfSpace, group.count <= Self.groupReads, group.allSatisfy(Self.isQuick) else { return false }
        readShares.append(Share(slot: slot, count: group.count))
        if reads.isEmpty { reads = group } else { reads.append(contentsOf: group) }
        return true
    }

    private static func isQuick(_ read: KeyValueRead) -> Bool {
        switch read {
        case .count, .keys, .scan, .randomKey: false
        case .getAll(let keys), .countPresent(let keys), .watch(let keys): keys.count <= groupReads
        case .get, .length, .type, .range, .deadline, .digest, .failIfPresent: true
        }
    }

    /// Call this once, after the turn's last connection.
    func submit() {
        propose(freeing)
        propose(adding)
        guard !reads.isEmpty else { return }
        server.read(QueryCompletion(reads) { [shard, readShares] in shard.send(.finished(readShares, $0)) })
    }

    private func propose(_ writes: Writes) {
        guard let batch = writes.batch else { return }
        let shard = shard
        let shares = writes.shares
        server.propose(batch.bytes, CommandCompletion<KeyValueMachine> { shard.send(.finished(shares, $0)) })
    }
}
