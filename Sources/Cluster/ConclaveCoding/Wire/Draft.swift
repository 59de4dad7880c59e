import ConclaveBytes

/// A value while it is encoded.
///
/// Containers can be filled in any order, and their lengths are known only at the end. So `bytes` collects names and
/// scalars in the order of the calls, `parts` says where they belong, and `finish` copies each byte once to its place.
final class Draft {
    enum Kind: UInt8 {
        /// Complete fields or elements of the parent.
        case run
        /// Elements of the parent that are bytes without tags.
        case rawBytes
        /// The content of a large array, which is in `kept` at the index `count`. Its tag and length precede it.
        case kept
        /// A value that has no content yet. If it stays so, it becomes an empty record.
        case empty
        /// A value that consists of its one child.
        case single
        /// A list that has only `rawBytes` so far.
        case bytes
        case list
        case record
        /// A value whose encoding threw. It is left out.
        case dropped
    }

    /// Invariant: a part comes after its parent, and after the siblings that precede it in the output.
    struct Part {
        var kind: Kind
        /// How many lists and records contain this part.
        var depth: UInt8
        var parent: Int32
        /// Where the part's own bytes start. They end where the next part's start. Those of a value are its name.
        var start: Int32
        /// The position among the parent's children.
        var ordinal: Int32 = 0
        /// The number of fields or elements.
        var count: Int32 = 0
        /// In `finish`: first the size of the content, then where its next byte goes.
        var cursor = 0
    }

    /// Why nothing more can be written. It is permanent, because some methods of an encoder cannot throw.
    enum Halt { case tooLarge, tooDeep, conflict, finished }

    /// What the bytes are for. Only those of `transport` are sent or stored.
    enum Purpose {
        case transport
        /// Nil optionals are written too.
        case listingFields
        /// Collections get an ``OrderMark``.
        case digest
        /// Both of these.
        case describing

        var listsNil: Bool { self == .listingFields || self == .describing }
        var marksOrder: Bool { self == .digest || self == .describing }
    }

    static var root: Int { 0 }

    let context: AnyObject?
    let limit: Int
    let purpose: Purpose
    // SAFETY: no access to these properties spans a call of a user's code, so accesses cannot overlap.
    @exclusivity(unchecked) var halt: Halt?
    @exclusivity(unchecked) var bytes: Scratch<UInt8>
    @exclusivity(unchecked) var parts: Scratch<Part>
    @exclusivity(unchecked) private var calls = 0
    @exclusivity(unchecked) private(set) var kept: [[UInt8]] = []
    /// The arrays in `kept`, and the tags and lengths of containers, take at least this many bytes.
    @exclusivity(unchecked) private var otherBytes = 0
    /// Nil until a large record gets a nested container.
    var fieldIndex: FieldIndex?
    /// The outermost type, while each value so far has a complete `CodedForm`. Nil if no caller asks.
    @exclusivity(unchecked) var completeType: Any.Type?
    /// Those of the value that is being encoded. See `CodedForm`.
    @exclusivity(unchecked) var lastKeys: Any.Type?

    /// Calls `body` with an empty draft.
    @inline(__always)
    static func with(limit: Int, context: AnyObject?, for purpose: Purpose, _ body: (Draft) throws -> Void) throws {
        try withUnsafeTemporaryAllocation(of: UInt8.self, capacity: 1024) { bytes in
            try withUnsafeTemporaryAllocation(of: Part.self, capacity: 32) { parts in
                var draft = Draft(limit, context, purpose, Scratch(borrowing: bytes), Scratch(borrowing: parts))
                defer {
                    draft.halt = .finished
                    // SAFETY: if a type has kept its encoder, the draft must leave the stack.
                    if !isKnownUniquelyReferenced(&draft) {
                        draft.bytes.moveToHeap()
                        draft.parts.moveToHeap()
                    }
                }
                try body(draft)
            }
        }
    }

    private init(
        _ limit: Int,
        _ context: AnyObject?,
        _ purpose: Purpose,
        _ bytes: consuming Scratch<UInt8>,
        _ parts: consuming Scratch<Part>
    ) {
        self.limit = limit
        self.context = context
        self.purpose = purpose
        self.bytes = bytes
        self.parts = parts
        self.parts.append(Part(kind: .single, depth: 0, parent: 0, start: 0))
    }

    // MARK: Values

