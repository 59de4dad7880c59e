import ConclaveTestSupport
import Testing

@testable import ConclaveNet

@Suite("Finding frames", .admitted(.computing))
struct FramerTests {
    private struct Outcome: Equatable {
        var frames: [[UInt8]] = []
        var error: FramingError?
    }

    private func split(_ chunks: [[UInt8]], _ framing: Framing) -> Outcome {
        var framer = Framer()
        framer.framing = framing
        var outcome = Outcome()
        do throws(FramingError) {
            for chunk in chunks {
                framer.append(chunk)
                while framer.mayHaveFrame, let frame = try framer.takeFrame() { outcome.frames.append(frame) }
                #expect(framer.unfinishedBytes - 4 <= framing.limitBytes)
            }
            if framer.unfinishedBytes > 0 { throw .truncated(receivedBytes: framer.unfinishedBytes) }
        } catch {
            outcome.error = error
        }
        return outcome
    }

    /// Reads the stream byte by byte.
    private func model(_ stream: [UInt8], prefixBytes: Int?, limit: Int) -> Outcome {
        var outcome = Outcome()
        var frame: [UInt8] = []
        for byte in stream {
            frame.append(byte)
            let payload: [UInt8]
            let length: Int
            let isComplete: Bool
            if let prefixBytes {
                guard frame.count >= prefixBytes else { continue }
                payload = Array(frame[prefixBytes...])
                length = frame[..<prefixBytes].reduce(0) { $0 * 256 + Int($1) }
                isComplete = payload.count == length
            } else {
                isComplete = byte == 10
                let line = frame.dropLast(isComplete ? 1 : 0)
                payload = Array(line.dropLast(line.last == 13 ? 1 : 0))
                length = payload.count
            }
            if length > limit { return Outcome(frames: outcome.frames, error: .tooLong(limitBytes: limit)) }
            guard isComplete else { continue }
            outcome.frames.append(payload)
            frame = []
        }
        if !frame.isEmpty { outcome.error = .truncated(receivedBytes: frame.count) }
        return outcome
    }

    @Test("random streams give the frames of a model, however they are split", .proves("connection-8", "connection-9"))
    func againstModel() throws {
        var random = TestRandom.seeded()
        for _ in 0..<testSize(quick: 2000, full: 50_000) {
            let limit = Int.random(in: 0...12, using: &random)
            let prefixBytes = Bool.random(using: &random) ? Int.random(in: 1...4, using: &random) : nil
            let framing: Framing =
                prefixBytes.map { .lengthPrefix(sizeBytes: $0, limitBytes: limit) }
                ?? .lines(limitBytes: limit, sendsCRLF: Bool.random(using: &random))
            func bytes(_ count: Int, from choice: [UInt8]) -> [UInt8] {
                (0..<Int.random(in: 0...count, using: &random)).compactMap { _ in choice.randomElement(using: &random) }
            }
            var stream: [UInt8] = []
            for _ in 0..<Int.random(in: 0...6, using: &random) {
                stream += try framing.frame(bytes(limit, from: [0, 13, 97, 255]))
            }
            stream += bytes(20, from: [0, 0, 0, 1, 10, 13, 255])
            var chunks: [[UInt8]] = []
            var rest = stream[...]
            while !rest.isEmpty {
                let chunk = rest.prefix(Int.random(in: 1...(Bool.random(using: &random) ? 2 : 40), using: &random))
                chunks.append(Array(chunk))
                rest = rest.dropFirst(chunk.count)
            }
            try #require(split(chunks, framing) == model(stream, prefixBytes: prefixBytes, limit: limit), "\(chunks)")
        }
    }

    @Test("a length above the limit is refused before its frame arrives")
    func announcedLength() {
        #expect(split([[255, 255, 255, 255]], .lengthPrefix(limitBytes: 9)).error == .tooLong(limitBytes: 9))
        #expect(split([[255, 255, 255, 255]], .lengthPrefix(limitBytes: .max)).error == .truncated(receivedBytes: 4))
    }

    @Test("a sent frame gets its line end or prefix, or is refused")
    func sent() throws {
        #expect(try Framing.lines(limitBytes: 0).frame([7]) == [7, 10])
        #expect(try Framing.lines(limitBytes: 0, sendsCRLF: true).frame([7]) == [7, 13, 10])
        #expect(try Framing.lengthPrefix(limitBytes: 0).frame([7]) == [0, 0, 0, 1, 7])
        #expect(throws: FramingError.containsLineEnd) { try Framing.lines(limitBytes: 9).frame([7, 10, 7]) }
        #expect(throws: FramingError.tooLong(limitBytes: 255)) {
            try Framing.lengthPrefix(sizeBytes: 1, limitBytes: 999).frame(filler(256))
        }
    }
}
