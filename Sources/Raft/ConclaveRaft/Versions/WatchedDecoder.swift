import ConclaveBytes

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// A decoded value, and the parts of the input that its type does not know.
struct Watched<Value: Decodable>: Decodable {
    let value: Value
    /// Paths such as `add.bonus`. All elements of an array have the same path.
    let skipped: Set<String>

    init(from decoder: any Decoder) throws {
        let watched = WatchedDecoder(decoder)
        value = try watched.decode(Value.self)
        skipped = watched.skippedPaths
    }
}

/// A decoded value. Decoding fills in the keys that its types ask for.
struct WatchedForKeys<Value: Decodable>: DecodableWithConfiguration {
    let value: Value

    init(from decoder: any Decoder, configuration: AskedKeys) throws {
        value = try WatchedDecoder(decoder, notes: Notes(asked: configuration)).decode(Value.self)
    }
}

/// Whether decoding a value reads `userInfo`, also if it then fails.
struct UserInfoUse<Value: Decodable>: Decodable {
    let isUsed: Bool

    init(from decoder: any Decoder) {
        let watched = WatchedDecoder(decoder)
        _ = try? watched.decode(Value.self)
        isUsed = watched.notes.hasReadUserInfo
    }
}

/// What all parts of one value share.
private final class Notes {
    var hasReadUserInfo = false
    /// Nil if no caller asks.
    let asked: AskedKeys?

    init(asked: AskedKeys? = nil) { self.asked = asked }
}

/// Decodes one JSON value with Foundation's decoder, and records what the type leaves out: keys that none of its
/// `CodingKey` types has, and the end of an array.
private final class WatchedDecoder: Decoder, SingleValueDecodingContainer {
    private let base: any Decoder
    private var object: KeyedDecodingContainer<AnyKey>?
    private var keyTypes: [any CodingKey.Type] = []
    /// Whether the value is not an object, or Foundation has decoded it.
    private var hasNoKeys = false
    var hasUnreadElements = false
    /// Parts that were passed on as containers or decoders. They are complete when this value is.
    private var open: [(name: String, part: WatchedDecoder)] = []
    private var skippedInParts: Set<String> = []
    let notes: Notes

    init(_ base: any Decoder, notes: Notes = Notes()) {
        self.base = base
        self.notes = notes
    }

    var codingPath: [any CodingKey] { base.codingPath }
    var userInfo: [CodingUserInfoKey: Any] {
        notes.hasReadUserInfo = true
        return base.userInfo
    }

    /// Call this when the value is decoded.
    var skippedPaths: Set<String> {
        var paths = skippedInParts
        for (name, part) in open { paths.formUnion(part.skippedPaths.map { "\(name).\($0)" }) }
        if hasUnreadElements { paths.insert("[]") }
        // A type without properties asks for no container.
        guard let object = object ?? (hasNoKeys ? nil : try? base.container(keyedBy: AnyKey.self)) else { return paths }
        for key in object.allKeys where !knows(key.stringValue) && (try? object.decodeNil(forKey: key)) != true {
            paths.insert(key.stringValue)
        }
        return paths
    }

    /// Notes that the type asks for this key.
    func read(_ key: some CodingKey) -> AnyKey {
        notes.asked?.add(key)
        return AnyKey(key)
    }

    private func make<Value: Decodable>(_ type: Value.Type) throws -> Value {
        guard let asked = notes.asked else { return try Value(from: self) }
        return try asked.decode(type, at: Int(bitPattern: ObjectIdentifier(self))) { try Value(from: self) }
    }

    private func knows(_ key: String) -> Bool {
        keyTypes.contains { $0.init(stringValue: key) != nil } || open.contains { $0.name == key }
    }

    func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        let object = try object ?? base.container(keyedBy: AnyKey.self)
        self.object = object
        keyTypes.append(type)
        notes.asked?.open(type)
        return KeyedDecodingContainer(WatchedObject(base: object, owner: self))
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
        let array = try base.unkeyedContainer()
        hasNoKeys = true
        hasUnreadElements = !array.isAtEnd
        return WatchedArray(base: array, owner: self)
    }

    func singleValueContainer() -> any SingleValueDecodingContainer { self }

    func decodeNil() -> Bool { (try? base.singleValueContainer().decodeNil()) ?? false }

    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        isPlain(type) ? try plain(type) : try make(type)
    }

    func decode(_ type: Int128.Type) throws -> Int128 { try plain(type) }
    func decode(_ type: UInt128.Type) throws -> UInt128 { try plain(type) }

    private func plain<Value: Decodable>(_ type: Value.Type) throws -> Value {
        let value = try base.singleValueContainer().decode(type)
        hasNoKeys = true
        return value
    }

    func decodePart<Value: Decodable>(_ type: Value.Type, named name: String, from base: any Decoder) throws -> Value {
        let part = WatchedDecoder(base, notes: notes)
        let value = try part.make(type)
        for path in part.skippedPaths { skippedInParts.insert("\(name).\(path)") }
        return value
    }

    /// Passes a part to `body`. If that throws, the type may read the part in another way.
    func openPart<Result>(
        named name: String,
        from base: any Decoder,
        _ body: (WatchedDecoder) throws -> Result
    ) rethrows -> Result {
        let earlier = name == WatchedArray.elementName ? nil : open.first { $0.name == name }?.part
        let part = earlier ?? WatchedDecoder(base, notes: notes)
        let result = try body(part)
        if earlier == nil { open.append((name, part)) }
        return result
    }
}

