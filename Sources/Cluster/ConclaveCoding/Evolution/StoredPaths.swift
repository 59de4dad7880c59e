/// The paths in the stored values that a type has decoded. It tells without decoding whether a value has another one.
package struct StoredPaths: Sendable {
    /// A type may take data for the names of fields. Values with further paths then never count as known.
    private static var limit: Int { 1 << 16 }

    /// Whether the type has read a value at each path.
    private var isRead: [UInt64: Bool] = [:]
    private var dictionaries: Set<UInt64> = []

    package init() {}

    /// Whether the type has met each path of these bytes. It does not look into a value that the type never reads.
    package func cover(_ stored: [UInt8]) -> Bool {
        stored.withUnsafeBytes { bytes in
            guard let input = try? WireBytes(checking: bytes) else { return false }
            return cover(0, Digest.root, input)
        }
    }

    mutating func add(_ scan: ValueScan) {
        scan.bytes.withUnsafeBytes { add(0, Digest.root, scan, .init(checked: $0)) }
    }

    private func cover(_ offset: Int, _ path: UInt64, _ input: WireBytes) -> Bool {
        guard let isRead = isRead[path] else { return false }
        guard isRead else { return true }
        var isCovered = true
        forEachChild(offset, path, input) { isCovered = isCovered && cover($0, $1, input) }
        return isCovered
    }

    private mutating func add(_ offset: Int, _ path: UInt64, _ scan: ValueScan, _ input: WireBytes) {
        guard isRead.count < Self.limit else { return }
        guard scan.isRead(offset, in: input) else { return isRead[path] = isRead[path] ?? false }
        isRead[path] = true
        if scan.marks[offset].contains(.dictionary) { dictionaries.insert(path) }
        var children: [(offset: Int, path: UInt64)] = []
        forEachChild(offset, path, input) { children.append(($0, $1)) }
        for child in children { add(child.offset, child.path, scan, input) }
    }

    private func forEachChild(_ offset: Int, _ path: UInt64, _ input: WireBytes, _ body: (Int, UInt64) -> Void) {
        if input[offset] == Tag.list {
            input.forEachElement(at: offset) { body($0, Digest.join(path, Digest.element)) }
        } else if input[offset] == Tag.record {
            let isDictionary = dictionaries.contains(path)
            input.forEachWrittenField(at: offset) { field in
                body(Int(field.value), Digest.join(path, isDictionary ? Digest.element : Digest.of(input[field.name])))
            }
        }
    }
}
