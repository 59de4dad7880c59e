#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Writes the fields of a `Decimal` in one piece.
///
/// Only `encode(to:)` reveals the digits, so this is an encoder. It takes fields with small integers and Booleans, and
/// then one list of them. After any other call it gives up, and the general encoder takes over.
///
/// SAFETY: `output` lives until `write` returns, and a `Decimal` does not keep its encoder.
struct DecimalWriter: Encoder, SingleValueEncodingContainer, UnkeyedEncodingContainer {
    fileprivate struct Output: ~Copyable {
        var bytes: Scratch<UInt8>
        var fieldCount = 0
        var elementCount = 0
        /// Where the content of the list starts.
        var listStart: Int?
        var hasGivenUp = false
    }

    fileprivate let output: UnsafeMutablePointer<Output>

    /// Returns false if it has written nothing.
    static func write(_ decimal: Decimal, to parent: Int, name: String?, in draft: Draft) throws -> Bool {
        // Only the general encoder checks the depth of the list.
        guard draft.parts[parent].depth + 2 < WireFormat.maximumDepth else { return false }
        return try withUnsafeTemporaryAllocation(of: UInt8.self, capacity: 128) { memory in
            var output = Output(bytes: Scratch(borrowing: memory))
            try withUnsafeMutablePointer(to: &output) { try decimal.encode(to: DecimalWriter(output: $0)) }
            // Each length must fit into one byte.
            guard !output.hasGivenUp, output.bytes.count < 128, let start = output.listStart else { return false }
            output.bytes[start - 1] = UInt8(output.bytes.count - start)
            let fields = UnsafeBufferPointer(output.bytes.elements)
            try draft.putRecord(fields, count: output.fieldCount, in: parent, name: name)
            return true
        }
    }

    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }
    var count: Int { output.pointee.elementCount }

    func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        KeyedEncodingContainer(DecimalFields(writer: self))
    }

    func encode(_ value: some Encodable) {
        output.pointee.elementCount += 1
        append(value)
    }

    func encodeNil() { giveUp() }
    func unkeyedContainer() -> any UnkeyedEncodingContainer { giveUp() }
    func singleValueContainer() -> any SingleValueEncodingContainer { giveUp() }
    func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer { giveUp() }
    func superEncoder() -> any Encoder { giveUp() }

    func nestedContainer<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        giveUp().container(keyedBy: type)
    }

    @discardableResult
    fileprivate func giveUp() -> Self {
        output.pointee.hasGivenUp = true
        return self
    }

    fileprivate func beginField(_ name: consuming String) {
        if output.pointee.listStart != nil { giveUp() }
        output.pointee.fieldCount += 1
        name.withUTF8 { utf8 in
            append(byte: utf8.count)
            output.pointee.bytes.append(contentsOf: utf8)
        }
    }

    fileprivate func beginList() {
        append(byte: Tag.list)
        append(byte: 0)
        output.pointee.listStart = output.pointee.bytes.count
    }

    @inline(__always)
    fileprivate func append<T>(_ value: T) {
        if let word = exactly(value, UInt16.self) { return append(integer: Int(word)) }
        if let exponent = exactly(value, Int32.self) { return append(integer: Int(exponent)) }
        if let length = exactly(value, UInt32.self) { return append(integer: Int(length)) }
        if let flag = exactly(value, Bool.self) { return append(byte: flag ? Tag.yes : Tag.no) }
        giveUp()
    }

    private func append(integer: Int) {
        if (0..<128).contains(integer) { return append(byte: integer) }
        let magnitude = integer < 0 ? ~integer : integer
        append(byte: (integer < 0 ? Tag.negative : Tag.positive) + (magnitude > 0xFF ? 1 : 0))
        append(byte: magnitude)
        if magnitude > 0xFF { append(byte: magnitude >> 8) }
        if magnitude > 0xFFFF { giveUp() }
    }

    @inline(__always)
    private func append(byte: some BinaryInteger) { output.pointee.bytes.append(UInt8(truncatingIfNeeded: byte)) }
}

private struct DecimalFields<Key: CodingKey>: KeyedEncodingContainerProtocol {
    let writer: DecimalWriter

    var codingPath: [any CodingKey] { [] }

    @inline(__always)
    func encode(_ value: some Encodable, forKey key: Key) {
        writer.beginField(key.stringValue)
        writer.append(value)
    }

    func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer {
        writer.beginField(key.stringValue)
        writer.beginList()
        return writer
    }

    func encodeNil(forKey key: Key) { writer.giveUp() }
    func superEncoder() -> any Encoder { writer.giveUp() }
    func superEncoder(forKey key: Key) -> any Encoder { writer.giveUp() }

    func nestedContainer<Nested: CodingKey>(keyedBy: Nested.Type, forKey key: Key) -> KeyedEncodingContainer<Nested> {
        writer.nestedContainer(keyedBy: keyedBy)
    }
}
