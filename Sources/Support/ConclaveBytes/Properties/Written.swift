/// What one call of `encode(to:)` writes, without the content of its parts.
struct Written {
    struct Entry {
        enum Content {
            case value(Any.Type, isNil: Bool)
            /// A nested keyed container, whose entries follow.
            case record
            /// A nested list or encoder, whose entries follow.
            case other
        }

        let content: Content
        /// Nil for an element of a list, and for a single value.
        var name: String?
        var keyType: (any CodingKey.Type)?
        /// The name of the outermost container that holds this entry.
        var outerName: String?
        /// Only the first entries have it.
        var value: Any?

        var isNil: Bool { if case .value(_, let isNil) = content { isNil } else { false } }
        var isContainer: Bool { if case .value = content { false } else { true } }
    }

    /// Gets each part that is not plain, after the parts within it.
    typealias Visitor = (CodedForm, Written, _ part: () -> Any) -> Void

    /// A nil that `encodeIfPresent` leaves out has an entry too.
    fileprivate(set) var entries: [Entry] = []
    /// Those of its keyed containers, in their order.
    fileprivate(set) var keyTypes: [any CodingKey.Type] = []
    /// Whether the value itself is a keyed container.
    fileprivate(set) var isKeyed = false

    static func list<Value: Encodable>(_ value: Value, _ visitor: @escaping Visitor) {
        Listing(Value.self, visitor, at: nil).list(value)
    }
}

/// One call of `encode(to:)` while it runs.
private final class Listing {
    typealias Entry = Written.Entry

    /// A type with more elements is a collection.
    private static var keptValues: Int { 64 }

    var written = Written()
    private let outermost: Any.Type
    private let visitor: Written.Visitor
    private let place: (encoder: ListingEncoder, key: (any CodingKey)?)?

    init(_ outermost: Any.Type, _ visitor: @escaping Written.Visitor, at place: (ListingEncoder, (any CodingKey)?)?) {
        self.outermost = outermost
        self.visitor = visitor
        self.place = place
    }

    var codingPath: [any CodingKey] {
        guard let place else { return [] }
        return place.encoder.codingPath + (place.key.map { [$0] } ?? [])
    }

    func list(_ value: some Encodable) {
        // The real encoder has had this value, and has reported its errors.
        guard (try? value.encode(to: ListingEncoder(listing: self))) != nil else { return }
        var form = CodedForm(type(of: value), lastKeys: written.keyTypes.last, in: outermost)
        if !form.isComplete, written.keyTypes.count == 1, !written.entries.contains(where: \.isContainer) {
            form = form.ofCase(of: value) ?? form
        }
        visitor(form, written) { value }
    }

    /// - Parameter type: the declared type, which may be optional.
    func add<Value: Encodable>(
        _ value: Value?,
        of type: Any.Type = Value.self,
        at key: (any CodingKey)?,
        in encoder: ListingEncoder
    ) {
        add(.value(type, isNil: value == nil), at: key, in: encoder)
        guard let value else { return }
        if written.entries.count <= Self.keptValues { written.entries[written.entries.count - 1].value = value }
        if !isPlain(Value.self) { Listing(outermost, visitor, at: (encoder, key)).list(value) }
    }

    func add(_ content: Entry.Content, at key: (any CodingKey)?, in encoder: ListingEncoder) {
        var entry = Entry(content: content, outerName: encoder.outerName)
        if let key, case let keyType = type(of: key), keyType != Position.self {
            entry.name = key.stringValue
            entry.keyType = keyType
        }
        written.entries.append(entry)
    }
}

/// Whether `encoder` only lists what a type writes. A value that needs a special encoder may write any number to it.
package func isListing(_ encoder: any Encoder) -> Bool { encoder is ListingEncoder }

/// The type within all optionals.
func unwrapped(_ type: Any.Type) -> Any.Type {
    isPlain(type) ? type : (type as? any AnyOptional.Type)?.content ?? type
}

/// Whether encoders write this type themselves.
func isPlain(_ type: Any.Type) -> Bool { plainTypes.contains(ObjectIdentifier(type)) }

private let plainTypes = Set(
    ([
        Bool.self, String.self, Double.self, Float.self, Int.self, Int8.self, Int16.self, Int32.self, Int64.self,
        Int128.self, UInt.self, UInt8.self, UInt16.self, UInt32.self, UInt64.self, UInt128.self, [UInt8].self,
    ] as [Any.Type]).map { ObjectIdentifier($0) }
)

private protocol AnyOptional { static var content: Any.Type { get } }

extension Optional: AnyOptional {
    fileprivate static var content: Any.Type { unwrapped(Wrapped.self) }
}

// One generic method serves all overloads of `encode`, except those for 128 bits, whose defaults would throw.

/// The step of a coding path to an element, or to a superclass.
private struct Position: CodingKey {
    static var superclass: Self { Self(intValue: nil) }

    let intValue: Int?

    var stringValue: String { intValue.map(String.init) ?? "super" }

    init(intValue: Int?) { self.intValue = intValue }
    init(intValue: Int) { self.intValue = intValue }
    init?(stringValue: String) { nil }
}

private struct ListingEncoder: Encoder, SingleValueEncodingContainer {
    let listing: Listing
    /// From the value to this container.
    var steps: [any CodingKey] = []
    /// See `Written.Entry`.
    var outerName: String?

