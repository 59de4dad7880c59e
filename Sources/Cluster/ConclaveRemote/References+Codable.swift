public import Conclave
import ConclaveCoding

extension ActorRef: Codable where Message: Codable {
    /// Reads a reference in a message from another server. A reference that returns home becomes the original.
    ///
    /// - Throws: `DecodingError` with any other decoder, such as JSON's.
    public init(from decoder: any Decoder) throws {
        let context = wireContext(of: decoder)
        if let incoming = context as? IncomingMessage {
            self = try incoming.reference(at: wireBytes(of: decoder))
        } else if let payload = context as? PayloadReading {
            self = try payload.reference(at: wireBytes(of: decoder))
        } else if let copy = context as? LocalCopy {
            self = try copy.read(from: decoder)
        } else {
            throw IncomingMessage.missing(in: decoder, reading: Self.self)
        }
    }

    /// Writes the reference into a message for another server.
    ///
    /// - Throws: `EncodingError` with any other encoder, such as JSON's.
    public func encode(to encoder: any Encoder) throws {
        let known = wireContext(of: encoder) as? Encoding
        if known == nil, try LocalCopy.write(self, to: encoder) { return }
        var container = encoder.singleValueContainer()
        if known == nil, wireContext(of: encoder) is any ReferenceSkipper { return try container.encodeNil() }
        let encoding = try known ?? OutgoingMessage.of(encoder, writing: Self.self)
        try container.encode(encoding.export(self))
    }
}

extension Reply: Codable where Value: Codable {
    /// Reads a reply in a message from another server. Its value returns through that server.
    ///
    /// - Throws: `DecodingError` with any other decoder, such as JSON's.
    public init(from decoder: any Decoder) throws {
        let context = wireContext(of: decoder)
        if let incoming = context as? IncomingMessage {
            self = try incoming.reply(at: decoder.singleValueContainer().decode(Int.self))
        } else if let reader = context as? any ReplyReader {
            self = try reader.reply(at: decoder.singleValueContainer().decode(Int.self))
        } else if let copy = context as? LocalCopy {
            self = try copy.read(from: decoder)
        } else if let reader = decoder.userInfo[.repliesInJSON] as? any ReplyReader {
            self = try reader.reply(at: 0)
        } else {
            throw IncomingMessage.missing(in: decoder, reading: Self.self)
        }
    }

    /// Writes the reply into a message for another server.
    ///
    /// - Throws: `EncodingError` with any other encoder, such as JSON's.
    public func encode(to encoder: any Encoder) throws {
        let context = wireContext(of: encoder)
        guard context != nil || encoder.userInfo[.repliesInJSON] == nil else {
            var container = encoder.singleValueContainer()
            return try container.encodeNil()
        }
        let writer = context is OutgoingMessage ? nil : context as? any ReplyWriter
        if writer == nil, !(context is OutgoingMessage), try LocalCopy.write(self, to: encoder) { return }
        let index = try writer?.index(of: self) ?? OutgoingMessage.of(encoder, writing: Self.self).add(self)
        var container = encoder.singleValueContainer()
        try container.encode(index)
    }
}

extension CodingUserInfoKey {
    /// Has a `ReplyReader` while an operator's message is coded as JSON, in which each reply is null.
    package static let repliesInJSON = CodingUserInfoKey(rawValue: "conclave.replies")!
}

/// A context of `WireFormat` that takes the replies of a message, but no references.
package protocol ReplyWriter: AnyObject {
    func index<Value: Codable>(of reply: Reply<Value>) throws -> Int
}

/// A context of `WireFormat` whose output is discarded. It writes nil for a reference.
package protocol ReferenceSkipper: AnyObject {}

/// A context of `WireFormat` that makes the replies of a message.
package protocol ReplyReader: AnyObject {
    func reply<Value: Codable>(at index: Int) throws -> Reply<Value>
}

extension IncomingMessage {
    fileprivate static func missing(in decoder: any Decoder, reading type: Any.Type) -> DecodingError {
        let text = "\(type) can only be read from a message between servers"
        return .dataCorrupted(DecodingError.Context(codingPath: decoder.codingPath, debugDescription: text))
    }
}

extension OutgoingMessage {
    fileprivate static func of(_ encoder: any Encoder, writing type: Any.Type) throws -> OutgoingMessage {
        if let outgoing = wireContext(of: encoder) as? OutgoingMessage { return outgoing }
        let text = "\(type) can only be written into a message between servers"
        throw EncodingError.invalidValue(
            type,
            EncodingError.Context(codingPath: encoder.codingPath, debugDescription: text)
        )
    }
}
