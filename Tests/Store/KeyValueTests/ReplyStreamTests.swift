import ConclaveKeyValue
import ConclaveTestSupport
import Testing

@Suite("Replies in chunks", .admitted(.computing))
struct ReplyStreamTests {
    /// The bytes that a client receives in chunks of this size, and the size of the longest chunk.
    private static func read(_ stream: inout ReplyStream, chunkBytes: Int) -> (bytes: [UInt8], longest: Int) {
        var bytes = [UInt8]()
        var longest = 0
        while true {
            stream.encode(upTo: chunkBytes)
            if stream.bytes.isEmpty { return (bytes, longest) }
            bytes += stream.bytes
            longest = max(longest, stream.bytes.count)
            stream.removeBytes()
        }
    }

    @Test("chunks of any size have the same bytes as whole replies")
    func chunks() throws {
        var random = TestRandom.seeded()
        for _ in 0..<200 {
            let version = random.below(2) == 0 ? RESPVersion.two : .three
            let replies = (0..<random.below(5)).map { _ in random.reply(depth: 3) }
            var writer = RESPWriter(version: version)
            for reply in replies { writer.write(reply) }
            var stream = ReplyStream()
            stream.add(replies, version)
            #expect(Self.read(&stream, chunkBytes: 1 + random.below(40_000)).bytes == writer.bytes)
            #expect(stream.isEncoded)
            for reply in replies {
                stream.add(reply, version)
                let (bytes, _) = Self.read(&stream, chunkBytes: 1 + random.below(40_000))
                #expect(String(decoding: bytes, as: UTF8.self) == encoded(reply, version))
            }
        }
    }

    @Test("a reply with a value a thousand times is encoded in chunks")
    func sharedValue() {
        let value = RESPReply.bulk(Bytes(repeating: 7, count: 100_000))
        var stream = ReplyStream()
        stream.add(.array([RESPReply](repeating: value, count: 1000)), .two)
        let (bytes, longest) = Self.read(&stream, chunkBytes: 10_000)
        #expect(bytes.count == 7 + 1000 * (9 + 100_000 + 2))
        #expect(longest < 10_100)
    }
}

extension TestRandom {
    /// Strings are ASCII, so that they can be compared as text.
    fileprivate mutating func reply(depth: Int) -> RESPReply {
        switch below(depth == 0 ? 5 : 8) {
        case 0: return .null
        case 1: return .integer(Int64(below(1000)))
        case 2: return .simple("OK")
        case 3: return .bulk(Bytes(repeating: 0x61 + UInt8(below(26)), count: below(60_000)))
        case 4: return .bulk(Bytes(repeating: 0x61, count: below(20)))
        case 5: return .array((0..<below(6)).map { _ in reply(depth: depth - 1) })
        case 6: return .map((0..<below(100)).map { _ in RESPReply.Pair(.integer(1), reply(depth: 0)) })
        default: return .set((0..<below(6)).map { _ in reply(depth: 0) })
        }
    }
}
