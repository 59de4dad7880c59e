// Log compaction (Raft §7), and the entries that a leader keeps for a peer that catches up (rule P42).

/// Entries at the start of the log that compaction has spared for a peer.
struct KeptLog: Sendable {
    /// The last of them.
    var end = LogIndex.zero
    var memoryBytes = 0
}

extension RaftCore {
    /// `index` must have been in an output's `committed`, and no snapshot may cover it yet.
    package func snapshotMetadata(at index: LogIndex) -> SnapshotMetadata {
        guard index <= handedToApply, let term = log.term(at: index) else {
            preconditionFailure("a snapshot at \(index) of a log from \(log.start) with \(handedToApply) applied")
        }
        return SnapshotMetadata(
            last: LogPosition(index: index, term: term),
            configuration: configurations.configuration(at: index)
        )
    }

    /// Removes the entries that a snapshot covers, except for `tail`. The snapshot must be durable. So must the writes
    /// of all outputs up to the one whose `committed` contained the snapshot's last entry. Returns the last removed
    /// index, up to which the disk may remove entries too.
    ///
    /// - Parameter keptBytes: replaces `RaftLimits.keptLogBytes`.
    @discardableResult
    package mutating func snapshotTaken(
        _ taken: SnapshotMetadata,
        keeping tail: LogTail,
        keptBytes: ClosedRange<Int>? = nil
    ) -> LogIndex {
        guard taken.last.index > snapshot?.last.index ?? .zero else { return log.start.index }
        precondition(
            taken.last.index <= handedToApply && log.contains(taken.last),
            "a snapshot at \(taken.last) is not of this log, \(log.start)...\(log.last)"
        )
        applied(taken.last.index)
        snapshot = taken
        persistedIndex = max(persistedIndex, taken.last.index)
        let tailStart = log.startOfTail(tail, upTo: taken.last.index)
        let range = keptBytes ?? limits.keptLogBytes
        var end = tailStart
        for peer in peers {
            guard let needed = logStartNeeded(by: peer, before: tailStart) else { continue }
            if log.memoryBytes(behind: needed, upTo: tailStart) <= keptLogLimit(for: peer, in: range) {
                end = min(end, needed)
            } else {
                let problem = "\(peer.id) catches up too slowly for the rate of writes, and needs another snapshot"
                output.events.append(.warning("\(problem). Write less, or give it a faster link"))
            }
        }
        compact(upTo: end)
        kept = KeptLog(end: tailStart, memoryBytes: log.memoryBytes(behind: end, upTo: tailStart))
        return log.start.index
    }

    /// Removes the entries that were kept for peers, if no peer needs them any more.
    mutating func releaseKeptLog() {
        guard kept.end > log.start.index else { return }
        if peers.allSatisfy({ logStartNeeded(by: $0, before: kept.end) == nil }) { compact(upTo: kept.end) }
    }

    /// An upper estimate of the log's memory, without the entries that are kept for peers. Those have their own limit.
    package var logMemoryBytes: Int { log.memoryBytes - (kept.end > log.start.index ? kept.memoryBytes : 0) }

    /// The positions of the snapshots being sent to peers that may still answer.
    package var snapshotsUnderWay: Set<LogPosition> {
        Set(peers.filter(isAwaited).compactMap(\.transfer?.snapshot.last))
    }

    /// The peer needs the entries after this index, or else another snapshot. Nil if it needs none up to `end`, or if
    /// some of them are gone already.
    private func logStartNeeded(by peer: Progress, before end: LogIndex) -> LogIndex? {
        guard isAwaited(peer), let index = peer.keepsLogBehind, index >= log.start.index, index < end else {
            return nil
        }
        return index
    }

    /// Grows with the bytes that the peer has stored, because a larger snapshot takes longer to send.
    private func keptLogLimit(for peer: Progress, in range: ClosedRange<Int>) -> Int {
        range.lowerBound + min(Int(clamping: peer.snapshotBytes), range.upperBound - range.lowerBound)
    }

    /// A transfer outlasts a short silence, such as that of a lost connection.
    private func isAwaited(_ peer: Progress) -> Bool {
        now - peer.heardAt < Self.transferTimeout * UInt64(timing.electionTicks.lowerBound)
    }

    /// In minimum election timeouts: 6 s by default.
    static var transferTimeout: UInt64 { 20 }

    private mutating func compact(upTo end: LogIndex) {
        guard end > log.start.index else { return }
        for place in peers.indices {
            if let term = log.term(at: leading.peers[place].acknowledged) {
                leading.peers[place].acknowledgedTerm = term
            }
        }
        log.compact(upTo: end)
        configurations.compact(upTo: end)
    }
}
