import ConclaveBytes

/// Where a value is in the input.
struct Place {
    let offset: Int
    /// Whether the value is an element of bytes, which has no tag.
    var isRawByte = false
}

/// A value while it is decoded.
///
/// SAFETY: `input` is valid only until `run` returns, but a type can keep its decoder. So `run` sets `halt`, and each
/// method of a decoder or container checks `halt` before it touches `input`.
final class Reading {
    /// Why nothing more can be read. It is permanent, so that a type that catches errors cannot keep recursing.
    private enum Halt { case tooDeep, finished }

    let input: WireBytes
    let context: AnyObject?
    let log: ReadLog?
    // SAFETY: no access to these properties spans a call of a user's code, so accesses cannot overlap.
    @exclusivity(unchecked) private var halt: Halt?
    @exclusivity(unchecked) private var calls = 0
    /// The work that coding paths may still cost. A path is found by a search from the start of the input. Without a
    /// limit, a type that catches an error for each element would take quadratic time. Later paths are incomplete.
    @exclusivity(unchecked) private var pathSteps: Int
    /// The only field of a record, if the type asked for the keys and did not know its name.
    @exclusivity(unchecked) var unknownCase: WireBytes.Field?
    /// The last payload without a label that the type read as an optional.
    @exclusivity(unchecked) var optionalPayload: Int?
    /// The field that was read last. Most types read their fields in the order in which they write them.
    @exclusivity(unchecked) var lastField = (record: -1, value: 0)
    /// How many values were read behind all earlier ones, without nils. Negative if that says nothing about the rest.
    @exclusivity(unchecked) private(set) var readsInOrder = 0
    @exclusivity(unchecked) private var furthestRead = -1

    init(_ input: WireBytes, context: AnyObject?, log: ReadLog?) {
        self.input = input
        self.context = context
        self.log = log
        pathSteps = 4096 + 4 * input.count
    }

    func run<T: Decodable>(_ type: T.Type) throws -> T {
        defer { halt = .finished }
        do {
            let value = try read(type, at: Place(offset: 0))
            try check()
            return value
        } catch {
            throw explain(error)
        }
    }

    var isHalted: Bool { halt != nil }

    @inline(__always)
    func check() throws {
        if let halt { throw halt == .tooDeep ? CodingFailure.tooDeep : CodingFailure.finished }
    }

    // MARK: Values

    @inline(__always)
    func read<T: Decodable>(_ type: T.Type, at place: Place) throws -> T {
        do { return try value(type, at: place) } catch { return try recover(from: error, at: place) }
    }

    /// Throws the error, unless the log has another way to read the value.
    @inline(never)
    private func recover<T: Decodable>(from error: any Error, at place: Place) throws -> T {
        if let readScalar = log?.readScalar, !isHalted, !place.isRawByte, tag(at: place) < Tag.list,
            let found = readScalar(T.self, Array(input[place.offset..<input.end(at: place.offset)])),
            let value = found as? T
        {
            recordRead(at: place.offset)
            return value
        }
        log?.failures.append(Int32(place.offset))
        throw error
    }

    private func value<T: Decodable>(_ type: T.Type, at place: Place) throws -> T {
        try check()
        // SAFETY: each cast is from the type that `T` is. `as` would look it up at run time.
        func cast<U>(_ value: U) -> T {
            recordRead(at: place.offset)
            return unsafeBitCast(value, to: T.self)
        }
        if T.self == Int.self { return cast(try integer(Int.self, place)) }
        if T.self == String.self { return cast(try string(place)) }
        if T.self == Bool.self { return cast(try bool(place)) }
        if T.self == Double.self { return cast(try floatingPoint(Double.self, place)) }
        if T.self == Float.self { return cast(try floatingPoint(Float.self, place)) }
        if T.self == UInt64.self { return cast(try integer(UInt64.self, place)) }
        if T.self == UInt32.self { return cast(try integer(UInt32.self, place)) }
        if T.self == UInt16.self { return cast(try integer(UInt16.self, place)) }
        if T.self == UInt8.self { return cast(try integer(UInt8.self, place)) }
        if T.self == UInt.self { return cast(try integer(UInt.self, place)) }
        if T.self == Int64.self { return cast(try integer(Int64.self, place)) }
        if T.self == Int32.self { return cast(try integer(Int32.self, place)) }
        if T.self == Int16.self { return cast(try integer(Int16.self, place)) }
        if T.self == Int8.self { return cast(try integer(Int8.self, place)) }
        if T.self == Int128.self { return cast(try integer(Int128.self, place)) }
        if T.self == UInt128.self { return cast(try integer(UInt128.self, place)) }
        if tag(at: place) == Tag.bytes && T.self == [UInt8].self {
            return cast([UInt8](copying: input[input.content(at: place.offset)]))
        }
        return try foundationValue(at: place) { try composite(type, place) }
    }