/// Types without keys, and types that Foundation's decoder treats specially.
private let plainTypes = Set(
    ([
        Bool.self, String.self, Double.self, Float.self, Int.self, Int8.self, Int16.self, Int32.self, Int64.self,
        Int128.self, UInt.self, UInt8.self, UInt16.self, UInt32.self, UInt64.self, UInt128.self, Date.self, Data.self,
        URL.self, Decimal.self, [UInt8].self, [Int].self, [Double].self, [String].self,
    ] as [Any.Type]).map { ObjectIdentifier($0) }
)

private func isPlain(_ type: Any.Type) -> Bool { plainTypes.contains(ObjectIdentifier(type)) }

private struct AnyKey: CodingKey {
    let stringValue: String
    var intValue: Int? { nil }

    init(_ key: some CodingKey) { stringValue = key.stringValue }
    init(stringValue: String) { self.stringValue = stringValue }
    init?(intValue: Int) { nil }
}

private struct WatchedObject<Key: CodingKey>: KeyedDecodingContainerProtocol {
    let base: KeyedDecodingContainer<AnyKey>
    let owner: WatchedDecoder

    var codingPath: [any CodingKey] { base.codingPath }
    var allKeys: [Key] { base.allKeys.compactMap { Key(stringValue: $0.stringValue) } }

    func contains(_ key: Key) -> Bool { base.contains(owner.read(key)) }
    func decodeNil(forKey key: Key) throws -> Bool { try base.decodeNil(forKey: owner.read(key)) }
    func decode(_ type: Int128.Type, forKey key: Key) throws -> Int128 {
        try base.decode(type, forKey: owner.read(key))
    }

    func decode(_ type: UInt128.Type, forKey key: Key) throws -> UInt128 {
        try base.decode(type, forKey: owner.read(key))
    }

    func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
        if isPlain(type) { return try base.decode(type, forKey: owner.read(key)) }
        return try owner.decodePart(type, named: key.stringValue, from: part(key))
    }

    func nestedContainer<Nested>(keyedBy type: Nested.Type, forKey key: Key) throws -> KeyedDecodingContainer<Nested> {
        try owner.openPart(named: key.stringValue, from: part(key)) { try $0.container(keyedBy: type) }
    }

    func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
        try owner.openPart(named: key.stringValue, from: part(key)) { try $0.unkeyedContainer() }
    }

    func superDecoder() throws -> any Decoder { owner.openPart(named: "super", from: try base.superDecoder()) { $0 } }

    func superDecoder(forKey key: Key) throws -> any Decoder {
        owner.openPart(named: key.stringValue, from: try base.superDecoder(forKey: owner.read(key))) { $0 }
    }

    private func part(_ key: Key) throws -> any Decoder {
        guard contains(key) else {
            throw DecodingError.keyNotFound(key, .init(codingPath: codingPath, debugDescription: "The key is missing."))
        }
        return try base.superDecoder(forKey: owner.read(key))
    }
}

private struct WatchedArray: UnkeyedDecodingContainer {
    static let elementName = "[]"

    var base: any UnkeyedDecodingContainer { didSet { owner.hasUnreadElements = !base.isAtEnd } }
    let owner: WatchedDecoder

    var codingPath: [any CodingKey] { base.codingPath }
    var count: Int? { base.count }
    var isAtEnd: Bool { base.isAtEnd }
    var currentIndex: Int { base.currentIndex }

    mutating func decodeNil() throws -> Bool { try base.decodeNil() }
    mutating func decode(_ type: Int128.Type) throws -> Int128 { try base.decode(type) }
    mutating func decode(_ type: UInt128.Type) throws -> UInt128 { try base.decode(type) }

    mutating func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        if isPlain(type) { return try base.decode(type) }
        return try next { [owner] in try owner.decodePart(type, named: Self.elementName, from: $0) }
    }

    mutating func nestedContainer<Nested>(keyedBy type: Nested.Type) throws -> KeyedDecodingContainer<Nested> {
        try openNext { try $0.container(keyedBy: type) }
    }

    mutating func nestedUnkeyedContainer() throws -> any UnkeyedDecodingContainer {
        try openNext { try $0.unkeyedContainer() }
    }

    mutating func superDecoder() throws -> any Decoder { try openNext { $0 } }

    private mutating func openNext<Result>(_ body: (WatchedDecoder) throws -> Result) throws -> Result {
        try next { [owner] in try owner.openPart(named: Self.elementName, from: $0, body) }
    }

    /// Advances only if `body` succeeds, as Foundation's container does.
    private mutating func next<Result>(_ body: (any Decoder) throws -> Result) throws -> Result {
        var advanced = base
        let result = try body(advanced.superDecoder())
        base = advanced
        return result
    }
}