    var codingPath: [any CodingKey] { listing.codingPath + steps }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        listing.written.keyTypes.append(type)
        if steps.isEmpty { listing.written.isKeyed = true }
        return KeyedEncodingContainer(ListingFields(encoder: self))
    }

    func unkeyedContainer() -> any UnkeyedEncodingContainer { ListingElements(encoder: self) }
    func singleValueContainer() -> any SingleValueEncodingContainer { self }

    func encodeNil() { listing.add(Never?.none, at: nil, in: self) }
    func encode(_ value: some Encodable) { listing.add(value, at: nil, in: self) }
    func encode(_ value: Int128) { listing.add(value, at: nil, in: self) }
    func encode(_ value: UInt128) { listing.add(value, at: nil, in: self) }

    func nested(_ content: Written.Entry.Content, at key: any CodingKey) -> Self {
        listing.add(content, at: key, in: self)
        return Self(listing: listing, steps: steps + [key], outerName: outerName ?? key.stringValue)
    }
}

private struct ListingElements: UnkeyedEncodingContainer {
    let encoder: ListingEncoder
    var count = 0

    var codingPath: [any CodingKey] { encoder.codingPath }

    mutating func encodeNil() { add(Never?.none) }
    mutating func encode(_ value: some Encodable) { add(value) }
    mutating func encode(_ value: Int128) { add(value) }
    mutating func encode(_ value: UInt128) { add(value) }

    /// Foundation's `Data` encodes itself with this method.
    mutating func encode<Bytes: Sequence>(contentsOf bytes: Bytes) where Bytes.Element == UInt8 {
        _ = encoder.nested(.other, at: Position(intValue: count))
        count += bytes.underestimatedCount
    }

    mutating func nestedContainer<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        superEncoder().container(keyedBy: type)
    }

    mutating func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer { superEncoder().unkeyedContainer() }
    mutating func superEncoder() -> any Encoder { encoder.nested(.other, at: next()) }

    private mutating func add<Value: Encodable>(_ value: Value?) { encoder.listing.add(value, at: next(), in: encoder) }

    private mutating func next() -> Position {
        defer { count += 1 }
        return Position(intValue: count)
    }
}

private struct ListingFields<Key: CodingKey>: KeyedEncodingContainerProtocol {
    let encoder: ListingEncoder

    var codingPath: [any CodingKey] { encoder.codingPath }

    func encodeNil(forKey key: Key) { add(Never?.none, key) }
    func encode(_ value: some Encodable, forKey key: Key) { encoder.listing.add(value, at: key, in: encoder) }
    func encode(_ value: Int128, forKey key: Key) { encoder.listing.add(value, at: key, in: encoder) }
    func encode(_ value: UInt128, forKey key: Key) { encoder.listing.add(value, at: key, in: encoder) }

    func nestedContainer<Nested: CodingKey>(keyedBy: Nested.Type, forKey key: Key) -> KeyedEncodingContainer<Nested> {
        encoder.nested(.record, at: key).container(keyedBy: keyedBy)
    }

    func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer {
        encoder.nested(.other, at: key).unkeyedContainer()
    }

    /// The keys of a superclass count as the value's own.
    func superEncoder() -> any Encoder {
        var inner = encoder
        inner.steps.append(Position.superclass)
        return inner
    }

    func superEncoder(forKey key: Key) -> any Encoder { encoder.nested(.other, at: key) }

    // Each overload has a default, which would hide a nil.
    func encodeIfPresent(_ value: Bool?, forKey key: Key) { add(value, key) }
    func encodeIfPresent(_ value: String?, forKey key: Key) { add(value, key) }
    func encodeIfPresent(_ value: Double?, forKey key: Key) { add(value, key) }
    func encodeIfPresent(_ value: Float?, forKey key: Key) { add(value, key) }
    func encodeIfPresent(_ value: Int?, forKey key: Key) { add(value, key) }
    func encodeIfPresent(_ value: Int8?, forKey key: Key) { add(value, key) }
    func encodeIfPresent(_ value: Int16?, forKey key: Key) { add(value, key) }
    func encodeIfPresent(_ value: Int32?, forKey key: Key) { add(value, key) }
    func encodeIfPresent(_ value: Int64?, forKey key: Key) { add(value, key) }
    func encodeIfPresent(_ value: Int128?, forKey key: Key) { add(value, key) }
    func encodeIfPresent(_ value: UInt?, forKey key: Key) { add(value, key) }
    func encodeIfPresent(_ value: UInt8?, forKey key: Key) { add(value, key) }
    func encodeIfPresent(_ value: UInt16?, forKey key: Key) { add(value, key) }
    func encodeIfPresent(_ value: UInt32?, forKey key: Key) { add(value, key) }
    func encodeIfPresent(_ value: UInt64?, forKey key: Key) { add(value, key) }
    func encodeIfPresent(_ value: UInt128?, forKey key: Key) { add(value, key) }
    func encodeIfPresent<Value: Encodable>(_ value: Value?, forKey key: Key) { add(value, key) }

    private func add<Value: Encodable>(_ value: Value?, _ key: Key) {
        encoder.listing.add(value, of: Value?.self, at: key, in: encoder)
    }
}
