/// The replicated key-value store. Deterministic: its contents and the replies to writes depend only on the batches
/// and their order.
///
/// It reads no clock. Its time is the highest stamp so far. A key whose deadline is before that time is overdue: no
/// command sees it, and this batch or a later one removes it.
package struct KeyValueStore: Sendable {
    /// The longest value that APPEND and SETRANGE may create, in bytes.
    package static let valueSizeBytesLimit = 16 << 20
    /// A batch removes at most this many overdue keys, plus one for each of its writes. All servers must use the same
    /// number.
    static let expiriesPerBatch = 1024

    private(set) var pairs = Keyspace()
    private(set) var history = WriteHistory()
    package private(set) var time: UnixMilliseconds = 0
    /// How far `time` and all deadlines are ahead of Unix time, in milliseconds. 0 until a `TimeRepair`.
    private(set) var timeShift: Int64 = 0
    /// The setting `notify-keyspace-events`.
    var keyEvents = KeyEventSelection()
    /// The limit in the stamp of the current batch.
    private var memoryLimitBytes: Int?
    /// What remains for the current batch.
    var work = WorkBudget()
    /// Keys that expired since the owner last reset this number. Not part of the replicated state.
    var expiredCount = 0
    /// Pairs that FLUSHALL removed, until `takeDeletedTables`.
    private var deletedTables: [Keyspace] = []
    private(set) var sharing = SharedPairs()
    var listener: (any StoreListener)?
    private var emitsKeyEvents = false

    package init() {}

    init(pairs: Keyspace, history: WriteHistory, time: UnixMilliseconds, timeShift: Int64) {
        self.timeShift = timeShift
        self.pairs = pairs
        self.history = history
        self.time = time
    }

    /// Includes overdue keys that are not removed yet.
    package var count: Int { pairs.count }

    /// The number of batches so far. See `WriteHistory.revision`.
    package var revision: UInt64 { history.revision }

    package var memoryBytes: Int { pairs.memoryBytes }
    var dataBytes: Int { pairs.dataBytes }

    /// Applies the writes of an encoded batch in order, up to the first `requireUnchanged` that fails.
    /// - Parameters:
    ///   - wantsReplies: false if no client waits. Then the result is empty.
    ///   - ahead: only for the replies to reads. See `LogClock.aheadMilliseconds`.
    /// - Throws: `WriteBatchError` if the payload is not a valid batch. Then nothing has changed.
    package mutating func apply(batch payload: Bytes, wantsReplies: Bool, ahead: Int64 = 0) throws(WriteBatchError)
        -> [RESPReply]
    {
        var reader = try WriteBatchReader(payload)
        // Checks the whole batch first, so that a damaged one changes nothing.
        var check = reader
        var count = 0
        while try check.skip() { count += 1 }
        beginBatch(reader.stamp, writeCount: count)

        var replies: [RESPReply] = []
        if wantsReplies { replies.reserveCapacity(count) }
        var budget = ReplyBudget()
        for position in 0..<count {
            if count > 1, position.isMultiple(of: Keyspace.prefetchedKeys) {
                pairs.prefetch(try reader.hashesOfNextSets())
            }
            guard let write = try reader.next() else { break }
            if case .read(let read) = write {
                guard wantsReplies else { continue }
                replies.append(budget.admit(answer(read, ahead: ahead), effortBytes: effortBytes(of: read)))
                continue
            }
            let reply = apply(write)
            if wantsReplies { replies.append(write.returnsValues ? budget.admit(reply) : reply) }
            if case .requireUnchanged = write, reply != .ok { break }
        }
        return replies
    }

    private mutating func beginBatch(_ stamp: BatchStamp?, writeCount: Int) {
        // Snapshots of version 1 have no revision. So the batches that such a snapshot may include must not count.
        if stamp != nil || history.revision > 0 { history.revision += 1 }
        time = max(time, stamp?.time ?? 0)
        memoryLimitBytes = stamp?.memoryLimitBytes
        work = WorkBudget()
        emitsKeyEvents = listener?.wantsKeyEvents ?? false
        for _ in 0..<(Self.expiriesPerBatch + writeCount) {
            guard let first = pairs.deadlines.first, first.deadline < time else { return }
            remove(at: pairs.find(first.key[...]), .expired)
        }
    }

    mutating func copyTaken() { sharing.copyTaken(of: pairs, revision: revision) }

    var hasDeletedTables: Bool { !deletedTables.isEmpty }

    /// Returns the memory of deleted pairs, so that the caller can free it on another thread.
    mutating func takeDeletedTables() -> [Keyspace] {
        var taken: [Keyspace] = []
        swap(&taken, &deletedTables)
        return taken
    }

    /// A hash of everything that later writes depend on: the contents, deadlines, revisions, time and settings.
    /// Reads the whole store.
    package var contentHash: UInt64 {
        var sum = ContentHash.numbers([UInt64(time)] + history.numbers + (timeShift > 0 ? [UInt64(timeShift)] : []))
        if !keyEvents.text.isEmpty { sum &+= ContentHash.pair(keyEvents.text, []) }
        pairs.forEachInNoOrder {
            sum &+= ContentHash.numbers([ContentHash.pair($0.key, $0.value), $0.revision, UInt64($0.deadline ?? 0)])
        }
        return sum
    }
}