    /// Adds a value to `parent`. It has a name if `parent` is a record.
    func put<T: Encodable>(_ value: T, in parent: Int, name: String?) throws {
        // SAFETY: each cast is to the type that `T` is. `as` would look it up at run time.
        func cast<U>(_: U.Type) -> U { unsafeBitCast(value, to: U.self) }
        if T.self == Int.self { return try putInteger(cast(Int.self), parent, name) }
        if T.self == String.self { return try putString(cast(String.self), parent, name) }
        if T.self == Bool.self { return try putTag(cast(Bool.self) ? Tag.yes : Tag.no, in: parent, name: name) }
        if T.self == Double.self { return try putFixed(Tag.double, cast(Double.self).bitPattern, parent, name) }
        if T.self == Float.self { return try putFixed(Tag.float, cast(Float.self).bitPattern, parent, name) }
        if T.self == [UInt8].self { return try putBytes(cast([UInt8].self), parent, name) }
        if T.self == UInt64.self { return try putInteger(cast(UInt64.self), parent, name) }
        if T.self == UInt32.self { return try putInteger(Int64(cast(UInt32.self)), parent, name) }
        if T.self == UInt16.self { return try putInteger(Int(cast(UInt16.self)), parent, name) }
        if T.self == UInt8.self { return try putInteger(Int(cast(UInt8.self)), parent, name) }
        if T.self == UInt.self { return try putInteger(UInt64(cast(UInt.self)), parent, name) }
        if T.self == Int64.self { return try putInteger(cast(Int64.self), parent, name) }
        if T.self == Int32.self { return try putInteger(Int(cast(Int32.self)), parent, name) }
        if T.self == Int16.self { return try putInteger(Int(cast(Int16.self)), parent, name) }
        if T.self == Int8.self { return try putInteger(Int(cast(Int8.self)), parent, name) }
        if T.self == Int128.self { return try putInteger(cast(Int128.self), parent, name) }
        if T.self == UInt128.self { return try putInteger(cast(UInt128.self), parent, name) }
        try putComposite(value, parent, name)
    }

    func putTag(_ tag: UInt8, in parent: Int, name: String?) throws {
        try beginScalar(size: 1, parent, name)
        bytes.append(tag)
    }

    /// Adds elements to a list. If the list gets no others, it is written as bytes.
    func putRawBytes(_ elements: UnsafeBufferPointer<UInt8>, in list: Int) throws {
        guard hasCapacity(for: elements.count) else { throw haltError }
        if parts[list].kind == .list && parts[list].count == 0 { parts[list].kind = .bytes }
        addPart(.rawBytes, to: list)
        parts[list].count += Int32(elements.count)
        bytes.append(contentsOf: elements)
    }

    /// Adds a record whose fields are already encoded.
    func putRecord(_ fields: UnsafeBufferPointer<UInt8>, count: Int, in parent: Int, name: String?) throws {
        let record = addValue(to: parent, name: name)
        open(record, as: .record)
        guard hasCapacity(for: fields.count) else { throw haltError }
        addPart(.run, to: record)
        parts[record].count = Int32(count)
        bytes.append(contentsOf: fields)
    }

    private func putComposite<T: Encodable>(_ value: T, _ parent: Int, _ name: String?) throws {
        if purpose == .digest && T.self is any OmittedFromDigest.Type {
            return try putTag(Tag.null, in: parent, name: name)
        }
        if calls == WireFormat.maximumCalls { stop(.tooDeep) }
        if try putFoundationValue(value, in: parent, name: name) { return }
        let part = addValue(to: parent, name: name)
        guard halt == nil else { throw haltError }
        calls += 1
        let outerKeys = lastKeys.take()
        defer {
            calls -= 1
            lastKeys = outerKeys
        }
        do {
            try value.encode(to: WireEncoder(draft: self, part: part))
            if purpose.marksOrder { try OrderMark(of: T.self)?.append(to: part, in: self) }
        } catch {
            // The caller may catch the error and write something else.
            parts[part].kind = .dropped
            parts[parent].count -= 1
            if parts[parent].kind == .single { parts[parent].kind = .empty }
            throw error
        }
        guard let completeType else { return }
        let form = CodedForm(type(of: value), lastKeys: lastKeys, in: completeType)
        if !form.isComplete, form.ofCase(of: value)?.isComplete != true { self.completeType = nil }
    }

    private func putInteger<T: FixedWidthInteger>(_ value: T, _ parent: Int, _ name: String?) throws {
        if value >= 0 && value < 128 { return try putTag(UInt8(truncatingIfNeeded: value), in: parent, name: name) }
        let magnitude = value < 0 ? ~value : value
        let width = max(1, (T.bitWidth - magnitude.leadingZeroBitCount + 7) / 8)
        try putFixed((value < 0 ? Tag.negative : Tag.positive) + UInt8(width - 1), magnitude, parent, name)
    }

    private func putFixed(_ tag: UInt8, _ bits: some FixedWidthInteger, _ parent: Int, _ name: String?) throws {
        let width = Tag.width(tag)
        try beginScalar(size: 1 + width, parent, name)
        bytes.append(tag)
        for index in 0..<width { bytes.append(UInt8(truncatingIfNeeded: bits &>> (8 * index))) }
    }

