/// Finds the fields of a record by name. If a name repeats, only the last field counts.
struct Record {
    /// A record with more fields gets an index, so that reading all of them does not take quadratic time.
    private static var mostFieldsWithoutIndex: Int { 16 }

    let offset: Int
    private let content: Range<Int>
    /// The fields that count, sorted by name. Nil for a small record.
    private var index: [WireBytes.Field]?

    init(at offset: Int, in input: WireBytes) {
        self.offset = offset
        content = input.content(at: offset)
        var count = 0
        // A field takes at least two bytes.
        if content.count > 2 * Self.mostFieldsWithoutIndex { scan(input) { _ in count += 1 } }
        if count > Self.mostFieldsWithoutIndex { index = makeIndex(input, count: count) }
    }

    /// Where the value of the field with this name starts.
    func find(_ name: UnsafeRawBufferPointer, in input: WireBytes) -> Int? {
        guard let index else {
            var found: Int?
            scan(input) { if Self.compare(input[$0.name], name) == 0 { found = Int($0.value) } }
            return found
        }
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
