/// The Swift types in a value, as its `encode(to:)` shows them. That includes the types of nil optionals.
final class ValueShape: Encoder {
    /// Nil for a nested container, such as the payloads of a case.
    let type: Any.Type?
    /// Encoded only if a path leads here.
    private var value: (any Encodable)?
    private(set) var keys: (any CodingKey.Type)?
    private(set) var fields: [String: ValueShape] = [:]
    /// Nil unless the value is a list.
    private(set) var elements: [ValueShape]?
    /// The single value that stands for this one.
    private(set) var wrapped: ValueShape?

    init(type: Any.Type? = nil) { self.type = type }

    init<Value: Encodable>(_ value: Value) {
        type = Value.self
        self.value = value
    }

    /// Fills the properties. Runs the program's code.
    func expand() { try? value.take()?.encode(to: self) }

    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        keys = type
        return KeyedEncodingContainer(Fields(shape: self))
    }

    func unkeyedContainer() -> any UnkeyedEncodingContainer {
        elements = elements ?? []
        return Values(shape: self)
    }

    func singleValueContainer() -> any SingleValueEncodingContainer { Values(shape: self) }

    private struct Values: UnkeyedEncodingContainer, SingleValueEncodingContainer {
        let shape: ValueShape

        var codingPath: [any CodingKey] { [] }
        var count: Int { shape.elements?.count ?? 0 }

        func encodeNil() { shape.elements?.append(ValueShape()) }
        func encode<Value: Encodable>(_ value: Value) { add(ValueShape(value)) }
        func encode(_ value: Int128) { add(ValueShape(value)) }
        func encode(_ value: UInt128) { add(ValueShape(value)) }
        func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer { add(ValueShape()).unkeyedContainer() }
        func superEncoder() -> any Encoder { add(ValueShape()) }

        func nestedContainer<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
            add(ValueShape()).container(keyedBy: type)
        }

        @discardableResult
        private func add(_ child: ValueShape) -> ValueShape {
            if shape.elements == nil { shape.wrapped = child } else { shape.elements?.append(child) }
            return child
        }
    }

    private struct Fields<Key: CodingKey>: KeyedEncodingContainerProtocol {
        let shape: ValueShape

        var codingPath: [any CodingKey] { [] }

        func encodeNil(forKey key: Key) { _ = child(key.stringValue) }
        func encode<Value: Encodable>(_ value: Value, forKey key: Key) { add(value, key) }
        func encode(_ value: Int128, forKey key: Key) { add(value, key) }
        func encode(_ value: UInt128, forKey key: Key) { add(value, key) }

        // The default of each overload would skip a nil.
        func encodeIfPresent<Value: Encodable>(_ value: Value?, forKey key: Key) { add(value, key) }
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

        func superEncoder() -> any Encoder { child("super") }
        func superEncoder(forKey key: Key) -> any Encoder { child(key.stringValue) }

        func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer {
            child(key.stringValue).unkeyedContainer()
        }

        func nestedContainer<Inner: CodingKey>(keyedBy type: Inner.Type, forKey key: Key) -> KeyedEncodingContainer<
            Inner
        > {
            child(key.stringValue).container(keyedBy: type)
        }

        private func add(_ value: some Encodable, _ key: Key) { shape.fields[key.stringValue] = ValueShape(value) }

        private func child(_ name: String) -> ValueShape {
            let child = shape.fields[name] ?? ValueShape()
            shape.fields[name] = child
            return child
        }
    }
}
