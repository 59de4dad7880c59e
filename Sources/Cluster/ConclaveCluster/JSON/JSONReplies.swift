import ConclaveClusterState
import Conclave
import ConclaveCoding
import ConclaveRemote

/// Stands in for the replies of a message that comes as JSON, until that message is encoded for its actor.
///
/// SAFETY: only the actor that decodes the message uses it. A coder's `userInfo` needs the conformance.
final class JSONReplies: ReplyReader, ReplyWriter, @unchecked Sendable {
    /// Turns a reply's encoded value into JSON. It runs the program's code.
    typealias Reader = @Sendable ([UInt8]) throws -> String

    private let root: ActorHandle
    private var endings: [() -> Void] = []
    private var readers: [Reader] = []

    init(in root: ActorHandle) { self.root = root }

    func reply<Value: Codable>(at index: Int) -> Reply<Value> {
        let kept = KeptReply(in: root)
        endings.append { _ = try? kept.take(Value.self) }
        return Reply(kept)
    }

    func index<Value: Codable>(of reply: Reply<Value>) throws -> Int {
        guard readers.count < DurableLimit.replies else {
            throw ClusterError(.limit, "it holds more than \(DurableLimit.replies) replies")
        }
        let reader: ([UInt8]) throws -> String = { bytes in
            try TypedJSON.text(of: WireFormat.decodeWhole(Value.self, from: bytes, context: nil, encodingContext: nil))
        }
        // SAFETY: the function holds nothing but the type.
        nonisolated(unsafe) let shared = reader
        readers.append { try shared($0) }
        return readers.count - 1
    }

    /// The message for the actor, and a reader for each of its replies.
    func encode(_ message: some Encodable, limit: Int) throws -> (bytes: [UInt8], readers: [Reader]) {
        readers = []
        let bytes = try encodeDurable(message, limit: limit, context: self)
        return (bytes, readers)
    }

    /// Call this once, at the end.
    func discard() { for end in endings { end() } }
}
