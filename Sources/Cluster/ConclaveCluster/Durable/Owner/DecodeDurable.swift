import Conclave
import ConclaveCoding
import ConclaveRemote

/// Decodes a durable actor's message. Throws if it has a set field that this build does not know.
func decodeDurable<Message: Codable>(_ type: Message.Type, from bytes: [UInt8], replies: TurnReplies) throws -> Message
{
    try WireFormat.decodeWhole(type, from: bytes, context: replies, encodingContext: IgnoredReplies())
}

/// Lets a message be encoded only to see its fields.
final class IgnoredReplies: ReplyWriter, ReferenceSkipper {
    func index<Value: Codable>(of reply: Reply<Value>) -> Int { 0 }
}
