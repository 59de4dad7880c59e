import Conclave
import ConclaveCoding

/// Codes a value that travels as bytes inside a message, because its receiver learns its type only later.
///
/// The value may hold references. It may not hold replies, which belong to the message itself.
package final class PayloadCoder {
    let directory: Directory
    package let userInfo: [CodingUserInfoKey: Any]

    package init(_ node: RemoteNode, userInfo: [CodingUserInfoKey: Any] = [:]) {
        directory = node.directory
        self.userInfo = userInfo
    }

    package func encode(_ value: some Encodable) throws(RemoteError) -> [UInt8] {
        var bytes: [UInt8] = []
        let encoding = Encoding(directory, to: nil)
        let limit = directory.options.messageLimitBytes
        do {
            try WireFormat.encodeWhole(value, into: &bytes, limit: limit, context: encoding, userInfo: userInfo)
        } catch {
            throw RemoteError(error)
        }
        encoding.isSent = true
        return bytes
    }

    package func decode<Value: Decodable>(_ type: Value.Type, from bytes: [UInt8]) throws(RemoteError) -> Value {
        let reading = PayloadReading(self)
        do { return try bytes.withUnsafeBytes { try WireFormat.decode(type, from: $0, context: reading) } } catch {
            throw RemoteError(error)
        }
    }

    /// Like `decode`, but refuses a value with a set field that the type would ignore.
    package func decodeWhole<Value: Codable>(_ type: Value.Type, from bytes: [UInt8]) throws(RemoteError) -> Value {
        let reading = PayloadReading(self)
        do {
            return try bytes.withUnsafeBytes {
                try WireFormat.decodeMessage(type, from: $0, context: reading) { reading.references = ReferenceCount() }
            }
        } catch {
            throw RemoteError(error)
        }
    }
}

/// The context in which one such value is decoded.
final class PayloadReading: DecodingContext {
    private let coder: PayloadCoder
    fileprivate var references = ReferenceCount()

    fileprivate init(_ coder: PayloadCoder) { self.coder = coder }

    var userInfo: [CodingUserInfoKey: Any] { coder.userInfo }

    func reference<Message: Codable>(at address: UnsafeRawBufferPointer) throws -> ActorRef<Message> {
        try references.add()
        var reader = RecordReader(address)
        let reference = coder.directory.resolve(try RemoteAddress(from: &reader), of: Message.self)
        if let mapping = try AddressSuffix(after: address).mapping { ActorHandle(reference).setRemoteMapping(mapping) }
        return reference
    }
}