    func readNil(at place: Place) -> Bool {
        guard !isHalted && tag(at: place) == Tag.null else { return false }
        log?.recordRead(at: place.offset)
        return true
    }

    /// Valid until `run` returns.
    func readBytes(at place: Place) throws -> UnsafeRawBufferPointer {
        try check()
        guard tag(at: place) == Tag.bytes else { throw mismatch([UInt8].self, "bytes", place) }
        recordRead(at: place.offset)
        return input[input.content(at: place.offset)]
    }

    func openRecord(at place: Place) throws -> Record {
        try check()
        guard tag(at: place) == Tag.record else { throw mismatch([String: Any].self, "a record", place) }
        recordRead(at: place.offset)
        return Record(at: place.offset, in: input)
    }

    /// Returns the number of elements, and where the first one starts.
    func openList(at place: Place) throws -> (count: Int, start: Int) {
        try check()
        let tag = tag(at: place)
        guard tag == Tag.list || tag == Tag.bytes else { throw mismatch([Any].self, "a list", place) }
        let content = input.content(at: place.offset)
        if tag == Tag.list || content.isEmpty { recordRead(at: place.offset) }
        if tag == Tag.bytes {
            readsInOrder = .min
            return (content.count, content.lowerBound)
        }
        var count = 0
        var cursor = content.lowerBound
        while cursor < content.upperBound {
            count += 1
            cursor = input.end(at: cursor)
        }
        return (count, content.lowerBound)
    }

    private func composite<T: Decodable>(_ type: T.Type, _ place: Place) throws -> T {
        if calls == WireFormat.maximumCalls { halt = .tooDeep }
        try check()
        let readCount = log?.reads.count ?? 0
        calls += 1
        defer { calls -= 1 }
        // A type without fields need not open its record.
        if tag(at: place) == Tag.record { recordRead(at: place.offset) }
        if T.self is AnyClass { log?.hasObjects = true }
        if let log, log.findsPairs, tag(at: place) == Tag.list, let mark = OrderMark(of: type) {
            if mark == .dictionary { log.pairLists.append(Int32(place.offset)) }
            if mark == .set { log.hasSets = true }
        }
        do {
            let decoder = WireDecoder(reading: self, place: place)
            guard let asked = log?.asked else { return try T(from: decoder) }
            return try asked.decode(type, at: place.offset) { try T(from: decoder) }
        } catch {
            log?.forgetReads(from: readCount)
            readsInOrder = .min
            throw error
        }
    }

    private func integer<T: FixedWidthInteger>(_ type: T.Type, _ place: Place) throws -> T {
        let tag = tag(at: place)
        if tag < Tag.positive { return T(truncatingIfNeeded: tag) }
        guard tag < Tag.null else { throw mismatch(type, "an integer", place) }
        guard let magnitude = T(exactly: bits(at: place)), T.isSigned || tag < Tag.negative else {
            throw corrupted("the number does not fit into \(type)", place)
        }
        return tag < Tag.negative ? magnitude : ~magnitude
    }

