/// What the `init(from:)` of a type asks for first. It gets no value, because an invented one might make it trap.
final class TypeOpening: Decoder, SingleValueDecodingContainer {
    private struct NoValue: Error {}

    private(set) var keys: (any CodingKey.Type)?
    /// Whether it asks which keys exist, as an enum does.
    private(set) var listsKeys = false
    /// The types that it tries to read as a single value.
    private(set) var wrapped: [Any.Type] = []

    init(_ type: Any.Type?) { _ = try? (type as? any Decodable.Type)?.init(from: self) }

    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedDecodingContainer<Key> {
        keys = keys ?? type
        return KeyedDecodingContainer(Fields(opening: self))
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer { throw NoValue() }
    func singleValueContainer() -> any SingleValueDecodingContainer { self }
    func decodeNil() -> Bool { false }

    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        wrapped.append(type)
        throw NoValue()
    }

    private struct Fields<Key: CodingKey>: KeyedDecodingContainerProtocol {
        let opening: TypeOpening

        var codingPath: [any CodingKey] { [] }

        var allKeys: [Key] {
            opening.listsKeys = true
            return []
        }

        func contains(_ key: Key) -> Bool { true }
        func decodeNil(forKey key: Key) throws -> Bool { throw NoValue() }
        func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value { throw NoValue() }
        func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer { throw NoValue() }
        func superDecoder() throws -> any Decoder { throw NoValue() }
        func superDecoder(forKey key: Key) throws -> any Decoder { throw NoValue() }

        func nestedContainer<Inner: CodingKey>(keyedBy type: Inner.Type, forKey key: Key) throws
            -> KeyedDecodingContainer<Inner>
        {
            throw NoValue()
        }
    }
}
