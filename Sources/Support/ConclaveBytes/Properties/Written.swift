/// What one call of `encode(to:)` writes, without the content of its parts.
final class Written {
    struct Entry: Equatable {
        /// Nil for an element of a list, and for a single value.
        let name: String?
        /// The type within all optionals. Nil for a nested container, whose entries follow as if they were the value's.
        let type: ObjectIdentifier?
    }

    /// A nil that `encodeIfPresent` leaves out has an entry too.
    fileprivate(set) var entries: [Entry] = []
    /// See ``CodedForm``.
    fileprivate(set) var nestedKeys: Any.Type?
    private let check: PropertyCheck?

    /// - Parameter check: visits each part.
    init(by value: some Encodable, for check: PropertyCheck? = nil) {
        self.check = check
        // The real encoder reports errors. Here, an error only leaves properties without entries, which are compared.
        try? value.encode(to: ListingEncoder(written: self))
    }

    fileprivate func add<Value: Encodable>(_ value: Value?, named name: String?) {
        entries.append(Entry(name: name, type: unwrapped(Value.self)))
        if let value, !isPlain(Value.self) { check?.visit(value) }
    }

    fileprivate func addNil(named name: String?) { add(Never?.none, named: name) }

    fileprivate func nest(named name: String) -> ListingEncoder {
        entries.append(Entry(name: name, type: nil))
        return ListingEncoder(written: self)
    }
}

/// Whether `encoder` only lists what a type writes. A value that needs a special encoder may write any number to it.
package func isListing(_ encoder: any Encoder) -> Bool { encoder is ListingEncoder }

/// The type within all optionals.
func unwrapped(_ type: Any.Type) -> ObjectIdentifier {
    isPlain(type) ? ObjectIdentifier(type) : (type as? any AnyOptional.Type)?.content ?? ObjectIdentifier(type)
}

/// Whether encoders write this type themselves.
func isPlain(_ type: Any.Type) -> Bool { plainTypes.contains(ObjectIdentifier(type)) }

private let plainTypes = Set(
    ([
        Bool.self, String.self, Double.self, Float.self, Int.self, Int8.self, Int16.self, Int32.self, Int64.self,
        Int128.self, UInt.self, UInt8.self, UInt16.self, UInt32.self, UInt64.self, UInt128.self, [UInt8].self,
    ] as [Any.Type]).map { ObjectIdentifier($0) }
)

private protocol AnyOptional { static var content: ObjectIdentifier { get } }

extension Optional: AnyOptional {
    fileprivate static var content: ObjectIdentifier { unwrapped(Wrapped.self) }
}

// One generic method serves all overloads of `encode`, except those for 128 bits, whose defaults would throw.

private struct ListingEncoder: Encoder, SingleValueEncodingContainer, UnkeyedEncodingContainer {
    let written: Written

    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }
    var count: Int { written.entries.count }

    func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        KeyedEncodingContainer(ListingFields(written: written))
    }

    func unkeyedContainer() -> any UnkeyedEncodingContainer { self }
    func singleValueContainer() -> any SingleValueEncodingContainer { self }

    func encodeNil() { written.addNil(named: nil) }
    func encode(_ value: some Encodable) { written.add(value, named: nil) }
    func encode(_ value: Int128) { written.add(value, named: nil) }
    func encode(_ value: UInt128) { written.add(value, named: nil) }

    /// Foundation's `Data` encodes itself with this method.
    func encode<Bytes: Sequence>(contentsOf bytes: Bytes) where Bytes.Element == UInt8 { encode([UInt8]()) }

    func nestedContainer<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        container(keyedBy: type)
    }

    func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer { self }
    func superEncoder() -> any Encoder { self }
}

private struct ListingFields<Key: CodingKey>: KeyedEncodingContainerProtocol {
    let written: Written

    var codingPath: [any CodingKey] { [] }

    func encodeNil(forKey key: Key) { written.addNil(named: key.stringValue) }
    func encode(_ value: some Encodable, forKey key: Key) { add(value, key) }
    func encode(_ value: Int128, forKey key: Key) { add(value, key) }
    func encode(_ value: UInt128, forKey key: Key) { add(value, key) }

    func nestedContainer<Nested: CodingKey>(keyedBy: Nested.Type, forKey key: Key) -> KeyedEncodingContainer<Nested> {
        written.nestedKeys = keyedBy
        return written.nest(named: key.stringValue).container(keyedBy: keyedBy)
    }

    func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer {
        written.nest(named: key.stringValue)
    }

    func superEncoder() -> any Encoder { ListingEncoder(written: written) }
    func superEncoder(forKey key: Key) -> any Encoder { written.nest(named: key.stringValue) }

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

    private func add<Value: Encodable>(_ value: Value?, _ key: Key) { written.add(value, named: key.stringValue) }
}
