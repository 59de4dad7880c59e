/// A part of an encoded value, read without its type and without a copy.
///
/// SAFETY: it points into the bytes that were passed to `read`, so it must not outlive that call.
package struct WireValue {
    package enum Content {
        case null
        case bool(Bool)
        /// An integer, or a record with exactly the form of Foundation's `Decimal`.
        case exact(ExactNumber)
        case float(Float)
        /// Also a `Date`, as the seconds since 2001.
        case double(Double)
        /// A string, or a record with exactly the form of a `URL` without a base.
        case text(UnsafeRawBufferPointer)
        /// A record with one field that holds a record. Swift writes each case of an enum in this form.
        case enumCase(UnsafeRawBufferPointer)
        case list
        case record
        /// Bytes, or an integer that no type holds.
        case other
    }

    private static let decimalNames = ["mantissa", "exponent", "length", "isNegative", "isCompact"].map {
        Array($0.utf8)
    }

    let input: WireBytes
    private let offset: Int

    init(at offset: Int, in input: WireBytes) {
        self.input = input
        self.offset = offset
    }

    /// Passes the whole value to `body`. Returns nil if the bytes are malformed.
    package static func read<Result>(_ bytes: [UInt8], _ body: (WireValue) throws -> Result) rethrows -> Result? {
        try bytes.withUnsafeBytes { bytes in
            guard let input = try? WireBytes(checking: bytes) else { return nil }
            return try body(WireValue(at: 0, in: input))
        }
    }

    /// Like `read`, but the time does not grow with the size of other fields.
    ///
    /// SAFETY: on the whole value, `body` may call `field` only with these names, and must not use `content`.
    package static func read<Result>(_ bytes: [UInt8], fields: [[UInt8]], _ body: (WireValue) -> Result) -> Result? {
        bytes.withUnsafeBytes { bytes in
            guard let input = try? WireBytes(checking: bytes, fields: fields) else { return nil }
            return body(WireValue(at: 0, in: input))
        }
    }

    /// The same without generic code, because an index calls it for each change. False if the bytes are malformed.
    ///
    /// SAFETY: `test` has the same limits as `body` above.
    package static func holds(in bytes: [UInt8], fields: [[UInt8]], _ test: (WireValue) -> Bool) -> Bool {
        bytes.withUnsafeBytes { bytes in
            guard let input = try? WireBytes(checking: bytes, fields: fields) else { return false }
            return test(WireValue(at: 0, in: input))
        }
    }

    /// The values of the fields that a caller has named.
    package struct NamedFields {
        fileprivate let input: WireBytes
        /// 0 for a field that is missing.
        fileprivate let offsets: SIMD4<Int32>

        /// Nil if the whole value is no record with this field.
        package subscript(position: Int) -> WireValue? {
            offsets[position] == 0 ? nil : WireValue(at: Int(offsets[position]), in: input)
        }
    }

    /// The same for at most four fields. It finds them in the pass that checks them.
    package static func holds(in bytes: [UInt8], finding fields: [[UInt8]], _ test: (WireValue, NamedFields) -> Bool)
        -> Bool
    {
        bytes.withUnsafeBytes { bytes in
            var offsets = SIMD4<Int32>.zero
            let input = try? WireBytes(checking: bytes, fields: fields) { offsets[$0] = Int32($1) }
            guard let input else { return false }
            return test(WireValue(at: 0, in: input), NamedFields(input: input, offsets: offsets))
        }
    }

    /// The encoding of this part.
    package var bytes: UnsafeRawBufferPointer { input[offset..<input.end(at: offset)] }

    /// Nil unless this is a list with the form of a `Duration`: the two halves of its attoseconds.
    package var seconds: ExactNumber? {
        guard isList, let duration = try? WireFormat.decode(Duration.self, from: bytes, context: nil) else {
            return nil
        }
        return ExactNumber(secondsOf: duration)
    }

    package var isRecord: Bool { input[offset] == Tag.record }

    package var isList: Bool { input[offset] == Tag.list }

    package var content: Content {
        switch input[offset] {
        case ..<Tag.negative: return .exact(ExactNumber(isNegative: false, digits: bits))
        case ..<Tag.null: return bits == .max ? .other : .exact(ExactNumber(isNegative: true, digits: bits + 1))
        case Tag.null: return .null
        case Tag.no, Tag.yes: return .bool(input[offset] == Tag.yes)
        case Tag.float: return .float(Float(bitPattern: UInt32(truncatingIfNeeded: bits)))
        case Tag.double:
            let stored = input[offset + 1..<offset + 9].loadUnaligned(as: UInt64.self)
            return .double(Double(bitPattern: UInt64(littleEndian: stored)))
        case Tag.string: return .text(input[input.content(at: offset)])
        case Tag.list: return .list
        case Tag.record: return recordContent
        default: return .other
        }
    }

    /// Nil unless this is a record with such a field.
    package func field(_ name: [UInt8]) -> WireValue? {
        guard input[offset] == Tag.record else { return nil }
        var found: Int?
        input.forEachWrittenField(at: offset) {
            if $0.name.count == name.count, input[$0.name].elementsEqual(name) { found = Int($0.value) }
        }
        return found.map { WireValue(at: $0, in: input) }
    }

    /// Empty unless this is a record.
    package var fieldNames: [String] {
        input.children(at: offset, isDictionary: true).compactMap { $0.field.map(input.name) }
    }

    /// Does nothing unless this is a list.
    package func forEachElement(_ body: (WireValue) -> Void) {
        if isList { input.forEachElement(at: offset) { body(WireValue(at: $0, in: input)) } }
    }

    /// Nil unless this is a record with exactly the form of a `Decimal` that is a number.
    var decimal: ExactNumber? {
        guard let words = field(Self.decimalNames[0]), words.isList else { return nil }
        let others = Self.decimalNames.dropFirst().compactMap(field)
        var fieldCount = 0
        input.forEachWrittenField(at: offset) { _ in fieldCount += 1 }
        guard fieldCount == 5, others.count == 4, let exponent = others[0].smallInteger, abs(exponent) <= 128,
            let length = others[1].smallInteger, (0...8).contains(length),
            case .bool(let isNegative) = others[2].content, case .bool = others[3].content,
            length > 0 || !isNegative
        else { return nil }
        var digits: UInt128 = 0
        var count = 0
        var isValid = true
        words.forEachElement { element in
            guard let word = element.smallInteger, word >= 0 else { return isValid = false }
            if count < length { digits |= UInt128(word) << (16 * count) }
            count += 1
        }
        return isValid && count == 8 ? ExactNumber(isNegative: isNegative, digits: digits, exponent: exponent) : nil
    }

    /// Nil unless this is a number that a `Double` holds exactly.
    var exactDouble: Double? {
        switch input[offset] {
        case ..<Tag.negative: Double(exactly: bits)
        case ..<Tag.null: Int128(exactly: bits).flatMap { Double(exactly: ~$0) }
        case Tag.float: Double(Float(bitPattern: UInt32(bits)))
        case Tag.double: Double(bitPattern: UInt64(bits))
        default: nil
        }
    }

    private var recordContent: Content {
        if let decimal { return .exact(decimal) }
        guard case let fields = input.content(at: offset), !fields.isEmpty else { return .record }
        // A writer's note repeats the name of the first field.
        let name = input[input.field(at: fields.lowerBound).name]
        var value = 0
        var hasOthers = false
        input.forEachWrittenField(at: offset) {
            if input[$0.name].elementsEqual(name) { value = Int($0.value) } else { hasOthers = true }
        }
        if hasOthers { return .record }
        if input[value] == Tag.record { return Self(at: value, in: input).decimal == nil ? .enumCase(name) : .record }
        let isURL = input[value] == Tag.string && name.elementsEqual("relative".utf8)
        return isURL ? .text(input[input.content(at: value)]) : .record
    }

    /// Nil unless this is an integer of at most 16 bits, without its sign.
    private var smallInteger: Int? {
        guard input[offset] < Tag.null, let size = UInt16(exactly: bits) else { return nil }
        return input[offset] < Tag.negative ? Int(size) : -1 - Int(size)
    }

    /// The bits of a number: its tag if that is the value, and otherwise what follows the tag.
    private var bits: UInt128 {
        let tag = input[offset]
        guard tag >= Tag.positive else { return UInt128(tag) }
        var bits: UInt128 = 0
        for index in 0..<Tag.width(tag) { bits |= UInt128(input[offset + 1 + index]) &<< UInt128(8 * index) }
        return bits
    }
}