    private func floatingPoint<T: BinaryFloatingPoint>(_ type: T.Type, _ place: Place) throws -> T {
        let exact: T?
        switch tag(at: place) {
        case Tag.float:
            return T(Float(bitPattern: UInt32(bits(at: place))))
        case Tag.double:
            let bits = input[place.offset + 1..<place.offset + 9].loadUnaligned(as: UInt64.self)
            let value = Double(bitPattern: UInt64(littleEndian: bits))
            exact = value.isNaN || Double(T(value)) == value ? T(value) : nil
        case ..<Tag.negative: exact = T(exactly: try integer(UInt128.self, place))
        case ..<Tag.null: exact = T(exactly: try integer(Int128.self, place))
        default: throw mismatch(type, "a number", place)
        }
        guard let exact else { throw corrupted("the number does not fit into \(type)", place) }
        return exact
    }

    private func bool(_ place: Place) throws -> Bool {
        let tag = tag(at: place)
        guard tag == Tag.no || tag == Tag.yes else { throw mismatch(Bool.self, "a Boolean", place) }
        return tag == Tag.yes
    }

    private func string(_ place: Place) throws -> String {
        guard tag(at: place) == Tag.string else { throw mismatch(String.self, "a string", place) }
        let content = input[input.content(at: place.offset)]
        if WireBytes.isASCII(content) { return String(decoding: content, as: UTF8.self) }
        let text = content.withMemoryRebound(to: UInt8.self) { String(validating: $0, as: UTF8.self) }
        guard let text else { throw corrupted("a string is not UTF-8", place) }
        return text
    }

    func tag(at place: Place) -> UInt8 { place.isRawByte ? Tag.positive : input[place.offset] }

    /// The bytes after the tag of a number.
    private func bits(at place: Place) -> UInt128 {
        if place.isRawByte { return UInt128(input[place.offset]) }
        var bits: UInt128 = 0
        for index in (0..<Tag.width(input[place.offset])).reversed() {
            bits = bits &<< 8 | UInt128(input[place.offset + 1 + index])
        }
        return bits
    }

    @inline(__always)
    func recordRead(at offset: Int) {
        log?.recordRead(at: offset)
        guard offset > furthestRead else { return }
        furthestRead = offset
        readsInOrder += 1
    }

    /// Records a container and all its content.
    func recordWholeRead(at offset: Int) {
        log?.recordWholeRead(at: offset)
        guard offset > furthestRead else { return }
        furthestRead = input.end(at: offset) - 1
        readsInOrder += input.countValues(at: offset)
    }

    // MARK: Errors

    func path(to offset: Int) -> [any CodingKey] { isHalted ? [] : input.path(to: offset, steps: &pathSteps) }

    func errorContext(_ reason: String, at offset: Int) -> DecodingError.Context {
        DecodingError.Context(codingPath: path(to: offset), debugDescription: reason)
    }

    private func mismatch(_ type: Any.Type, _ expected: String, _ place: Place) -> DecodingError {
        log?.failures.append(Int32(place.offset))
        let context = errorContext("expected \(expected), found \(Tag.describe(tag(at: place)))", at: place.offset)
        return tag(at: place) == Tag.null ? .valueNotFound(type, context) : .typeMismatch(type, context)
    }

    private func corrupted(_ reason: String, _ place: Place) -> DecodingError {
        .dataCorrupted(errorContext(reason, at: place.offset))
    }

    private func explain(_ error: any Error) -> CodingFailure {
        if halt == .tooDeep { return .tooDeep }
        // This is what the compiler's code for an enum throws. It does not name the case.
        if let unknownCase, case DecodingError.typeMismatch(let type, let context) = error,
            context.debugDescription.utf8.starts(with: "Invalid number of keys".utf8)
        {
            let name = String(decoding: input[unknownCase.name].prefix(60), as: UTF8.self)
            return CodingFailure(
                .mismatch,
                "\(type) has no case \"\(name)\"",
                at: context.codingPath,
                underlying: error
            )
        }
        return .wrapping(error)
    }
}