// MARK: - The steps of writes

// Every write is made of these steps. They keep the revisions that WATCH relies on.
extension KeyValueStore {
    /// Finds a key for a write. Removes it first if it is overdue.
    mutating func locate(_ key: Bytes) -> Keyspace.Place {
        let place = pairs.find(key)
        guard pairs.deadlines.count > 0, pairs[place]?.isOverdue(at: time) == true else { return place }
        remove(at: place, .expired)
        return pairs.find(key)
    }

    mutating func put(_ key: Bytes, _ value: Bytes, deadline: UnixMilliseconds?, at place: Keyspace.Place) {
        value.withUnsafeBytes { value in
            if place.isOccupied { return change(at: place) { $0.replaceValue(value, deadline: deadline) } }
            let record = key.withUnsafeBytes {
                PairRecord(key: $0, value: value, revision: history.revision, deadline: deadline)
            }
            pairs.insert(record, at: place)
            history.keyCreated()
            emit(.new, key)
        }
    }

    mutating func change(at place: Keyspace.Place, _ body: (inout PairRecord) -> Void) {
        let revision = history.revision
        pairs.change(at: place) {
            sharing.release($0)
            body(&$0)
            $0.revision = revision
        }
    }

    @discardableResult
    mutating func remove(at place: Keyspace.Place, _ event: KeyEvent?) -> PairRecord? {
        guard let record = pairs.remove(at: place) else { return nil }
        sharing.release(record)
        history.keyDeleted(record.key, writtenAt: record.revision)
        if case .expired = event { expiredCount += 1 }
        if let event { emit(event, record.key) }
        return record
    }

    mutating func removeAll() {
        sharing.releaseAll(pairs)
        // Later tables are freed at once. Otherwise an entry could fill and flush the store until memory runs out.
        if count > 0, deletedTables.isEmpty { deletedTables.append(pairs) }
        if memoryBytes > 0 { pairs = Keyspace() }
        history.allKeysDeleted()
    }

    /// Returns the correction in milliseconds.
    mutating func repairTime(timeOfDay: UnixMilliseconds) -> Int64 {
        let correction = max(0, time - timeShift - timeOfDay)
        timeShift += correction
        return correction
    }

    func emit(_ event: KeyEvent, _ key: Bytes) {
        if emitsKeyEvents { listener?.deliver(.key(event, key)) }
    }

    /// Checks a write that can add far more bytes than its entry has. The leader cannot check it before it appends.
    func requireCapacity(forBytes growth: Int) throws(ReplyError) {
        if let memoryLimitBytes, growth > 0, pairs.dataBytes + growth > memoryLimitBytes { throw .outOfMemory }
    }

    /// Deadlines free memory later, so they may exceed the limit by an eighth. Without a bound they could double it.
    func requireCapacityForDeadline() throws(ReplyError) {
        if let limit = memoryLimitBytes, pairs.dataBytes > limit + limit / 8 { throw .outOfMemory }
    }
}
