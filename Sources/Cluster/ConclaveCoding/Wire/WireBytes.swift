/// The bytes of one value whose structure has been checked.
///
/// SAFETY: the initializer checks that each value, name and length lies within its container. The other methods take
/// only offsets at which such a thing starts, so they need no checks. The caller keeps the memory alive.
struct WireBytes {
    /// A field of a record. Its value starts where its name ends.
    struct Field {
        let nameStart: Int32
        let value: Int32

        var name: Range<Int> { Int(nameStart)..<Int(value) }
    }

    private let bytes: UnsafeRawBufferPointer

    /// Checks tags, lengths, names and depth, in linear time. Strings are checked when they are read.
    init(checking bytes: UnsafeRawBufferPointer) throws {
        self.bytes = bytes
        guard bytes.count <= WireFormat.maximumSizeBytes else {
            throw CodingFailure.tooLarge(limit: WireFormat.maximumSizeBytes)
        }
        let end = try checkValue(at: 0, before: bytes.count, depth: 0)
        guard end == bytes.count else { throw malformed("more bytes follow the value", at: end) }
    }

    /// Checks the fields of a record, but looks only into those with these names. The caller must not enter others.
    ///
    /// - Parameter found: gets the position of each such name, and the offset of its value. The last call counts.
    @inline(__always)
    init(
        checking bytes: UnsafeRawBufferPointer,
        fields names: [[UInt8]],
        found: (_ position: Int, _ offset: Int) -> Void = { _, _ in }
    ) throws {
        guard bytes.first == Tag.record, bytes.count <= WireFormat.maximumSizeBytes else {
            try self.init(checking: bytes)
            return
        }
        self.init(checked: bytes)
        let content = try checkSpan(at: 1, before: bytes.count)
        var cursor = content.lowerBound
        while cursor < content.upperBound {
            let name = try checkSpan(at: cursor, before: content.upperBound)
            cursor = name.upperBound
            let isContainer = cursor < content.upperBound && (Tag.list...Tag.record).contains(bytes[cursor])
            var isWanted = false
            for position in names.indices
            where names[position].count == name.count && self[name].elementsEqual(names[position]) {
                isWanted = true
                found(position, cursor)
            }
            if isContainer, !isWanted {
                cursor = try checkSpan(at: cursor + 1, before: content.upperBound).upperBound
            } else {
                cursor = try checkValue(at: cursor, before: content.upperBound, depth: 1)
            }
        }
    }

    /// `bytes` have passed ``init(checking:)`` before.
    init(checked bytes: UnsafeRawBufferPointer) { self.bytes = bytes }

    var count: Int { bytes.count }

    subscript(offset: Int) -> UInt8 { bytes[offset] }

    subscript(range: Range<Int>) -> UnsafeRawBufferPointer { UnsafeRawBufferPointer(rebasing: bytes[range]) }

    /// The content of the string, bytes, list or record at `offset`.
    func content(at offset: Int) -> Range<Int> { span(at: offset + 1) }

    /// Where the value at `offset` ends.
    @inline(__always)
    func end(at offset: Int) -> Int {
        let tag = bytes[offset]
        return tag < Tag.string ? offset + 1 + Tag.width(tag) : content(at: offset).upperBound
    }

    @inline(__always)
    func field(at offset: Int) -> Field {
        let name = span(at: offset)
        return Field(nameStart: Int32(name.lowerBound), value: Int32(name.upperBound))
    }

    /// Calls `body` with the offset of each element of the list at `offset`.
    @inline(__always)
    func forEachElement(at offset: Int, _ body: (Int) throws -> Void) rethrows {
        let content = content(at: offset)
        var cursor = content.lowerBound
        while cursor < content.upperBound {
            try body(cursor)
            cursor = end(at: cursor)
        }
    }

    /// Calls `body` with each field of the record at `offset`, including those whose name repeats.
    @inline(__always)
    func forEachWrittenField(at offset: Int, _ body: (Field) throws -> Void) rethrows {
        let content = content(at: offset)
        var cursor = content.lowerBound
        while cursor < content.upperBound {
            let field = field(at: cursor)
            try body(field)
            cursor = end(at: Int(field.value))
        }
    }

