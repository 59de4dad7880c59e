internal import ConclaveCollections

/// Entries with an identity, in the order in which they were added.
///
/// They are read and changed under spin locks, so no operation may take long, whatever the length. A reader shares the
/// chunks, and a change copies at most one of them.
struct OrderedEntries<Entry> {
    private static var chunkSize: Int { 256 }

    private var numbers: [ObjectIdentifier: UInt64] = [:]
    /// Sorted by number. Invariant: no chunk is empty.
    private var chunks: [[(number: UInt64, entry: Entry)]] = []
    private var lastNumber: UInt64 = 0

    var count: Int { numbers.count }

    /// The entries at this moment. Later changes do not affect the result.
    var all: All { All(chunks: chunks) }

    struct All: Sequence, IteratorProtocol {
        fileprivate let chunks: [[(number: UInt64, entry: Entry)]]
        fileprivate var chunk = 0
        fileprivate var offset = 0

        mutating func next() -> Entry? {
            guard chunk < chunks.count else { return nil }
            let entry = chunks[chunk][offset].entry
            offset += 1
            if offset == chunks[chunk].count {
                chunk += 1
                offset = 0
            }
            return entry
        }
    }

    subscript(id: ObjectIdentifier) -> Entry? {
        guard let number = numbers[id] else { return nil }
        let (chunk, offset) = find(number)
        return chunks[chunk][offset].entry
    }

    /// Adds an entry, or replaces the one with the same identity in its place. Returns the replaced entry.
    mutating func set(_ entry: Entry, for id: ObjectIdentifier) -> Entry? {
        if let number = numbers[id] {
            let (chunk, offset) = find(number)
            return exchange(&chunks[chunk][offset].entry, with: entry)
        }
        lastNumber += 1
        numbers[id] = lastNumber
        if chunks.last.map({ $0.count >= Self.chunkSize }) ?? true { chunks.append([]) }
        chunks[chunks.count - 1].append((lastNumber, entry))
        return nil
    }

    mutating func remove(_ id: ObjectIdentifier) -> Entry? {
        guard let number = numbers.removeValue(forKey: id) else { return nil }
        let (chunk, offset) = find(number)
        let removed = chunks[chunk].remove(at: offset).entry
        if chunks[chunk].isEmpty { chunks.remove(at: chunk) }
        return removed
    }

    /// Returns the entry that follows `position`, or else the first, and moves `position` to it. Begin with 0.
    func next(after position: inout UInt64) -> Entry? {
        guard let last = chunks.last?.last else { return nil }
        let (chunk, offset) = find(position < last.number ? position + 1 : 0)
        position = chunks[chunk][offset].number
        return chunks[chunk][offset].entry
    }

    /// The place of the first entry whose number is at least `number`.
    private func find(_ number: UInt64) -> (chunk: Int, offset: Int) {
        let chunk = (0..<chunks.count).partitioningIndex { chunks[$0][chunks[$0].count - 1].number >= number }
        return (chunk, (0..<chunks[chunk].count).partitioningIndex { chunks[chunk][$0].number >= number })
    }
}

extension OrderedEntries: Sendable where Entry: Sendable {}
extension OrderedEntries.All: Sendable where Entry: Sendable {}
