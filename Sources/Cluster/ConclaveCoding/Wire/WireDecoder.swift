// The decoder and its containers are handles of a place in a `Reading`. Those that are existentials fit without a box.
// One generic method serves all overloads of `decode`, except those for 128 bits, whose defaults would throw.

import ConclaveBytes

struct WireDecoder: Decoder, SingleValueDecodingContainer {
    let reading: Reading
    let place: Place

    var codingPath: [any CodingKey] { reading.path(to: place.offset) }
    var userInfo: [CodingUserInfoKey: Any] { (reading.context as? any DecodingContext)?.userInfo ?? [:] }

    func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        let record = try reading.openRecord(at: place)
        reading.log?.asked?.open(type)
        return AnyContainers.of(type).decoding(record, in: reading)
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer { try ListDecoder(reading, at: place) }
    func singleValueContainer() -> any SingleValueDecodingContainer { self }

    func decodeNil() -> Bool { reading.readNil(at: place) }
    func decode<T: Decodable>(_ type: T.Type) throws -> T { try reading.read(type, at: place) }
    func decode(_ type: Int128.Type) throws -> Int128 { try reading.read(type, at: place) }
    func decode(_ type: UInt128.Type) throws -> UInt128 { try reading.read(type, at: place) }
}

struct RecordDecoder<Key: CodingKey>: RecordDecoding {
    let reading: Reading
    let record: Record

    var codingPath: [any CodingKey] { reading.path(to: record.offset) }

    var allKeys: [Key] {
        guard !reading.isHalted else { return [] }
        if let log = reading.log, Key.takesAnyName { log.dictionaries.append(Int32(record.offset)) }
        guard let field = record.onlyField(in: reading.input) else {
            reading.unknownCase = nil
            return Self.keys(of: record, in: reading.input)
        }
        guard let key = Key(stringValue: reading.input.name(of: field)) else {
            reading.unknownCase = field
            return []
        }
        return [key]
    }

    /// Not inlined, so that an enum does not pay for the type metadata that this needs.
    @inline(never)
    private static func keys(of record: Record, in input: WireBytes) -> [Key] {
        var names: [String] = []
        record.forEachField(in: input) { names.append(input.name(of: $0)) }
        return names.compactMap { Key(stringValue: $0) }
    }

    func contains(_ key: Key) -> Bool {
        // Reading an ambiguous payload throws. It must not pass for nil.
        do { return try find(key, isRequired: false) != nil } catch { return true }
    }

    func decodeNil(forKey key: Key) throws -> Bool { reading.readNil(at: try place(key, isRequired: false)) }

    @inline(__always)
    func decode<T: Decodable>(_ type: T.Type, forKey key: Key) throws -> T {
        let place = try place(key)
        defer { reading.lastField = (record.offset, place.offset) }
        return try reading.read(type, at: place)
    }

    func decode(_ type: Int128.Type, forKey key: Key) throws -> Int128 { try reading.read(type, at: place(key)) }
    func decode(_ type: UInt128.Type, forKey key: Key) throws -> UInt128 { try reading.read(type, at: place(key)) }

    func nestedContainer<Nested: CodingKey>(
        keyedBy type: Nested.Type,
        forKey key: Key
    ) throws -> KeyedDecodingContainer<Nested> {
        try WireDecoder(reading: reading, place: place(key)).container(keyedBy: type)
    }

