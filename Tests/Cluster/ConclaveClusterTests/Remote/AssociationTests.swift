import Conclave
import ConclaveTestSupport
import Testing

@testable import ConclaveRemote

@Suite(.admitted(.computing)) struct AssociationTests {
    private struct Pair {
        var a = Association(Endpoint(process: 1, epoch: 1), RemoteOptions())
        var b = Association(Endpoint(process: 2, epoch: 1), RemoteOptions())

        init() { for _ in 0..<2 { _ = (toB(), toA()) } }

        mutating func toB(_ bytes: Int = 0) -> Association.Action {
            b.receive(a.stamp(recordBytes: bytes), recordBytes: bytes, at: 0)
        }

        mutating func toA() -> Association.Action { a.receive(b.stamp(recordBytes: 0), recordBytes: 0, at: 0) }
    }

    @Test("an association begins once a frame names this side, with the lower limit")
    func handshake() {
        var options = RemoteOptions()
        options.messageLimitBytes = 100
        var a = Association(Endpoint(process: 1, epoch: 1), options)
        var b = Association(Endpoint(process: 2, epoch: 1), RemoteOptions())
        let actions = [
            b.receive(a.stamp(recordBytes: 0), recordBytes: 0, at: 0),
            a.receive(b.stamp(recordBytes: 0), recordBytes: 0, at: 0),
            b.receive(a.stamp(recordBytes: 0), recordBytes: 0, at: 0),
        ]
        let expected: [Association.Action] = [
            .ignore, .begin(process: 2, messageLimitBytes: 100), .begin(process: 1, messageLimitBytes: 100),
        ]
        #expect(actions == expected)
    }

    @Test("a gap ends both directions", .proves("remote-8"))
    func gap() {
        var pair = Pair()
        _ = pair.a.stamp(recordBytes: 1)
        let actions = [pair.toB(), pair.toA()]
        #expect(actions == [.end(.gap), .end(.endedByPeer)])
    }

    @Test("a frame of an earlier association is ignored")
    func staleFrame() {
        var pair = Pair()
        let old = pair.a.stamp(recordBytes: 1)
        pair.a.end()
        for _ in 0..<3 { _ = (pair.toB(), pair.toA()) }
        let actions = [pair.b.receive(old, recordBytes: 1, at: 0), pair.toB()]
        #expect(actions == [.ignore, .accept])
    }

    @Test("three seconds of silence end an association, unless a frame is arriving", .proves("remote-8"))
    func silence() {
        var pair = Pair()
        pair.b.recordProgress(at: 1)
        let ends = [pair.a.tick(at: 2_999_999_999), pair.a.tick(at: 3_000_000_000), pair.b.tick(at: 3_000_000_000)]
        #expect(ends == [nil, .silent, nil])
    }

    @Test("a sender stops at the end of its credit, until the receiver reports progress")
    func credit() {
        var pair = Pair()
        _ = pair.toB(WireLimit.windowBytes)
        #expect(!pair.a.hasCredit && pair.b.isFrameDue)
        _ = pair.toA()
        #expect(pair.a.hasCredit)
    }

    @Test("whatever the network does, a side accepts a prefix of what was sent", .proves("remote-7"))
    func prefixes() {
        var random = TestRandom.seeded()
        var sides = [1, 2].map { Association(Endpoint(process: $0, epoch: 1), RemoteOptions()) }
        var transit: [[FrameHeader]] = [[], []]
        var next: [[Endpoint]: UInt64] = [:]
        for _ in 0..<5000 {
            let side = random.below(2)
            if random.below(100) == 0 { sides[side].end() }
            if random.below(3) == 0 { transit[1 - side].append(sides[side].stamp(recordBytes: 0)) }
            guard !transit[side].isEmpty else { continue }
            let place = random.below(20) == 0 ? random.below(transit[side].count) : 0
            let header = random.below(30) == 0 ? transit[side][place] : transit[side].remove(at: place)
            guard random.below(30) != 0 else { continue }
            switch sides[side].receive(header, recordBytes: 0, at: 0) {
            case .ignore, .end: break
            case .accept, .begin:
                if header.isHello { continue }
                let expected = next.updateValue(header.sequence + 1, forKey: [header.sender, header.receiver]) ?? 0
                #expect(header.sequence == expected)
            }
        }
        #expect(next.count > 10)
    }

    // MARK: Records

    @Test("each sender's messages leave whole and in order, however large they are", .proves("remote-13"))
    func queueOrder() throws {
        var random = TestRandom.seeded()
        var queue = SendQueue<UInt64>()
        var pieces = Reassembly()
        var sent: [UInt64: [Int]] = [:]
        var received: [UInt64: [Int]] = [:]
        func step() throws -> Bool {
            var frame: [UInt8] = []
            queue.takeRecords(into: &frame)
            #expect(frame.count + FrameHeader.maximumSizeBytes <= WireLimit.frameBytes)
            try read(frame)
            return !frame.isEmpty
        }
        func read(_ bytes: [UInt8]) throws {
            try bytes.withUnsafeBytes { bytes in
                var reader = RecordReader(bytes)
                while reader.remaining > 0 {
                    switch try reader.record(messageLimitBytes: 2 << 20) {
                    case .message(let header):
                        received[header.target, default: []].append(try reader.take(header.sizeBytes).count)
                    case .piece(let stream, let total, let size):
                        guard let whole = try pieces.add(reader.take(size), to: stream, totalBytes: total) else {
                            break
                        }
                        try read(whole)
                        pieces.close(stream)
                        if total > WireLimit.inlineBytes { _ = queue.recordReceipt(of: stream) }
                    default: Issue.record("a record that was not sent")
                    }
                }
            }
        }
        for _ in 0..<300 {
            let sender = UInt64(random.below(12))
            let size = [0, 100, 60_000, 65_450, 200_000, 1 << 20][random.below(6)] + random.below(100)
            let header = MessageHeader(kind: .message, target: sender, sizeBytes: size)
            queue.append(.message(header), payload: Array(repeating: 0, count: size), .after(sender))
            sent[sender, default: []].append(size)
            for _ in 0..<random.below(4) { _ = try step() }
        }
        while try step() {}
        #expect(received == sent)
        #expect(queue.sizeBytes + pieces.sizeBytes == 0)
    }

    @Test("pieces beyond a limit are rejected before memory is taken", .proves("remote-16"))
    func pieceLimits() throws {
        var bytes: [UInt8] = []
        FrameRecord.piece(stream: 1, totalBytes: 1 << 40, sizeBytes: 1).write(to: &bytes)
        try bytes.withUnsafeBytes { bytes in
            var reader = RecordReader(bytes)
            var pieces = Reassembly()
            #expect(throws: AssociationEnd.self) { try reader.record(messageLimitBytes: 16 << 20) }
            for stream in 0..<WireLimit.streams { _ = try pieces.add(bytes, to: UInt64(stream), totalBytes: 10) }
            #expect(throws: AssociationEnd.self) { try pieces.add(bytes, to: 99, totalBytes: 10) }
            #expect(throws: AssociationEnd.self) { try pieces.add(bytes, to: 0, totalBytes: 10) }
        }
    }

    @Test("garbage is a header, a record or an error, and what is read survives a copy", .proves("remote-16"))
    func garbage() throws {
        var random = TestRandom.seeded()
        var headerCount = 0
        var recordCount = 0
        for _ in 0..<5000 {
            let bytes = [UInt8(random.below(15))] + random.bytes(random.below(30)).map { $0 >> [0, 5, 7][Int($0) % 3] }
            if let header = try? read(bytes, { try FrameHeader(from: &$0) }) {
                var copy: [UInt8] = []
                header.write(to: &copy)
                #expect(try read(copy) { try FrameHeader(from: &$0) } == header)
                headerCount += 1
            }
            if let record = try? read(bytes, { try $0.record(messageLimitBytes: 1000) }) {
                var copy: [UInt8] = []
                record.write(to: &copy)
                #expect(try "\(read(copy) { try $0.record(messageLimitBytes: 1000) })" == "\(record)")
                recordCount += 1
            }
        }
        #expect(headerCount > 0 && recordCount > 0)
    }

    private func read<Value>(_ bytes: [UInt8], _ body: (inout RecordReader) throws -> Value) throws -> Value {
        try bytes.withUnsafeBytes { bytes in
            var reader = RecordReader(bytes)
            return try body(&reader)
        }
    }
}
