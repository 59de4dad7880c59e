import ConclaveNet
import ConclaveTestSupport
import Testing

@Suite("Frames", .admitted(.alone))
struct FrameCodecTests {
    static func encoded(_ payloads: [[UInt8]], codec: FrameCodec = FrameCodec()) -> [UInt8] {
        var buffer = SendBuffer()
        for payload in payloads {
            let added = codec.append(payload, to: &buffer)
            #expect(added)
        }
        return Array(buffer.bytes)
    }

    @Test("the checksums of length and payload follow the length")
    func layoutWithChecksums() {
        let codec = FrameCodec()
        // The payload is the check value of the CRC catalogues.
        let frame = Self.encoded([Array("123456789".utf8)], codec: codec)
        #expect(frame.count == 12 + 9 && frame[..<4] == [9, 0, 0, 0] && frame[8..<12] == [0x83, 0x92, 0x06, 0xE3])
    }

    @Test("a changed bit is detected, and in the header before the payload arrives")
    func damage() {
        let codec = FrameCodec()
        let frame = Self.encoded([Array(0..<50)], codec: codec)
        for bit in 0..<(frame.count * 8) {
            var damaged = frame
            damaged[bit / 8] ^= 1 << UInt8(bit % 8)
            if bit < 64 { damaged = Array(damaged[..<12]) }
            var queue = ByteQueue()
            queue.append(damaged)
            #expect(throws: FrameError.self) { () throws(FrameError) in try codec.drain(&queue) { _, _ in } }
        }
    }

    @Test("empty frames are skipped and a stream of zeros is refused")
    func keepalive() throws {
        let codec = FrameCodec()
        var queue = ByteQueue()
        queue.append(Self.encoded([[], [7], []], codec: codec))
        var found: [[UInt8]] = []
        #expect(try codec.drain(&queue) { found.append(Array($1)) } == 3)
        #expect(found == [[7]])
        queue.append([UInt8](repeating: 0, count: 100))
        #expect(throws: FrameError.damaged) { () throws(FrameError) in try codec.drain(&queue) { _, _ in } }
    }

    @Test("frames are found at every split point")
    func everySplit() throws {
        let payloads: [[UInt8]] = [[1], [2, 3], Array(0..<100), [255]]
        let codec = FrameCodec()
        let stream = Self.encoded(payloads, codec: codec)
        for cut in 0...stream.count {
            var queue = ByteQueue()
            var found: [[UInt8]] = []
            for part in [stream[..<cut], stream[cut...]] {
                queue.append(Array(part))
                try codec.drain(&queue) { found.append(Array($1)) }
            }
            #expect(found == payloads)
            #expect(contents(queue) == [])
        }
    }

    @Test("frames are found in a stream that arrives in random pieces")
    func randomPieces() throws {
        var generator = TestRandom.seeded()
        let codec = FrameCodec()
        for _ in 0..<200 {
            let payloads = (0..<Int.random(in: 1...20, using: &generator)).map { _ in
                generator.bytes(Int.random(in: 1...(Bool.random(using: &generator) ? 8 : 3000), using: &generator))
            }
            var stream = Self.encoded(payloads)[...]
            var queue = ByteQueue()
            var found: [[UInt8]] = []
            while !stream.isEmpty {
                let count = Int.random(in: 1...min(stream.count, 5000), using: &generator)
                queue.append(Array(stream.prefix(count)))
                stream.removeFirst(count)
                let limit = Int.random(in: 1...4, using: &generator)
                while try codec.drain(&queue, limit: limit, { found.append(Array($1)) }) == limit {}
            }
            #expect(found == payloads)
        }
    }

    @Test("a length above the limit is refused before any memory is used")
    func tooLong() {
        var queue = ByteQueue()
        queue.append([0x00, 0x00, 0x00, 0x40])
        #expect(refusal(FrameCodec(), &queue) == FrameError.tooLong(sizeBytes: 1 << 30, maximumSizeBytes: 64 << 20))
        let allocated = queue.allocatedBytes
        #expect(allocated <= 4096)
    }

    @Test("memory is used for bytes that have arrived, not for an announced length")
    func announcedOnly() throws {
        var queue = ByteQueue()
        queue.append([0x00, 0x00, 0x00, 0x04])
        queue.append([1, 2, 3])
        let frames = try FrameCodec().drain(&queue) { _, _ in }
        #expect(frames == 0)
        let allocated = queue.allocatedBytes
        #expect(allocated <= 4096)
    }

    @Test("the longest frame is accepted, and one byte more is refused")
    func bound() throws {
        let codec = FrameCodec(maximumSizeBytes: 10)
        var queue = ByteQueue()
        queue.append(Self.encoded([[UInt8](repeating: 1, count: 10)]))
        let frames = try codec.drain(&queue) { #expect($1.count == 10) }
        #expect(frames == 1)
        queue.append(Self.encoded([[UInt8](repeating: 1, count: 11)]))
        #expect(refusal(codec, &queue) == FrameError.tooLong(sizeBytes: 11, maximumSizeBytes: 10))
    }

    @Test("frames before a bad one are delivered")
    func goodBeforeBad() {
        var queue = ByteQueue()
        queue.append(Self.encoded([[42]]) + [UInt8](repeating: 0, count: 12))
        var found: [[UInt8]] = []
        #expect(refusal(FrameCodec(), &queue) { found.append($0) } == .damaged)
        #expect(found == [[42]])
    }

    @Test("garbage leads to frames within the limit or to an error")
    func garbage() {
        var generator = TestRandom.seeded()
        let codec = FrameCodec(maximumSizeBytes: 1000)
        for _ in 0..<2_000 {
            var queue = ByteQueue()
            var bytes = generator.bytes(Int.random(in: 0...200, using: &generator))
            // Half of the time after a valid frame, so that payloads are read too.
            if !bytes.isEmpty, Bool.random(using: &generator) { bytes = Self.encoded([bytes]) + bytes }
            let total = bytes.count
            queue.append(bytes)
            var delivered = 0
            do {
                try codec.drain(&queue) { _, payload in
                    #expect((1...1000).contains(payload.count))
                    delivered += 12 + payload.count
                }
            } catch {}
            let left = queue.count
            #expect(delivered + left == total)
        }
    }

    @Test("a full send buffer refuses a frame as a whole")
    func sendBound() {
        let codec = FrameCodec()
        var buffer = SendBuffer(limitBytes: 36)
        let answers = [
            codec.append([1, 2, 3, 4, 5, 6], to: &buffer),
            codec.append([1, 2, 3, 4, 5, 6], to: &buffer),
            codec.append([1], to: &buffer),
            buffer.append("x"),
        ]
        #expect(answers == [true, true, false, false])
        let count = buffer.count
        #expect(count == 36)
    }
}

/// Drains all frames. Returns the error, if any.
private func refusal(
    _ codec: FrameCodec,
    _ queue: inout ByteQueue,
    _ found: ([UInt8]) -> Void = { _ in }
) -> FrameError? {
    do {
        try codec.drain(&queue) { found(Array($1)) }
        return nil
    } catch {
        return error
    }
}
