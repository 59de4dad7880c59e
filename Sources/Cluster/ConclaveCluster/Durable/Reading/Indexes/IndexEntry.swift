import ConclaveClusterState

/// Reads one entry of an index: the values, the actor's key as text, the values of that key's previous entry, and the
/// length of the values in two bytes.
///
/// SAFETY: it must not outlive `bytes`.
struct IndexEntry {
    static let usualBytes = 96
    /// A longer value is shortened.
    static let valueBytes = ReadLimit.textBytes + 2

    let bytes: UnsafeRawBufferPointer

    /// One entry for each combination of the fields' values, ascending. Nil if these are too many.
    static func all(for key: ClusterName, values: [[SortKey]]) -> [SortKey]? {
        var tuples = [SortKey()]
        for field in values {
            guard field.count > 1 else {
                for index in tuples.indices { tuples[index].bytes += shortened(field.first ?? .null).bytes }
                continue
            }
            let distinct = Set(field.map(shortened)).sorted()
            guard tuples.count * distinct.count <= ReadLimit.entries else { return nil }
            tuples = tuples.flatMap { tuple in distinct.map { tuple + $0 } }
        }
        return all(for: key, tuples: tuples)
    }

    /// - Parameter tuples: the joined values of each entry, ascending.
    static func all(for key: ClusterName, tuples: consuming [SortKey]) -> [SortKey] {
        for index in tuples.indices.reversed() {
            let previous = index > 0 ? tuples[index - 1].bytes : []
            complete(&tuples[index], for: key, previous: previous)
        }
        return tuples
    }

    /// Turns joined values into an entry.
    static func complete(_ entry: inout SortKey, for key: ClusterName, previous: [UInt8]) {
        let length = UInt16(entry.bytes.count)
        entry.bytes.append(SortKey.Family.text.rawValue)
        key.forEachPiece { entry.append(text: $0) }
        entry.bytes.append(0)
        if !previous.isEmpty { entry.bytes += previous }
        entry.bytes.append(UInt8(length >> 8))
        entry.bytes.append(UInt8(length & 0xFF))
    }

    /// Whether a query may have this value.
    static func admits(_ value: SortKey) -> Bool { value.bytes.count <= valueBytes }

    static func shortened(_ value: SortKey) -> SortKey {
        admits(value) ? value : SortKey(bytes: value.bytes.prefix(valueBytes) + [0])
    }

    var key: ClusterName {
        guard let key = ClusterName(bytes: name.lazy.map { $0 - 1 }) else { preconditionFailure("an entry has no key") }
        return key
    }

    /// Whether its key has no lower entry in a range that has this one. So a query finds each key once.
    func isFirst(in range: SortRange) -> Bool {
        let previous = UnsafeRawBufferPointer(rebasing: bytes[name.endIndex + 1..<bytes.count - 2])
        return previous.isEmpty || range.lower.isAbove(previous)
    }

    private var name: Slice<UnsafeRawBufferPointer> {
        let length = Int(bytes[bytes.count - 2]) << 8 | Int(bytes[bytes.count - 1])
        return bytes[(length + 1)...].prefix { $0 != 0 }
    }
}
