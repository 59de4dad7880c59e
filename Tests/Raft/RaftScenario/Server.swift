// A server of a world: a core, its disk and a minimal state machine.

package import RaftCore

/// A state machine that keeps only a hash of the entries applied. It is equal on two servers only if they applied the
/// same entries in the same order.
package struct HashMachine: Hashable, Sendable {
    /// The last entry applied.
    package var index = LogIndex.zero
    package var hash: UInt64 = 14_695_981_039_346_656_037

    package init() {}

    package mutating func apply(_ entry: LogEntry) {
        index = entry.index
        for value in [entry.term.rawValue, UInt64(entry.kind.rawValue)] + entry.payload.map(UInt64.init) {
            hash = (hash ^ value) &* 1_099_511_628_211
        }
    }

    /// The size of a snapshot.
    package static let sizeBytes = 16

    package var encoded: [UInt8] {
        [index.rawValue, hash].flatMap { number in (0..<8).map { UInt8(truncatingIfNeeded: number >> (8 * $0)) } }
    }

    /// Nil unless `bytes` is a complete snapshot.
    package init?(decoding bytes: [UInt8]) {
        guard bytes.count == Self.sizeBytes else { return nil }
        func number(_ start: Int) -> UInt64 { (0..<8).reduce(0) { $0 | UInt64(bytes[start + $1]) << (8 * UInt64($1)) } }
        index = LogIndex(number(0))
        hash = number(8)
    }
}

/// A server and its disk. A crash loses everything that was not synced.
package struct Server: Sendable {
    /// The number of the server in its world, which is also the incarnation of its disk.
    package let id: NodeID
    /// The id that its core has. Several servers may have the same one.
    package let member: NodeID
    /// Whether the disk has the mark of a joiner.
    package var isJoiner = false
    /// The configuration that the server starts with if its disk has none.
    package var beginning: Configuration
    /// Nil while the server is stopped.
    package var core: RaftCore?
    /// What is durable.
    package var disk = RestoredState()
    /// The state in the durable snapshot.
    package var diskMachine = HashMachine()
    /// The received part of a snapshot. Not durable.
    package var snapshotBytes: [UInt8] = []
    /// Outputs that are not synced yet, oldest first.
    package var unsynced: [RaftOutput] = []
    /// While true, nothing becomes durable.
    package var isDiskStalled = false
    package var starts: UInt64 = 0
    package var machine = HashMachine()

    /// Whether the server protects this entry: its disk has the entry or a later snapshot, or the server knows that it
    /// lost the entry. In that case it does not help to elect a leader without it (rule P34).
    package func holds(_ position: LogPosition) -> Bool {
        if let lost = disk.lost, lost.contains(position.index), let end = disk.lostEnd, position <= end { return true }
        if let lost = disk.hardState.lost, lost.index >= position.index { return true }
        if let snapshot = disk.snapshot, snapshot.last.index >= position.index { return true }
        // A running server that truncated its log no longer has the entry, whatever is on its disk.
        if let core, core.lastIndex < position.index { return false }
        guard let first = disk.entries.first, position.index >= first.index else { return false }
        let place = position.index - first.index
        return place < disk.entries.count && disk.entries[place].term == position.term
    }

    /// Makes the writes of an output durable.
    mutating func write(_ output: RaftOutput, installing machine: HashMachine?) {
        if core?.directory.isJoiner == true { isJoiner = true }
        if let hardState = output.hardState { disk.hardState = hardState }
        if let snapshot = output.snapshotToInstall, let machine {
            disk.snapshot = snapshot
            disk.entries = []
            disk.lost = nil
            diskMachine = machine
        }
        guard let first = output.entriesToAppend.first else { return }
        disk.append(output.entriesToAppend, from: first.index)
        if let lost = disk.lost, let last = disk.entries.last, last.index >= lost.upperBound { disk.lost = nil }
    }
}

extension RestoredState {
    /// Replaces the entries from `index` on.
    mutating func append(_ more: [LogEntry], from index: LogIndex) {
        guard let last = entries.last, index <= last.index.next, index > entries[0].index else {
            entries = more
            return
        }
        entries.removeLast(last.index.next - index)
        entries += more
    }
}
