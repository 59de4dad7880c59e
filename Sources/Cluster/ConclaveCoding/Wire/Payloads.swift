/// Matches the payloads without a label between builds.
///
/// Swift names them by their position among all payloads of the case, so a new field before one changes its name.
/// A set of positions is a bit mask.
enum Payloads {
    private static let names = (0..<64).map { "_\($0)" }

    /// The number in a name from `_0` to `_63`.
    @inline(__always)
    static func position(named name: UnsafeRawBufferPointer) -> Int? {
        guard name.count == 2 || name.count == 3, name[0] == UInt8(ascii: "_") else { return nil }
        let first = Int(name[1] &- UInt8(ascii: "0"))
        let last = Int(name[name.count - 1] &- UInt8(ascii: "0"))
        if name.count == 2 { return last < 10 ? last : nil }
        return first > 0 && last < 10 && 10 * first + last < 64 ? 10 * first + last : nil
    }

    /// What a record has.
    struct Found {
        var written: UInt64 = 0
        /// Where the value of the wanted position starts.
        var offset: Int?
        /// Whether a nil of the same name precedes that value, which marks it as an optional.
        var isMarked = false
    }

    static func scan(_ record: Int, in input: WireBytes, for wanted: Int? = nil) -> Found {
        var found = Found()
        input.forEachWrittenField(at: record) { field in
            guard let position = position(named: input[field.name]) else { return }
            found.written |= 1 << position
            guard position == wanted else { return }
            if let earlier = found.offset { found.isMarked = input[earlier] == Tag.null }
            found.offset = Int(field.value)
        }
        return found
    }

    /// Whether the reader has each of the `written` positions.
    static func knowsAll<Key: CodingKey>(of written: UInt64, keys: Key.Type) -> Bool {
        var rest = written
        while rest != 0 && Key(stringValue: names[rest.trailingZeroBitCount]) != nil { rest &= rest - 1 }
        return rest == 0
    }

    /// The writer's position for the reader's `position`, or nil if that is ambiguous.
    static func source<Key: CodingKey>(of position: Int, written: UInt64, keys: Key.Type) -> Int? {
        if knowsAll(of: written & ~(1 << position), keys: keys) { return position }
        let known = names.indices.reduce(UInt64(1) << position) {
            Key(stringValue: names[$1]) == nil ? $0 : $0 | 1 << $1
        }
        // The writer has added payloads without a label.
        if known & ~written == 0 { return position }
        guard known.nonzeroBitCount == written.nonzeroBitCount else { return nil }
        var rest = written
        for _ in 0..<rank(of: position, in: known) { rest &= rest - 1 }
        return rest.trailingZeroBitCount
    }

    /// How many of `positions` come before `position`.
    static func rank(of position: Int, in positions: UInt64) -> Int {
        (positions & ((1 << position) - 1)).nonzeroBitCount
    }

    /// Whether a nil is written for an optional, if it is a payload without a label. Other builds need it to count.
    ///
    /// A nil one is written if the case has another such payload among its first 16. A set one follows a nil if there
    /// is another among the next 4. Each step of this search compares strings, so it is short.
    static func needsNil<Key: CodingKey>(for key: Key, isSet: Bool) -> Bool {
        var name = key.stringValue
        guard let own = name.withUTF8({ position(named: UnsafeRawBufferPointer($0)) }) else { return false }
        let others = isSet ? own + 1..<min(own + 5, names.count) : 0..<16
        return others.contains { $0 != own && Key(stringValue: names[$0]) != nil } && !Key.takesAnyName
    }
}

extension CodingKey {
    /// Whether the keys are data, like those of a dictionary, and not the fields of a type.
    static var takesAnyName: Bool { Self(stringValue: "\u{1}") != nil }
}
