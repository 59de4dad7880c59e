// The encoder and its containers are handles of a part of a `Draft`. They fit into an existential without a box.
// One generic method serves all overloads of `encode`, except those for 128 bits, whose defaults would throw.

struct WireEncoder: Encoder, SingleValueEncodingContainer {
    let draft: Draft
    let part: Int

    var codingPath: [any CodingKey] { draft.path(to: part) }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        draft.open(part, as: .record)
        draft.lastKeys = type
        return AnyContainers.of(type).encoding(part, of: draft)
    }

    func unkeyedContainer() -> any UnkeyedEncodingContainer {
        draft.open(part, as: .list)
        return ListEncoder(draft: draft, part: part)
    }

    func singleValueContainer() -> any SingleValueEncodingContainer { self }

    func encodeNil() throws {
        draft.open(part, as: .single)
        try draft.putTag(Tag.null, in: part, name: nil)
    }

    func encode(_ value: some Encodable) throws { try put(value) }
    func encode(_ value: Int128) throws { try put(value) }
    func encode(_ value: UInt128) throws { try put(value) }

    private func put(_ value: some Encodable) throws {
        draft.open(part, as: .single)
        try draft.put(value, in: part, name: nil)
    }
}

struct RecordEncoder<Key: CodingKey>: RecordEncoding {
    let draft: Draft
    let part: Int

    var codingPath: [any CodingKey] { draft.path(to: part) }

    func encodeNil(forKey key: Key) throws { try draft.putTag(Tag.null, in: part, name: key.stringValue) }

    @inline(__always)
    func encode(_ value: some Encodable, forKey key: Key) throws {
        try draft.put(value, in: part, name: key.stringValue)
    }

    func encode(_ value: Int128, forKey key: Key) throws { try draft.put(value, in: part, name: key.stringValue) }
    func encode(_ value: UInt128, forKey key: Key) throws { try draft.put(value, in: part, name: key.stringValue) }

    func nestedContainer<Nested: CodingKey>(keyedBy: Nested.Type, forKey key: Key) -> KeyedEncodingContainer<Nested> {
        draft.lastKeys = keyedBy
        let nested = draft.nestedContainer(.record, in: part, name: key.stringValue)
        return AnyContainers.of(keyedBy).encoding(nested, of: draft)
    }

    func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer {
        ListEncoder(draft: draft, part: draft.nestedContainer(.list, in: part, name: key.stringValue))
    }

    func superEncoder() -> any Encoder {
        WireEncoder(draft: draft, part: draft.addValue(to: part, name: PathKey.superName))
    }

    func superEncoder(forKey key: Key) -> any Encoder {
        WireEncoder(draft: draft, part: draft.addValue(to: part, name: key.stringValue))
    }
}

// Each overload has a default, which would hide a nil from the draft.
extension RecordEncoder {
    func encodeIfPresent(_ value: Bool?, forKey key: Key) throws { try put(value, key) }
    func encodeIfPresent(_ value: String?, forKey key: Key) throws { try put(value, key) }
    func encodeIfPresent(_ value: Double?, forKey key: Key) throws { try put(value, key) }
    func encodeIfPresent(_ value: Float?, forKey key: Key) throws { try put(value, key) }
    func encodeIfPresent(_ value: Int?, forKey key: Key) throws { try put(value, key) }
    func encodeIfPresent(_ value: Int8?, forKey key: Key) throws { try put(value, key) }
    func encodeIfPresent(_ value: Int16?, forKey key: Key) throws { try put(value, key) }
    func encodeIfPresent(_ value: Int32?, forKey key: Key) throws { try put(value, key) }
    func encodeIfPresent(_ value: Int64?, forKey key: Key) throws { try put(value, key) }
    func encodeIfPresent(_ value: Int128?, forKey key: Key) throws { try put(value, key) }
    func encodeIfPresent(_ value: UInt?, forKey key: Key) throws { try put(value, key) }
    func encodeIfPresent(_ value: UInt8?, forKey key: Key) throws { try put(value, key) }
    func encodeIfPresent(_ value: UInt16?, forKey key: Key) throws { try put(value, key) }
    func encodeIfPresent(_ value: UInt32?, forKey key: Key) throws { try put(value, key) }
    func encodeIfPresent(_ value: UInt64?, forKey key: Key) throws { try put(value, key) }
    func encodeIfPresent(_ value: UInt128?, forKey key: Key) throws { try put(value, key) }
    func encodeIfPresent<T: Encodable>(_ value: T?, forKey key: Key) throws { try put(value, key) }

    @inline(__always)
    private func put<T: Encodable>(_ value: T?, _ key: Key) throws {
        if value == nil && draft.purpose.listsNil || Payloads.needsNil(for: key, isSet: value != nil) {
            try encodeNil(forKey: key)
        }
        if let value { try draft.put(value, in: part, name: key.stringValue) }
    }
}

private struct ListEncoder: UnkeyedEncodingContainer {
    let draft: Draft
    let part: Int

    var codingPath: [any CodingKey] { draft.path(to: part) }
    var count: Int { Int(draft.parts[part].count) }

    func encodeNil() throws { try draft.putTag(Tag.null, in: part, name: nil) }
    func encode(_ value: some Encodable) throws { try draft.put(value, in: part, name: nil) }
    func encode(_ value: Int128) throws { try draft.put(value, in: part, name: nil) }
    func encode(_ value: UInt128) throws { try draft.put(value, in: part, name: nil) }

    /// Foundation's `Data` encodes itself with this method.
    func encode<Bytes: Sequence>(contentsOf bytes: Bytes) throws where Bytes.Element == UInt8 {
        if try bytes.withContiguousStorageIfAvailable({ try draft.putRawBytes($0, in: part) }) != nil { return }
        for byte in bytes { try encode(byte) }
    }

    func nestedContainer<Nested: CodingKey>(keyedBy type: Nested.Type) -> KeyedEncodingContainer<Nested> {
        next().container(keyedBy: type)
    }

    func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer { next().unkeyedContainer() }
    func superEncoder() -> any Encoder { next() }

    private func next() -> WireEncoder { WireEncoder(draft: draft, part: draft.addValue(to: part, name: nil)) }
}