    func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
        try ListDecoder(reading, at: place(key))
    }

    func superDecoder() throws -> any Decoder {
        WireDecoder(reading: reading, place: try place(PathKey(stringValue: PathKey.superName)))
    }

    func superDecoder(forKey key: Key) throws -> any Decoder { WireDecoder(reading: reading, place: try place(key)) }

    @inline(__always)
    private func place(_ key: some CodingKey, isRequired: Bool = true) throws -> Place {
        if let offset = try find(key, isRequired: isRequired) { return Place(offset: offset) }
        try reading.check()
        throw DecodingError.keyNotFound(key, reading.errorContext("a field is missing", at: record.offset))
    }

    @inline(__always)
    private func find(_ key: some CodingKey, isRequired: Bool) throws -> Int? {
        guard !reading.isHalted else { return nil }
        reading.log?.asked?.add(key)
        var name = key.stringValue
        return try name.withUTF8 { utf8 in
            let name = UnsafeRawBufferPointer(utf8)
            if let position = Payloads.position(named: name) { return try payload(at: position, isRequired) }
            let last = reading.lastField
            let offset = record.find(name, in: reading.input, after: last.record == record.offset ? last.value : nil)
            if offset == nil { reading.log?.recordAbsent(name, in: record.offset) }
            return offset
        }
    }

    private func payload(at position: Int, _ isRequired: Bool) throws -> Int? {
        let found = Payloads.scan(record.offset, in: reading.input, for: position)
        let written = found.written
        if written & ~(1 << position) == 0 || (position == 0 && found.offset != nil && !found.isMarked) {
            return found.offset
        }
        guard let source = Payloads.source(of: position, written: written, keys: Key.self) else { throw ambiguity }
        guard source == position else { return Payloads.scan(record.offset, in: reading.input, for: source).offset }
        guard found.isMarked else { return found.offset }
        if !isRequired { reading.optionalPayload = found.offset }
        // The writer has an optional where this build has none, and more payloads: it may have inserted the optional.
        guard reading.optionalPayload == found.offset || Payloads.knowsAll(of: written, keys: Key.self) else {
            throw ambiguity
        }
        return found.offset
    }

    private var ambiguity: DecodingError {
        let reason = "the payloads without a label do not match those of this build. Give new payloads a label"
        return .dataCorrupted(reading.errorContext(reason, at: record.offset))
    }
}

/// Reads a list or bytes. It moves to the next element only if reading one succeeds.
private struct ListDecoder: UnkeyedDecodingContainer {
    private let reading: Reading
    private let offset: Int32
    private let elementCount: Int32
    private var index: Int32 = 0
    private var cursor: Int32

    init(_ reading: Reading, at place: Place) throws {
        let (count, start) = try reading.openList(at: place)
        self.reading = reading
        offset = Int32(place.offset)
        elementCount = Int32(count)
        cursor = Int32(start)
    }

    var codingPath: [any CodingKey] { reading.path(to: Int(offset)) }
    var count: Int? { Int(elementCount) }
    var currentIndex: Int { Int(index) }
    // After a halt, a loop that skips unreadable elements must end.
    var isAtEnd: Bool { index == elementCount || reading.isHalted }

    mutating func decodeNil() throws -> Bool {
        let place = try current(Any?.self)
        guard reading.readNil(at: place) else { return false }
        advance(past: place)
        return true
    }

    mutating func decode<T: Decodable>(_ type: T.Type) throws -> T { try read(type) }
    mutating func decode(_ type: Int128.Type) throws -> Int128 { try read(type) }
    mutating func decode(_ type: UInt128.Type) throws -> UInt128 { try read(type) }

    mutating func nestedContainer<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        try next([String: Any].self) { try $0.container(keyedBy: type) }
    }

    mutating func nestedUnkeyedContainer() throws -> any UnkeyedDecodingContainer {
        try next([Any].self) { try $0.unkeyedContainer() }
    }

    mutating func superDecoder() throws -> any Decoder { try next(Any.self) { $0 } }

    private mutating func read<T: Decodable>(_ type: T.Type) throws -> T { try next(type) { try $0.decode(type) } }

    @inline(__always)
    private mutating func next<T>(_ type: Any.Type, _ body: (WireDecoder) throws -> T) throws -> T {
        let place = try current(type)
        let value = try body(WireDecoder(reading: reading, place: place))
        advance(past: place)
        return value
    }

    private func current(_ type: Any.Type) throws -> Place {
        try reading.check()
        guard index < elementCount else {
            throw DecodingError.valueNotFound(type, reading.errorContext("the list is too short", at: Int(offset)))
        }
        return Place(offset: Int(cursor), isRawByte: reading.input[Int(offset)] == Tag.bytes)
    }

    private mutating func advance(past place: Place) {
        index += 1
        cursor = Int32(place.isRawByte ? place.offset + 1 : reading.input.end(at: place.offset))
    }
}
