import ConclaveCoding
import Conclave
import ConclaveClusterState
import ConclaveRemote

/// Makes the replies of one message, and collects what the handler has passed to them. A runner uses it for each turn.
final class TurnReplies: ReplyReader {
    private struct Made {
        let index: Int
        let type: any Encodable.Type
        let reply: KeptReply
    }

    private let root: ActorHandle
    // SAFETY: no access spans a call of a user's code.
    @exclusivity(unchecked) private var made: [Made] = []

    init(in root: ActorHandle) { self.root = root }

    func reply<Value: Codable>(at index: Int) throws -> Reply<Value> {
        // A type may read a field twice, for example to try two layouts.
        if let known = made.last(where: { $0.index == index }), known.type == Value.self { return Reply(known.reply) }
        guard (0..<DurableLimit.replies).contains(index) else { throw UnreadableClusterData() }
        let reply = KeptReply(in: root)
        made.append(Made(index: index, type: Value.self, reply: reply))
        return Reply(reply)
    }

    /// Ends the replies that are left. Later calls of them have no effect.
    func discard() {
        func end<Value>(_ reply: KeptReply, _ type: Value.Type) { _ = try? reply.take(type) }
        while let entry = made.popLast() { end(entry.reply, entry.type) }
    }

    /// Ends the replies like `discard`, and returns their answers in the order of the message.
    func takeAnswers(of kind: ClusterName, _ registry: KindRegistry) throws(ClusterError) -> [Answer] {
        let limit = registry.options.messageLimitBytes
        var answers = [Answer]()
        var bytes = 0
        while let entry = made.popLast() {
            let answer = try Self.take(entry.reply, entry.type, kind, registry)
            switch answer {
            case .none: continue
            case .value where entry.type == Done.self && entry.index == 0 && made.isEmpty && answers.isEmpty:
                return Answer.onlyDone
            case .value(let value): bytes += value.count
            case .thrown(let error):
                bytes += 2 * DurableLimit.reasonBytes + (error.original.map { $0.name.count + $0.bytes.count } ?? 0)
            }
            guard bytes <= limit else {
                throw ClusterError(.limit, "the answers to one message have at most \(limit) bytes. Split the data")
            }
            while answers.count <= entry.index { answers.append(.none) }
            if case .none = answers[entry.index] { answers[entry.index] = answer }
        }
        return answers
    }

    /// Ends the replies like `discard`, and returns digests that ignore the order of sets.
    func takeDigests() throws -> [UInt64] {
        func digest<Value: Encodable>(_ reply: KeptReply, _ type: Value.Type) throws -> UInt64 {
            let value: Value?
            do { value = try reply.take(type) } catch { return try WireFormat.contentDigest(of: "\(error)") }
            return try WireFormat.contentDigest(of: value)
        }
        var digests: [UInt64] = []
        while let entry = made.popLast() { digests.append(try digest(entry.reply, entry.type)) }
        return digests
    }

    private static func take<Value: Encodable>(
        _ reply: KeptReply,
        _ type: Value.Type,
        _ kind: ClusterName,
        _ registry: KindRegistry
    )
        throws(ClusterError) -> Answer
    {
        let value: Value?
        do { value = try reply.take(type) } catch { return .thrown(registry.errors(of: kind).pack(error)) }
        guard let value else { return .none }
        if type == Done.self { return .value(Done.encoded) }
        return .value(
            try encodeDurable(value, as: "a durable actor's answer", limit: registry.options.messageLimitBytes)
        )
    }
}

/// Decodes a durable actor's message. Throws if it has a set field that this build does not know.
func decodeDurable<Message: Codable>(_ type: Message.Type, from bytes: [UInt8], replies: TurnReplies) throws -> Message
{
    try WireFormat.decodeWhole(type, from: bytes, context: replies, encodingContext: IgnoredReplies())
}
