import ConclaveSystem
import RaftCore

/// The log's content during recovery, built from intact batches and from what is known about lost ones.
struct Replay {
    var hardState = RaftHardState()
    /// The position before the first entry.
    var start = LogPosition.start
    /// Invariant: consecutive after `start`. A damaged entry has its index, the lowest term it can have and no payload.
    var entries: [LogEntry] = []
    /// Invariant: each is also in `entries`.
    var damaged: [LogIndex: DamagedEntry] = [:]
    /// A lost batch replaced an unknown range of entries ending at this index. Zero if none did.
    var possiblyReplacedUpTo = LogIndex.zero
    var snapshot = LogPosition.start
    var nextSequence: UInt64 = 1
    var previousChecksum: UInt32 = 0
    /// The index after which the last batch truncated the log.
    var previousBase = LogIndex.zero
    private var heap = HeapGrowth()

    init() {}

    init(_ header: SegmentHeader) {
        hardState = header.hardState
        start = header.base
        snapshot = header.snapshot
        nextSequence = header.firstSequence
        previousChecksum = header.previousChecksum
        previousBase = header.previousBase
    }

    var last: LogPosition {
        entries.last.map { LogPosition(index: $0.index, term: $0.term) } ?? start
    }

    func term(at index: LogIndex) -> Term? {
        let offset = index - start.index
        if offset == 0 { return start.term }
        return offset > 0 && offset <= entries.count ? entries[offset - 1].term : nil
    }

    func expects(_ header: FrameHeader) -> Bool {
        header.sequence == nextSequence && header.previousChecksum == previousChecksum
    }

    /// Whether a segment with this header continues the log without a missing batch.
    func expects(_ header: SegmentHeader) -> Bool {
        header.firstSequence == nextSequence && header.previousChecksum == previousChecksum
    }
}

// MARK: Batches

extension Replay {
    /// Applies a frame with an intact header. Returns false if it contradicts the log, which no crash can cause.
    mutating func apply(_ header: FrameHeader, _ frame: UnsafeRawBufferPointer, _ verdict: FrameHeader.Verdict) -> Bool
    {
        guard header.hardState.term >= hardState.term else { return false }
        hardState = header.hardState
        nextSequence = header.sequence + 1
        previousChecksum = header.checksum
        previousBase = header.base.index
        // This works even if the table is damaged, because the header's `base` is the snapshot's position.
        if header.purpose == .replacingSnapshot { reset(to: header.base) }
        guard truncate(toBase: header.base) else { return false }
        let hasTable = verdict != .tableDamaged
        switch header.purpose {
        case .append where !hasTable:
            addDamagedEntries(header.entryCount)
        case .append:
            header.forEachEntry(in: frame, damaged: verdict.damagedPlaces) { append($0, $1) }
        case .snapshot, .replacingSnapshot:
            if header.purpose == .replacingSnapshot { snapshot = header.base }
            if hasTable { snapshot = header.snapshot(in: frame) }
        case .repair:
            if hasTable {
                header.forEachEntry(in: frame, damaged: verdict.damagedPlaces) { if $1 == nil { repair($0) } }
            }
        }
        return true
    }

    /// Returns false if the log does not contain `base`.
    private mutating func truncate(toBase base: LogPosition) -> Bool {
        if isInRemovedSegment(base) {
            // The batch replaces entries of a removed segment, and with them everything read so far.
            reset(to: base)
            return true
        }
        guard contains(base) else { return false }
        truncate(after: base.index)
        learn(base)
        return true
    }

    /// Whether the log contains this position, as far as is known.
    func contains(_ position: LogPosition) -> Bool {
        guard let term = term(at: position.index) else { return false }
        return term == position.term || damaged[position.index] != nil || position.index <= possiblyReplacedUpTo
    }

    /// Whether `position` lies in a removed segment, at or after the last snapshot replayed so far. A batch may replace
    /// the entries after such a position.
    private func isInRemovedSegment(_ position: LogPosition) -> Bool {
        position.index < start.index && position.index >= snapshot.index
    }

    /// Whether a segment may start after this position.
    func canStartSegment(after position: LogPosition) -> Bool { contains(position) || isInRemovedSegment(position) }

    mutating func truncate(after index: LogIndex) {
        let surplus = last.index - index
        guard surplus > 0 else { return }
        entries.removeLast(surplus)
        if !damaged.isEmpty { damaged = damaged.filter { $0.key <= index } }
        possiblyReplacedUpTo = min(possiblyReplacedUpTo, index)
    }

    /// Records the last entry's position from a later header. A damaged entry's term may have been unknown.
    mutating func learn(_ position: LogPosition) {
        guard let lost = damaged[position.index], lost.term == nil else { return }
        damaged[position.index]?.term = position.term
        entries[position.index - start.index - 1] = LogEntry(term: position.term, index: position.index, kind: .noop)
    }

