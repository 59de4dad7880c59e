import ConclaveCollections

/// What the build that wrote a stored value knew, beyond what the value shows.
///
/// The note is a field before the first field of the first record, and has the same name. The last field of a name
/// counts, so no decoder sees the note. Its value is bytes: C0 DE, then four bytes for each entry, lowest first.
/// An entry is the upper 31 bits of a path, and a bit that says whether the field is `derived`.
///
/// A retained field has two derived entries: its path, and its path with the step `Digest.record`. An unstable field
/// has one, whose path is the digest of its name, such as `items.date`, with the step `Digest.record - 2`.
struct WriterNote {
    private static var magic: [UInt8] { [0xC0, 0xDE] }
    private static var mostEntries: Int { 1024 }

    /// Sorted and distinct.
    private var entries: [UInt32] = []

    var isEmpty: Bool { entries.isEmpty }

    /// For a value whose type has read everything, and has found only fields of the top record absent.
    init(absentAtTop absences: [ReadLog.Absence]) {
        entries.reserveCapacity(absences.count)
        for absence in absences { insert(Self.entry(Digest.join(Digest.root, absence.name), isDerived: false)) }
    }

    /// `scan` comes from the writer's own type and bytes.
    init(_ scan: ValueScan, unstable: [String]) {
        for name in unstable { insert(Self.entry(Self.path(ofUnstable: name), isDerived: true)) }
        for path in scan.absent { insert(Self.entry(path, isDerived: false)) }
        for value in scan.unread { insert(Self.entry(value.path, isDerived: true)) }
    }

    /// Empty if the value has no note.
    init(in input: WireBytes) {
        guard let record = Self.firstRecord(at: 0, in: input) else { return }
        let field = input.field(at: input.content(at: record).lowerBound)
        guard input[Int(field.value)] == Tag.bytes, case let content = input[input.content(at: Int(field.value))],
            content.starts(with: Self.magic), content.count <= 2 + 4 * Self.mostEntries,
            Record(at: record, in: input).find(input[field.name], in: input) != Int(field.value)
        else { return }
        for start in stride(from: 2, to: content.count - 3, by: 4) {
            insert(UInt32(littleEndian: content.loadUnaligned(fromByteOffset: start, as: UInt32.self)))
        }
    }

    /// Whether the writer knew this field, and left it out.
    func isNil(_ path: UInt64) -> Bool { find(Self.entry(path, isDerived: false)).isFound }

    /// Whether the writer wrote this field, but does not read it.
    func isDerived(_ path: UInt64) -> Bool { find(Self.entry(path, isDerived: true)).isFound }

    /// Whether this field comes from a lower version, and a writer of data format 7 has *retained* it beside a field
    /// that seemed to replace it. Later writers only carry that mark.
    func isRetained(_ path: UInt64) -> Bool { isDerived(path) && isDerived(Digest.join(path, Digest.record)) }

    /// Whether the writer's own decoder changes a value of this field.
    func isUnstable(_ name: String) -> Bool { isDerived(Self.path(ofUnstable: name)) }

    /// Whether a note can be attached to these bytes.
    static func fits(_ bytes: [UInt8]) -> Bool {
        bytes.withUnsafeBytes { firstRecord(at: 0, in: WireBytes(checked: $0)) != nil }
    }

    mutating func addRetained(_ path: UInt64) {
        insert(Self.entry(path, isDerived: true))
        insert(Self.entry(Digest.join(path, Digest.record), isDerived: true))
    }

    mutating func addNilFields(of other: WriterNote) {
        for entry in other.entries where entry & 1 == 0 { insert(entry) }
    }

    /// `bytes` with this note. A value without fields needs none.
    func attached(to bytes: [UInt8]) -> [UInt8] {
        if isEmpty { return bytes }
        return bytes.withUnsafeBytes { raw in
            let input = WireBytes(checked: raw)
            guard let record = Self.firstRecord(at: 0, in: input) else { return bytes }
            func rewrite(_ offset: Int, into output: inout [UInt8]) {
                let content = input.content(at: offset)
                var head = [UInt8]()
                var rest = content
                if offset == record {
                    head.reserveCapacity(64 + 4 * entries.count)
                    head += input[content.lowerBound..<Int(input.field(at: content.lowerBound).value)]
                    head.append(Tag.bytes)
                    Draft.writeLength(2 + 4 * entries.count) { head.append($0) }
                    head += Self.magic
                    for entry in entries { withUnsafeBytes(of: entry.littleEndian) { head += $0 } }
                } else {
                    var child = content.lowerBound
                    while input.end(at: child) <= record { child = input.end(at: child) }
                    head += input[content.lowerBound..<child]
                    rewrite(child, into: &head)
                    rest = input.end(at: child)..<content.upperBound
                }
                output.reserveCapacity(output.count + 6 + head.count + rest.count)
                output.append(input[offset])
                Draft.writeLength(head.count + rest.count) { output.append($0) }
                output += head
                output += input[rest]
            }
            var output: [UInt8] = []
            rewrite(0, into: &output)
            return output
        }
    }

    private static func path(ofUnstable name: String) -> UInt64 {
        Digest.join(Array(name.utf8).withUnsafeBytes(Digest.of), Digest.record - 2)
    }

    private static func entry(_ path: UInt64, isDerived: Bool) -> UInt32 {
        UInt32(path >> 33) << 1 | (isDerived ? 1 : 0)
    }

    private func find(_ entry: UInt32) -> (index: Int, isFound: Bool) {
        let index = entries.indices.partitioningIndex { entries[$0] >= entry }
        return (index, index < entries.count && entries[index] == entry)
    }

    private mutating func insert(_ entry: UInt32) {
        let (index, isFound) = find(entry)
        if !isFound && entries.count < Self.mostEntries { entries.insert(entry, at: index) }
    }

    /// The first record that has a field.
    private static func firstRecord(at offset: Int, in input: WireBytes) -> Int? {
        if input[offset] == Tag.record { return input.content(at: offset).isEmpty ? nil : offset }
        var found: Int?
        if input[offset] == Tag.list {
            input.forEachElement(at: offset) { found = found ?? firstRecord(at: $0, in: input) }
        }
        return found
    }
}

extension WireValue {
    /// Whether the writer of the whole value knew a field, and left it out. A nil in `path` stands for any element.
    package func writerLeftOut(_ path: some Sequence<[UInt8]?>) -> Bool {
        let digest = path.reduce(Digest.root) { path, name in
            Digest.join(path, name?.withUnsafeBytes { Digest.of($0) } ?? Digest.element)
        }
        return WriterNote(in: input).isNil(digest)
    }
}
