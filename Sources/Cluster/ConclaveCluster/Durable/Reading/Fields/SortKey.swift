import ConclaveCoding

/// Values as bytes whose order is that of the values. Filters and indexes compare nothing else.
///
/// The key of one value never begins with that of another, so joined keys have the order of their tuples.
struct SortKey: Hashable, Comparable, Sendable {
    /// The first byte. Values of different families are never equal, and no range has both.
    enum Family: UInt8 { case null, bool, exact, float, double, text, enumCase, other }

    static let null = SortKey(Family.null)

    var bytes: [UInt8] = []

    init(bytes: [UInt8] = []) { self.bytes = bytes }

    init(_ family: Family) { bytes = [family.rawValue] }

    init(_ content: WireValue.Content) {
        if case .text(let text) = content { bytes.reserveCapacity(text.count + 2) } else { bytes.reserveCapacity(16) }
        append(content)
    }

    init(_ family: Family, text: some Collection<UInt8>) {
        bytes.reserveCapacity(text.count + 2)
        append(family, text: text)
    }

    /// Joins the key of a value to this one.
    mutating func append(_ content: WireValue.Content) {
        switch content {
        case .null: bytes.append(Family.null.rawValue)
        case .bool(let value):
            bytes.append(Family.bool.rawValue)
            bytes.append(value ? 1 : 0)
        case .exact(let number):
            bytes.append(Family.exact.rawValue)
            number.appendOrderedBytes(to: &bytes)
        case .float(let number): append(.float, number: Double(number))
        case .double(let number): append(.double, number: number)
        case .text(let text): append(.text, text: text)
        case .enumCase(let name): append(.enumCase, text: name)
        case .list, .record, .other: bytes.append(Family.other.rawValue)
        }
    }

    /// UTF-8 has no byte 255, so adding 1 to each byte frees 0 for the end.
    mutating func append(text: some Collection<UInt8>) {
        let start = bytes.count
        bytes.append(contentsOf: text)
        // SAFETY: the indexes are those of the appended bytes.
        bytes.withUnsafeMutableBufferPointer { bytes in
            for index in start..<bytes.count { bytes[index] = min(bytes[index], 254) &+ 1 }
        }
    }

    private mutating func append(_ family: Family, text: some Collection<UInt8>) {
        bytes.append(family.rawValue)
        append(text: text)
        bytes.append(0)
    }

    private mutating func append(_ family: Family, number: Double) {
        guard !number.isNaN else { return bytes.append(Family.other.rawValue) }
        bytes.append(family.rawValue)
        let bits = number < 0 ? ~number.bitPattern : number.bitPattern | 1 << 63
        withUnsafeBytes(of: bits.bigEndian) { bytes.append(contentsOf: $0) }
    }

    /// The family of the first value.
    var family: Family? { bytes.first.flatMap { Family(rawValue: $0) } }

    /// Above this key, whatever values follow it, and below all higher ones.
    var end: SortKey { SortKey(bytes: bytes + CollectionOfOne(0xFF)) }

    static func + (a: Self, b: Self) -> Self { a.bytes.isEmpty ? b : SortKey(bytes: a.bytes + b.bytes) }

    static func < (a: Self, b: Self) -> Bool { a.bytes.withUnsafeBytes { b.isAbove($0) } }

    func isAbove(_ other: UnsafeRawBufferPointer) -> Bool {
        bytes.withUnsafeBytes { Self.isOrdered(other, before: $0) }
    }

    @inline(__always)
    static func isOrdered(_ a: UnsafeRawBufferPointer, before b: UnsafeRawBufferPointer) -> Bool {
        let common = min(a.count, b.count)
        var offset = 0
        // SAFETY: both buffers have `common` bytes.
        while offset + 8 <= common {
            let first = a.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
            let second = b.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
            if first != second { return first.bigEndian < second.bigEndian }
            offset += 8
        }
        while offset < common, a[offset] == b[offset] { offset += 1 }
        return offset < common ? a[offset] < b[offset] : a.count < b.count
    }
}

/// The keys from `lower` up to, but without, `upper`. It is empty unless `lower` is the lower one.
struct SortRange: Equatable, Sendable {
    enum Relation { case equal, below, atMost, above, atLeast }

    var lower = SortKey()
    var upper = SortKey().end

    /// All values.
    init() {}

    /// - Parameter value: the keys that count as equal.
    init(_ relation: Relation, _ value: ClosedRange<SortKey>) {
        let family = value.lowerBound.bytes[0]
        switch relation {
        case .equal, .atLeast: lower = value.lowerBound
        case .above: lower = value.upperBound.end
        case .below, .atMost: lower = SortKey(bytes: [family])
        }
        switch relation {
        case .equal, .atMost: upper = value.upperBound.end
        case .below: upper = value.lowerBound
        case .above, .atLeast: upper = SortKey(bytes: [family + 1])
        }
    }

    /// The texts that begin with these bytes.
    init(textPrefix prefix: String) {
        lower = SortKey(SortKey.Family.text)
        lower.append(text: prefix.utf8)
        upper = lower.end
    }

    func contains(_ key: SortKey) -> Bool { lower <= key && key < upper }

    mutating func narrow(to other: SortRange) {
        lower = max(lower, other.lower)
        upper = min(upper, other.upper)
    }

    /// The tuples that begin with `prefix`, and whose next value is in this range.
    func following(_ prefix: SortKey) -> SortRange {
        var range = self
        range.lower = prefix + lower
        range.upper = prefix + upper
        return range
    }
}
