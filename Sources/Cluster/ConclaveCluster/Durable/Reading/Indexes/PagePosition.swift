import ConclaveBytes
import ConclaveClusterState

// The end of a page as text, in hexadecimal digits: the format, the last entry, and four bytes of a digest.
//
// The digest includes the kind and the fields. So a damaged position, or one of another index, is refused.
//
// A mark of the query stands in place of the values of the key's previous entry.
extension IndexDefinition {
    private static let positionFormat: UInt8 = 1
    private static let positionLimitBytes = 8192

    func text(ofPosition entry: SortKey) -> String {
        var hash = FNV1a()
        kind.forEachPiece { hash.add($0) }
        for path in paths { withUnsafeBytes(of: path.digest.bigEndian) { hash.add($0) } }
        var bytes = [Self.positionFormat] + entry.bytes
        hash.add(bytes)
        withUnsafeBytes(of: hash.value.mixed.bigEndian) { bytes += $0.prefix(4) }
        let digits = (0..<2 * bytes.count).map { place -> UInt8 in
            let value = place.isMultiple(of: 2) ? bytes[place / 2] >> 4 : bytes[place / 2] & 15
            return value < 10 ? UInt8(ascii: "0") + value : UInt8(ascii: "a") + value - 10
        }
        return String(decoding: digits, as: UTF8.self)
    }

    /// The result is only compared with entries, so a forged one cannot leave the range of its query.
    func position(_ text: String) throws(ClusterError) -> SortKey {
        let values: [UInt8] = text.utf8.prefix(Self.positionLimitBytes).map { digit in
            digit >= UInt8(ascii: "a") ? digit - UInt8(ascii: "a") + 10 : digit & 15
        }
        let bytes = stride(from: 1, to: values.count, by: 2).map { (place: Int) -> UInt8 in
            values[place - 1] << 4 | values[place]
        }
        let entry = SortKey(bytes: Array(bytes.dropFirst().dropLast(4)))
        guard self.text(ofPosition: entry).utf8.elementsEqual(text.utf8) else {
            throw ClusterError(.invalid, "the position is not the end of a page of \(self). Begin with the first page")
        }
        return entry
    }
}

extension IndexSelection {
    /// No value begins with this byte.
    private static let markStart: UInt8 = 0xFF

    /// The position of an entry, with the mark of this query.
    func position(of entry: SortKey, descending: Bool) -> SortKey {
        SortKey(bytes: entry.place.bytes + mark(descending: descending) + entry.bytes.suffix(2))
    }

    /// Whether this query may continue at a position. Its bounds may have changed, as with `below: Date()`.
    ///
    /// A saved position may have no mark. It then need only lie in a range.
    func owns(_ position: SortKey, descending: Bool) -> Bool {
        guard !isProvisional else { return true }
        guard ranges.contains(where: { $0.contains(position) }) else { return false }
        let rest = position.bytes.dropFirst(position.place.bytes.count).dropLast(2)
        return rest.first != Self.markStart || rest.elementsEqual(mark(descending: descending))
    }

    /// A digest of the direction and the equal values.
    private func mark(descending: Bool) -> [UInt8] {
        var hash = FNV1a()
        hash.add([descending ? 1 : 0] as [UInt8])
        for prefix in prefixes {
            withUnsafeBytes(of: UInt16(prefix.bytes.count).bigEndian) { hash.add($0) }
            hash.add(prefix.bytes)
        }
        return withUnsafeBytes(of: hash.value.mixed.bigEndian) { [Self.markStart] + $0.prefix(4) }
    }
}
