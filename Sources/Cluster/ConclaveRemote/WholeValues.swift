// A message travels whole or not at all: its sender loses no property, and its receiver ignores no field.

import Conclave
import ConclaveBytes
package import ConclaveCoding

extension WireFormat {
    /// Like `encode`. Also throws `LostProperties` if a stored property has no place in the value's coding.
    ///
    /// - Parameter userInfo: what the type needs to decode a copy.
    package static func encodeWhole<Value: Encodable>(
        _ value: Value,
        into output: inout [UInt8],
        limit: Int,
        context: AnyObject?,
        userInfo: [CodingUserInfoKey: Any] = [:]
    ) throws {
        if try encodeAndLookUpForms(value, into: &output, limit: limit, context: context) { return }
        // The caller only measures the value, or looks for its replies.
        if context is any ReferenceSkipper { return }
        guard let type = Value.self as? any Codable.Type else { return }
        try requireProperties(of: value, as: type, userInfo: userInfo)
    }

    private static func requireProperties<Value: Codable>(
        of value: some Encodable,
        as type: Value.Type,
        userInfo: [CodingUserInfoKey: Any]
    ) throws(LostProperties) {
        guard let value = value as? Value else { return }
        // The receiver reports a value that it cannot decode, and may have a type that can.
        try PropertyCheck.run(on: value, listed: listedAsUnstored) {
            try? copy(of: value, context: LocalCopy(userInfo: userInfo), asked: $0)
        }
    }

    /// Reads a message. Throws if it has a set field that the type neither reads nor writes.
    ///
    /// - Parameter willReadAgain: called before the message is decoded a second time, which few types need.
    static func decodeMessage<Message: Codable>(
        _ type: Message.Type,
        from bytes: UnsafeRawBufferPointer,
        context: AnyObject,
        willReadAgain: () -> Void
    ) throws -> Message {
        if let message = try decodeIfReadInOrder(type, from: bytes, context: context) { return message }
        willReadAgain()
        do { return try decodeWhole(type, from: Array(bytes), context: context, encodingContext: LocalCopy()) } catch {
            let cause = RemoteError(error)
            let advice = "Upgrade the receiver before you set a new field. Keep an old field until no sender sets it"
            throw RemoteError(typeName: cause.typeName, text: "\(cause.text). \(advice)")
        }
    }
}

/// The context of bytes that stay in this process. References and replies pass through it unchanged.
final class LocalCopy: DecodingContext {
    let userInfo: [CodingUserInfoKey: Any]
    private var kept: [Any] = []

    init(userInfo: [CodingUserInfoKey: Any] = [:]) { self.userInfo = userInfo }

    /// Returns false, and writes nothing, if the encoder's output is meant for another reader.
    static func write(_ value: some Any, to encoder: any Encoder) throws -> Bool {
        let copy = wireContext(of: encoder) as? LocalCopy
        guard copy != nil || isListing(encoder) else { return false }
        try (copy?.kept.count ?? 0).encode(to: encoder)
        copy?.kept.append(value)
        return true
    }

    func read<Value>(from decoder: any Decoder) throws -> Value {
        let index = try Int(from: decoder)
        guard kept.indices.contains(index), let value = kept[index] as? Value else {
            let context = DecodingError.Context(codingPath: [], debugDescription: "another type was written here")
            throw DecodingError.typeMismatch(Value.self, context)
        }
        return value
    }
}
