/// Files for future segments: new ones with allocated space, and old segments that a snapshot covers. Syncs are faster
/// in recycled files, because the file system has no metadata to record.
///
/// With a spare, a full disk is noticed one segment before the log has to stop.
struct SpareSegments {
    /// Marks files that are allocated but have never contained a batch.
    private static let freshPrefix = "fresh-"
    private static let usedPrefix = "spare-"

    private(set) var names: [String] = []
    private var nextNumber: UInt64 = 1

    init(_ files: [String]) {
        for name in files {
            guard let number = Self.number(of: name) else { continue }
            names.append(name)
            nextNumber = max(nextNumber, number + 1)
        }
    }

    static func isSpare(_ name: String) -> Bool { number(of: name) != nil }

    static func isRecycled(_ name: String) -> Bool { name.hasPrefix(usedPrefix) }

    /// Never returns a name twice.
    mutating func newName(isRecycled: Bool) -> String {
        defer { nextNumber += 1 }
        return (isRecycled ? Self.usedPrefix : Self.freshPrefix) + hexadecimal(nextNumber) + ".wal"
    }

    mutating func add(_ name: String) { names.append(name) }

    /// Removes and returns a spare, preferring recycled segments.
    mutating func take() -> String? {
        guard let place = names.firstIndex(where: Self.isRecycled) ?? names.indices.first else { return nil }
        return names.remove(at: place)
    }

    private static func number(of name: String) -> UInt64? {
        guard name.count == 26, name.hasSuffix(".wal") else { return nil }
        guard name.hasPrefix(freshPrefix) || name.hasPrefix(usedPrefix) else { return nil }
        return UInt64(name.dropFirst(6).dropLast(4), radix: 16)
    }
}
