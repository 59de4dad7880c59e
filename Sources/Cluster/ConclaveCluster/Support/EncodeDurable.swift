import ConclaveClusterState
import ConclaveCoding
import ConclaveRemote

/// Encodes a message for an inbox. One that no build can read would wait there for ever.
func encodeStored<Message: Codable>(
    _ message: Message,
    as role: String = "a durable actor's message",
    limit: Int = DurableLimit.messageBytes
) throws -> [UInt8] {
    let bytes = try encodeDurable(message, as: role, limit: limit)
    do { _ = try bytes.withUnsafeBytes { try WireFormat.decode(Message.self, from: $0, context: nil) } } catch {
        throw ClusterError(.invalid, "\(role) cannot be decoded again: \(error)")
    }
    return bytes
}

/// Encodes a durable actor's message, answer or state. Only `context` can take a `Reply`.
///
/// - Parameter checksProperties: whether to refuse a value whose encoding loses a stored property.
func encodeDurable(
    _ value: some Encodable,
    as role: String = "a durable actor's message",
    limit: Int = DurableLimit.messageBytes,
    context: AnyObject? = nil,
    checksProperties: Bool = true
) throws(ClusterError) -> [UInt8] {
    var bytes: [UInt8] = []
    do {
        if checksProperties {
            try WireFormat.encodeWhole(value, into: &bytes, limit: limit, context: context)
        } else {
            try WireFormat.encode(value, into: &bytes, limit: limit, context: context)
        }
    } catch let failure as CodingFailure where failure.kind == .tooLarge {
        throw ClusterError(.limit, "\(role) has at most \(limit) bytes. Split the data")
    } catch {
        throw ClusterError(.invalid, "\(role) cannot be encoded: \(error)")
    }
    return bytes
}

extension DurableLimit {
    /// The maximum number of replies in one message.
    static let replies = 256
}
