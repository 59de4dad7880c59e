/// Finds the fields of a record by name. If a name repeats, only the last field counts.
struct Record {
    /// A record with more fields gets an index, so that reading all of them does not take quadratic time.
    private static var mostFieldsWithoutIndex: Int { 16 }

    let offset: Int
    private let content: Range<Int>
    /// The fields that count, sorted by name. Nil for a small record.
    private var index: [WireBytes.Field]?
    /// Has the `bit` of each name that may repeat. The search for any other name ends at the first match.
    private var repeats = UInt64.max

    init(at offset: Int, in input: WireBytes) {
        self.offset = offset
        content = input.content(at: offset)
        // A field takes at least two bytes.
        guard content.count > 2 * Self.mostFieldsWithoutIndex else { return }
        var count = 0
        var seen: UInt64 = 0
        var repeats: UInt64 = 0
        scan(input) { field in
            let bit = Self.bit(of: input[field.name])
            repeats |= seen & bit
            seen |= bit
            count += 1
        }
        self.repeats = repeats
        if count > Self.mostFieldsWithoutIndex { index = makeIndex(input, count: count) }
    }

    /// Where the value of the field with this name starts.
    ///
    /// - Parameter previous: a value of this record, behind which the search begins. It does not change the result.
    func find(_ name: UnsafeRawBufferPointer, in input: WireBytes, after previous: Int? = nil) -> Int? {
        guard let index else {
            let start = if let previous { input.end(at: previous) } else { content.lowerBound }
            return search(start..<content.upperBound, for: name, in: input)
                ?? search(content.lowerBound..<start, for: name, in: input)
        }
        // Unlike `partitioningIndex`, this search ends at a match, which saves comparisons for each decoded field.
        var range = index.indices
        while !range.isEmpty {
            let middle = range.lowerBound + range.count / 2
            let order = Self.compare(input[index[middle].name], name)
            if order == 0 { return Int(index[middle].value) }
            range = order < 0 ? middle + 1..<range.upperBound : range.lowerBound..<middle
        }
        return nil
    }

    /// The field of a record that has exactly one, as that of an enum has.
    func onlyField(in input: WireBytes) -> WireBytes.Field? {
        guard !content.isEmpty else { return nil }
        let field = input.field(at: content.lowerBound)
        return input.end(at: Int(field.value)) == content.upperBound ? field : nil
    }

    /// Calls `body` for the fields that count, in the order of the input.
    @inline(__always)
    func forEachField(in input: WireBytes, _ body: (WireBytes.Field) -> Void) {
        scan(input) { if find(input[$0.name], in: input) == Int($0.value) { body($0) } }
    }

    @inline(__always)
    private func scan(_ input: WireBytes, _ body: (WireBytes.Field) -> Void) {
        input.forEachWrittenField(at: offset, body)
    }

    @inline(__always)
    private func search(_ fields: Range<Int>, for name: UnsafeRawBufferPointer, in input: WireBytes) -> Int? {
        var found: Int?
        var cursor = fields.lowerBound
        while cursor < fields.upperBound {
            let field = input.field(at: cursor)
            if Self.compare(input[field.name], name) == 0 {
                found = Int(field.value)
                if repeats & Self.bit(of: name) == 0 { break }
            }
            cursor = input.end(at: Int(field.value))
        }
        return found
    }

    @inline(__always)
    private static func bit(of name: UnsafeRawBufferPointer) -> UInt64 {
        name.count == 0 ? 1 : 1 &<< UInt64(name[0] &* 5 &+ name[name.count - 1] &+ UInt8(name.count & 7) &* 8)
    }

    private func makeIndex(_ input: WireBytes, count: Int) -> [WireBytes.Field] {
        var fields: [WireBytes.Field] = []
        fields.reserveCapacity(count)
        scan(input) { fields.append($0) }
        // The sort is stable, so the last field of each name stays the last.
        fields.sort { Self.compare(input[$0.name], input[$1.name]) < 0 }
        var kept = 0
        for position in fields.indices {
            let field = fields[position]
            if kept > 0 && Self.compare(input[fields[kept - 1].name], input[field.name]) == 0 { kept -= 1 }
            fields[kept] = field
            kept += 1
        }
        fields.removeLast(count - kept)
        return fields
    }

    /// Orders names by length, then by bytes.
    @inline(__always)
    private static func compare(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Int {
        guard left.count == right.count else { return left.count - right.count }
        for index in 0..<left.count where left[index] != right[index] { return Int(left[index]) - Int(right[index]) }
        return 0
    }
}
