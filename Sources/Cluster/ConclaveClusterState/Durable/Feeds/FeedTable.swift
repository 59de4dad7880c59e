/// The feeds of the followed kinds. A pure value, as a part of `DurableTable`.
package struct FeedTable: Sendable {
    package internal(set) var kinds: [ClusterName: Feed] = [:]
    /// The timestamp of the current command: its log time, or just after the last change of any feed if that is later.
    ///
    /// Commands can share a log time. A reader that comes between two of them must still tell them apart.
    private var stamp: Microseconds = 0
    /// Whether the current command is a repair.
    var isInRepair = false

    package var sizeBytes: Int { kinds.values.reduce(0) { $0 + $1.deletionBytes } }

    /// When the next record of a deletion expires.
    var expiresAt: Microseconds? { kinds.values.lazy.compactMap(\.expiresAt).min() }

    /// The stamp that a change of this kind gets in the current command. Nil if the kind is not followed.
    func stamp(of kind: ClusterName) -> Microseconds? { kinds.index(forKey: kind) == nil ? nil : stamp }

    mutating func beginCommand(at now: Microseconds) {
        stamp = kinds.values.reduce(now) { max($0, $1.changedAt + 1) }
        guard now >= expiresAt ?? .max else { return }
        for kind in Array(kinds.keys) { kinds[kind]?.dropExpiredDeletions(at: now) }
    }

    /// Does nothing if the kind is followed. Returns false if too many others are.
    mutating func follow(_ kind: ClusterName, id: UInt64) -> Bool {
        guard kinds[kind] == nil else { return true }
        guard kinds.count < DurableLimit.kinds else { return false }
        kinds[kind] = Feed(id: id, changedAt: stamp)
        return true
    }

    mutating func record(_ change: DurableTable.Replacement, _ limits: FeedLimits) {
        if isInRepair { kinds[change.actor.kind]?.beginGap() }
        kinds[change.actor.kind]?.record(change, at: stamp, limits)
    }

    /// Call this when a process joins.
    package mutating func beginGaps() { for kind in Array(kinds.keys) { kinds[kind]?.beginGap() } }

    /// Replicas may differ in their gaps, because a snapshot of data format 7 may lack them.
    package mutating func removeGaps() { for kind in Array(kinds.keys) { kinds[kind]?.gaps = FeedGaps() } }

    func canFreeMemory(_ limits: FeedLimits) -> Bool {
        kinds.values.contains { $0.deletionBytes > limits.reservedDeletionBytes }
    }

    /// Drops about this much of each kind's oldest records, but none of its reserve.
    mutating func freeMemory(bytes: Int, _ limits: FeedLimits) {
        for (kind, size) in kinds.mapValues(\.deletionBytes) {
            kinds[kind]?.dropDeletions(keepingBytes: max(size - bytes, limits.reservedDeletionBytes))
        }
    }
}

// The records of feeds in a snapshot.
extension FeedTable {
    /// Gaps are stored as the fields of this kind, which no UTF-8 can name.
    static let kindOfGaps = ClusterName(bytes: [0xFE, 1])!

    /// Calls `record` for each record, with the function that writes it.
    func write(_ record: ((inout FieldWriter) -> Void) throws -> Void) rethrows {
        for (index, (kind, feed)) in kinds.sorted(by: { $0.key < $1.key }).enumerated() {
            try record {
                $0.put(code: TableRecordCode.feed)
                $0.put(kind)
                $0.put(feed.id)
                $0.put(short: feed.changedAt)
                $0.put(short: feed.droppedThrough)
            }
            if feed.gaps != FeedGaps() {
                try record {
                    $0.put(code: TableRecordCode.fields)
                    $0.put(Self.kindOfGaps)
                    $0.put(KindFields(version: UInt64(index), digests: feed.gaps.bounds))
                }
            }
            for shard in ShardID.all(of: kind) {
                for (key, stamp) in feed.deletions.times(in: shard).sorted(by: { $0.key < $1.key }) {
                    try record {
                        $0.put(code: TableRecordCode.deletedKey)
                        $0.put(ActorKey(key, in: shard))
                        $0.put(short: stamp)
                    }
                }
            }
        }
    }

    mutating func readGaps(_ record: KindFields) throws(UnreadableClusterData) {
        guard record.version < kinds.count else { throw UnreadableClusterData() }
        let kind = kinds.keys.sorted()[Int(record.version)]
        kinds[kind]?.gaps = try FeedGaps(bounds: record.digests)
    }

    mutating func readRecord(_ code: TableRecordCode, _ from: inout FieldReader) throws(UnreadableClusterData) {
        switch code {
        case .feed:
            let kind = try from.name()
            try from.require(kinds[kind] == nil && kinds.count < DurableLimit.kinds)
            kinds[kind] = try Feed(id: from.number(), changedAt: from.short(), droppedThrough: from.short())
        case .deletedKey:
            let actor = try from.actor()
            let stamp: Microseconds = try from.short()
            let isNew = kinds[actor.kind].map { $0.deletions.times(in: actor.shard)[actor.key] == nil }
            try from.require(isNew == true)
            kinds[actor.kind]?.addDeletion(of: actor, at: stamp)
        default: throw UnreadableClusterData()
        }
    }
}

extension ShardID {
    /// In the order of their indexes.
    package static func all(of kind: ClusterName) -> [ShardID] { (0..<count).map { ShardID(kind: kind, index: $0) } }
}