    private func putString(_ value: String, _ parent: Int, _ name: String?) throws {
        try beginScalar(size: 2 + value.utf8.count, parent, name)
        bytes.append(Tag.string)
        appendWithLength(value)
    }

    private func putBytes(_ value: [UInt8], _ parent: Int, _ name: String?) throws {
        try beginScalar(size: 2 + value.count, parent, name)
        bytes.append(Tag.bytes)
        Self.writeLength(value.count) { bytes.append($0) }
        if value.count < [UInt8].largeCount { return value.withUnsafeBufferPointer { bytes.append(contentsOf: $0) } }
        addPart(.kept, to: parent)
        parts[parts.count - 1].count = Int32(kept.count)
        kept.append(value)
        otherBytes += value.count
    }

    // MARK: Containers

    /// Adds a value whose content follows later. After a halt, it has no name.
    func addValue(to parent: Int, name: String?) -> Int {
        let hasCapacity = hasCapacity(for: name?.utf8.count ?? 0)
        addPart(.empty, to: parent)
        countChild(of: parent)
        if hasCapacity, let name { appendWithLength(name) }
        return parts.count - 1
    }

    /// Decides the kind of a value. A list or record can be opened again, but a value cannot have two kinds.
    func open(_ part: Int, as kind: Kind) {
        switch (parts[part].kind, kind) {
        case (.empty, _):
            parts[part].kind = kind
            if kind != .single { otherBytes += 2 }
        case (.record, .record), (.list, .list), (.bytes, .list): break
        default: stop(.conflict)
        }
    }

    private func beginScalar(size: Int, _ parent: Int, _ name: String?) throws {
        guard hasCapacity(for: size + (name?.utf8.count ?? 0)) else { throw haltError }
        let last = parts.count - 1
        if parts[last].kind != .run || parts[last].parent != parent { addPart(.run, to: parent) }
        countChild(of: parent)
        if let name { appendWithLength(name) }
    }

    private func addPart(_ kind: Kind, to parent: Int) {
        let owner = parts[parent]
        var depth = owner.depth
        if owner.kind != .single && kind != .rawBytes {
            if depth < WireFormat.maximumDepth { depth += 1 } else { stop(.tooDeep) }
        }
        let start = Int32(bytes.count)
        parts.append(Part(kind: kind, depth: depth, parent: Int32(parent), start: start, ordinal: owner.count))
    }

    @inline(__always)
    private func countChild(of parent: Int) {
        parts[parent].count += 1
        if parts[parent].kind == .bytes { parts[parent].kind = .list }
    }

    private func appendWithLength(_ text: String) {
        var text = text
        text.withUTF8 { utf8 in
            Self.writeLength(utf8.count) { bytes.append($0) }
            bytes.append(contentsOf: utf8)
        }
    }

    @inline(__always)
    static func writeLength(_ length: Int, to write: (UInt8) -> Void) {
        Varint.write(UInt64(truncatingIfNeeded: length), to: write)
    }

    // MARK: Errors

    /// Checks a lower bound of the size, before memory is taken. `finish` checks the exact size.
    @inline(__always)
    private func hasCapacity(for size: Int) -> Bool {
        if bytes.count + otherBytes + size > limit { stop(.tooLarge) }
        return halt == nil
    }

    func stop(_ reason: Halt) {
        if halt == nil { halt = reason }
    }

    var haltError: CodingFailure {
        switch halt {
        case .tooLarge: .tooLarge(limit: limit)
        case .tooDeep: .tooDeep
        case .conflict: CodingFailure(.refused, "a type encoded two values, or two kinds of container, in one place")
        case .finished, nil: .finished
        }
    }

    func explain(_ error: any Error) -> CodingFailure { halt == nil ? .wrapping(error) : haltError }

    func path(to part: Int) -> [any CodingKey] {
        var path: [any CodingKey] = []
        var part = part
        while part != Self.root {
            let parent = Int(parts[part].parent)
            switch parts[parent].kind {
            case .record: path.append(PathKey(stringValue: String(decoding: name(of: part), as: UTF8.self)))
            case .list: path.append(PathKey(intValue: Int(parts[part].ordinal)))
            default: break
            }
            part = parent
        }
        return path.reversed()
    }

    private func name(of part: Int) -> Slice<UnsafeMutableBufferPointer<UInt8>> {
        let end = part + 1 < parts.count ? Int(parts[part + 1].start) : bytes.count
        return bytes.elements[Int(parts[part].start)..<end].drop { $0 >= 0x80 }.dropFirst()
    }
}