    func name(of field: Field) -> String { String(decoding: self[field.name], as: UTF8.self) }

    /// The keys that lead to the value at `target`. Each value on the way uses up one of `steps`. Without steps, the
    /// path ends early.
    func path(to target: Int, steps: inout Int) -> [any CodingKey] {
        var path: [any CodingKey] = []
        var offset = 0
        while offset != target {
            var cursor = content(at: offset).lowerBound
            if bytes[offset] == Tag.bytes { return path + [PathKey(intValue: target - cursor)] }
            for index in 0... {
                guard steps > 0 else { return path }
                steps -= 1
                let field = bytes[offset] == Tag.record ? field(at: cursor) : nil
                let value = field.map { Int($0.value) } ?? cursor
                cursor = end(at: value)
                guard target < cursor else { continue }
                steps -= field?.name.count ?? 0
                path.append(field.map { PathKey(stringValue: name(of: $0)) } ?? PathKey(intValue: index))
                offset = value
                break
            }
        }
        return path
    }

    /// The bytes that follow the length at `offset`.
    @inline(__always)
    private func span(at offset: Int) -> Range<Int> {
        if bytes[offset] < 0x80 { return Range(uncheckedBounds: (offset &+ 1, offset &+ 1 &+ Int(bytes[offset]))) }
        var cursor = offset
        var length = 0
        var shift = 0
        while true {
            let byte = bytes[cursor]
            cursor &+= 1
            length |= Int(byte & 0x7F) &<< shift
            if byte < 0x80 { return cursor..<cursor &+ length }
            shift &+= 7
        }
    }

    // MARK: Checks

    /// Returns where the value ends. `depth` containers are around it.
    private func checkValue(at offset: Int, before limit: Int, depth: Int) throws -> Int {
        guard offset < limit else { throw malformed("a value is missing", at: offset) }
        let tag = bytes[offset]
        if tag < Tag.string {
            guard Tag.width(tag) < limit - offset else { throw malformed("a number is incomplete", at: offset) }
            return offset + 1 + Tag.width(tag)
        }
        guard tag <= Tag.record else { throw malformed("the tag \(tag) is unknown", at: offset) }
        let content = try checkSpan(at: offset + 1, before: limit)
        guard tag >= Tag.list else { return content.upperBound }
        guard depth < WireFormat.maximumDepth else { throw CodingFailure.tooDeep }
        var cursor = content.lowerBound
        while cursor < content.upperBound {
            if tag == Tag.record {
                let name = try checkSpan(at: cursor, before: content.upperBound)
                guard Self.isUTF8(self[name]) else { throw malformed("a name is not UTF-8", at: cursor) }
                cursor = name.upperBound
            }
            let isSmallInteger = cursor < content.upperBound && bytes[cursor] < Tag.positive
            cursor =
                isSmallInteger ? cursor + 1 : try checkValue(at: cursor, before: content.upperBound, depth: depth + 1)
        }
        return cursor
    }

    @inline(__always)
    private func checkSpan(at offset: Int, before limit: Int) throws -> Range<Int> {
        if offset < limit && Int(bytes[offset]) < min(0x80, limit &- offset) { return span(at: offset) }
        var last = offset
        while last < limit && last - offset < 5 && bytes[last] >= 0x80 { last += 1 }
        guard last < limit && last - offset < 5 else { throw malformed("a length is incomplete", at: offset) }
        let span = span(at: offset)
        guard span.upperBound <= limit else { throw malformed("a length is too large", at: offset) }
        return span
    }

    @inline(__always)
    static func isASCII(_ text: UnsafeRawBufferPointer) -> Bool {
        var all: UInt8 = 0
        for index in 0..<text.count { all |= text[index] }
        return all < 0x80
    }

    @inline(__always)
    private static func isUTF8(_ text: UnsafeRawBufferPointer) -> Bool {
        isASCII(text)
            || !transcode(text.makeIterator(), from: UTF8.self, to: UTF32.self, stoppingOnError: true) { _ in }
    }

    private func malformed(_ reason: String, at offset: Int) -> CodingFailure {
        CodingFailure(.malformed, "\(reason) at byte \(offset)")
    }
}
