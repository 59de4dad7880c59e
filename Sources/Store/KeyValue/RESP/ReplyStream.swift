/// Encodes replies in chunks, as fast as the client reads them.
///
/// Replies that are not encoded yet share the memory of the store's values. So a value that occurs a thousand times in
/// a reply takes memory once.
package struct ReplyStream: Sendable {
    /// Longer bulk strings are encoded in chunks.
    private static let wholeSizeBytes = 16 << 10
    private static let keptSizeBytes = 32 << 10
    /// Maps with more pairs are encoded pair by pair. Arrays are always encoded element by element.
    private static let wholePairCount = 64

    private struct Sequence {
        var replies: [RESPReply]
        var next = 0
    }

    private var writer = RESPWriter()
    /// Unfinished sequences, innermost last. Invariant: each has replies left.
    private var sequences: [Sequence] = []
    /// The rest of the long bulk string that is being encoded.
    private var content = Bytes()

    /// If true, `add` discards everything except pushes. For CLIENT REPLY.
    var isMuted = false

    package init() {}

    /// The encoded bytes that have not been removed yet.
    package var bytes: [UInt8] { writer.bytes }

    /// Whether every reply is encoded. Call `add` only if this is true.
    package var isEncoded: Bool { sequences.isEmpty && content.isEmpty }

    package mutating func add(_ reply: RESPReply, _ version: RESPVersion) {
        precondition(isEncoded, "a reply in the middle of another one")
        writer.version = version
        if !isMuted || Self.isPush(reply) { begin(reply) }
    }

    package mutating func add(_ replies: [RESPReply], _ version: RESPVersion) {
        precondition(isEncoded, "a reply in the middle of another one")
        writer.version = version
        push(isMuted ? replies.filter(Self.isPush) : replies)
    }

    /// Encodes until `bytes` has about `sizeBytes` bytes or every reply is encoded.
    package mutating func encode(upTo sizeBytes: Int) {
        while writer.bytes.count < sizeBytes {
            if !content.isEmpty {
                let chunk = content.prefix(sizeBytes - writer.bytes.count)
                content = content.dropFirst(chunk.count)
                writer.append(chunk, endsBulk: content.isEmpty)
            } else if let sequence = sequences.popLast() {
                encode(sequence, upTo: sizeBytes)
            } else {
                return
            }
        }
    }

    /// Removes the encoded bytes and keeps at most `keptSizeBytes` of memory.
    package mutating func removeBytes() {
        if writer.bytes.count > Self.keptSizeBytes { _ = writer.take() } else { writer.removeAll() }
    }

    mutating func freeIfEmpty() {
        guard isEncoded, writer.bytes.isEmpty else { return }
        _ = writer.take()
        sequences = []
        content = Bytes()
    }

    private static func isPush(_ reply: RESPReply) -> Bool {
        if case .push = reply { true } else { false }
    }

    /// Encodes replies up to the next one that needs several chunks.
    private mutating func encode(_ sequence: Sequence, upTo sizeBytes: Int) {
        var next = sequence.next
        while next < sequence.replies.count, writer.bytes.count < sizeBytes {
            let reply = sequence.replies[next]
            next += 1
            guard !Self.isLong(reply) else {
                push(sequence.replies, from: next)
                return begin(reply)
            }
            writer.write(reply)
        }
        push(sequence.replies, from: next)
    }

    private mutating func push(_ replies: [RESPReply], from next: Int = 0) {
        if next < replies.count { sequences.append(Sequence(replies: replies, next: next)) }
    }

    private static func isLong(_ reply: RESPReply) -> Bool {
        switch reply {
        case .bulk(let content), .verbatim(_, let content): content.count > wholeSizeBytes
        case .array, .push: true
        case .map(let pairs): pairs.count > wholePairCount
        default: false
        }
    }

    private mutating func begin(_ reply: RESPReply) {
        switch reply {
        case .bulk(let content) where Self.isLong(reply):
            writer.beginBulk(sizeBytes: content.count)
            self.content = content
        case .verbatim(let format, let text) where Self.isLong(reply):
            writer.beginVerbatim(format: format, sizeBytes: text.count)
            content = text
        case .push(let elements):
            writer.beginPush(count: elements.count)
            push(elements)
        case .array(let elements):
            writer.beginArray(count: elements.count)
            push(elements)
        case .map(let pairs) where Self.isLong(reply):
            writer.beginMap(count: pairs.count)
            push(pairs.flatMap { [$0.key, $0.value] })
        default:
            writer.write(reply)
        }
    }
}