    /// Fills in the last entry's unknown term from the torn batch after it, or else assumes the latest possible term.
    /// Assuming an earlier one could help elect a leader that lacks committed entries.
    mutating func learnLastTerm(from torn: FrameHeader?) {
        if let torn { learn(torn.base) }
        learn(LogPosition(index: last.index, term: hardState.term))
    }

    private mutating func append(_ entry: LogEntry, _ lostChecksum: UInt32?) {
        entries.append(entry)
        // The next entry is probably as large.
        heap.expect(bytes: entry.payload.count)
        if let lostChecksum {
            damaged[entry.index] = DamagedEntry(index: entry.index, term: entry.term, checksum: lostChecksum)
        }
    }

    private mutating func repair(_ entry: LogEntry) {
        guard let lost = damaged[entry.index], lost.term == nil || lost.term == entry.term else { return }
        damaged[entry.index] = nil
        entries[entry.index - start.index - 1] = entry
    }

    mutating func reset(to position: LogPosition) {
        start = position
        entries = []
        damaged = [:]
        possiblyReplacedUpTo = .zero
    }

    mutating func drop(upTo position: LogPosition) {
        entries.removeFirst(position.index - start.index)
        start = position
        damaged = damaged.filter { $0.key > position.index }
        if possiblyReplacedUpTo <= position.index { possiblyReplacedUpTo = .zero }
    }
}

// MARK: Loss

extension Replay {
    /// Accounts for lost batches before the one with this header. Returns false if the header contradicts the log.
    mutating func skipLostBatches(before header: FrameHeader) -> Bool {
        let lost = header.sequence - nextSequence
        guard resume(header.hardState, header.sequence, header.previousChecksum) else { return false }
        if header.purpose == .replacingSnapshot { return true }
        return addLostEntries(upTo: header.base, lost: lost, lastTruncation: header.previousBase)
    }

    /// Accounts for lost batches at the end of the previous segment.
    mutating func skipLostBatches(before header: SegmentHeader) -> Bool {
        let lost = header.firstSequence - nextSequence
        guard resume(header.hardState, header.firstSequence, header.previousChecksum) else { return false }
        if header.snapshot.index > snapshot.index { snapshot = header.snapshot }
        return addLostEntries(upTo: header.base, lost: lost, lastTruncation: header.previousBase)
    }

    private mutating func resume(_ hardState: RaftHardState, _ sequence: UInt64, _ checksum: UInt32) -> Bool {
        guard hardState.term >= self.hardState.term else { return false }
        self.hardState = hardState
        nextSequence = sequence
        previousChecksum = checksum
        return true
    }

    /// Adds the entries of lost batches, as damaged ones.
    ///
    /// - Parameter base: the position that the next batch follows.
    /// - Parameter lost: the number of lost batches.
    /// - Parameter lastTruncation: the index after which the last of them truncated the log.
    private mutating func addLostEntries(upTo base: LogPosition, lost: UInt64, lastTruncation: LogIndex) -> Bool {
        if isInRemovedSegment(base) {
            reset(to: base)
            return true
        }
        guard base.index >= start.index else { return false }
        truncate(after: max(lastTruncation, start.index))
        if base.index > last.index {
            // Terms never decrease along a log. So all entries between two of the same term have that term.
            let known = last.term == base.term ? base.term : nil
            // Earlier lost batches may have replaced more entries. That is ruled out if the last known entry has the
            // current term, shares its term with a later entry (log matching), or is in a snapshot.
            if lost > 1, known == nil, last.term < hardState.term, last.index > snapshot.index {
                possiblyReplacedUpTo = last.index
            }
            while last.index < base.index {
                let index = last.index.next
                let term = index == base.index ? base.term : known
                entries.append(LogEntry(term: term ?? last.term, index: index, kind: .noop))
                damaged[index] = DamagedEntry(index: index, term: term)
            }
            return true
        }
        truncate(after: base.index)
        learn(base)
        // A lost batch replaced an unknown range of entries ending here.
        if term(at: base.index) != base.term { possiblyReplacedUpTo = base.index }
        return true
    }

    /// Appends `count` damaged entries, for a batch of which only the header is readable.
    private mutating func addDamagedEntries(_ count: Int) {
        for _ in 0..<count {
            let index = last.index.next
            // An entry never has a later term than the server that writes it.
            let term = last.term == hardState.term ? hardState.term : nil
            entries.append(LogEntry(term: last.term, index: index, kind: .noop))
            damaged[index] = DamagedEntry(index: index, term: term)
        }
    }
}

extension FrameHeader.Verdict {
    fileprivate var damagedPlaces: Set<Int> {
        if case .payloadsDamaged(let places) = self { places } else { [] }
    }
}
