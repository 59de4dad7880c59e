import ConclaveTestSupport
import Testing

@testable import ConclaveNet

@Suite("Pieces, marks and the window of a link", .admitted(.alone))
struct LinkSenderTests {
    private static let codec = FrameCodec()
    private static let peerTimeout = Duration.milliseconds(600)

    /// Both ends of a link, and between them a queue without a limit. Time passes in steps of 1 ms.
    private final class Path {
        var bytesPerStep: Int
        var roundTripSteps = 1
        var sender = LinkSender(codec, peerTimeout: peerTimeout)
        var queue = SendBuffer()
        private(set) var frames: [[UInt8]] = []
        private(set) var steps = 0
        private var receiver = LinkReceiver()
        private var arrived = ByteQueue()
        private var echoes: [(position: UInt64, due: Int)] = []

        init(bytesPerStep: Int) { self.bytesPerStep = bytesPerStep }

        private var now: UInt64 { UInt64(steps) * 1_000_000 }

        @discardableResult func send(_ frame: [UInt8]) -> Bool { sender.send(frame, to: &queue, at: now) }

        func sendUrgent(_ frame: [UInt8]) { _ = sender.sendUrgent(frame, to: &queue) }

        func step() throws {
            steps += 1
            let count = min(bytesPerStep, queue.count)
            arrived.append(UnsafeRawBufferPointer(rebasing: queue.bytes[..<count]))
            queue.queue.removeFirst(count)
            if let mark = try receiver.read(&arrived, codec, { frames.append(Array($0)) }) {
                echoes.append((mark, steps + roundTripSteps))
            }
            var answers = SendBuffer()
            while let echo = echoes.first, echo.due <= steps {
                _ = codec.append(mark: echoes.removeFirst().position, to: &answers)
            }
            try sender.read(&answers.queue, at: now)
            sender.release(to: &queue, at: now)
        }

        /// Returns the steps that it took, at most 60,000.
        @discardableResult func run(untilFrames count: Int) throws -> Int {
            let start = steps
            while frames.count < count, steps < start + 60_000 { try step() }
            return steps - start
        }
    }

    @Test("an urgent frame overtakes bulk, which still fills the link", arguments: [1, 4, 100])
    func overtaking(megabits: Int) throws {
        let path = Path(bytesPerStep: megabits * 125)
        path.send([UInt8](repeating: 7, count: path.bytesPerStep * 3000))
        for number in 1...5 {
            for _ in 0..<300 { try path.step() }
            path.sendUrgent([1])
            let delay = try path.run(untilFrames: number)
            #expect(delay < (megabits == 1 ? 300 : 120))
        }
        try path.run(untilFrames: 6)
        #expect(path.frames.last?.count == path.bytesPerStep * 3000)
        #expect(path.steps < 3100)
    }

    @Test("the window grows to fill a long link, also if its round trip grows")
    func longLink() throws {
        let path = Path(bytesPerStep: 2000)
        let bulk = [UInt8](repeating: 7, count: 2000 * 2000)
        for _ in 0..<4 { path.send(bulk) }
        try path.run(untilFrames: 1)
        path.roundTripSteps = 200
        try path.run(untilFrames: 3)
        #expect(try path.run(untilFrames: 4) < 2100)
    }

    @Test("frames of all sizes arrive whole, and each kind keeps its order")
    func order() throws {
        var random = TestRandom.seeded()
        let path = Path(bytesPerStep: 1)
        var ordinary: [[UInt8]] = []
        var urgent: [[UInt8]] = []
        for number in 0..<200 {
            path.bytesPerStep = 1000 << random.below(8)
            let filler = [UInt8](repeating: UInt8(number), count: random.below(2 << random.below(18)))
            ordinary.append([0] + filler + [9])
            urgent.append([1, UInt8(number)])
            path.send(ordinary[number])
            path.sendUrgent(urgent[number])
            for _ in 0..<random.below(1 << random.below(8)) { try path.step() }
        }
        try path.run(untilFrames: 400)
        let isIntact = path.frames.filter { $0[0] == 0 } == ordinary && path.frames.filter { $0[0] == 1 } == urgent
        #expect(isIntact)
    }

    @Test("waiting frames count towards the limit, and leave room for urgent ones")
    func limit() throws {
        let path = Path(bytesPerStep: 10_000)
        path.queue = SendBuffer(limitBytes: 100_000)
        let taken = (0..<4).map { _ in path.send([UInt8](repeating: 7, count: 33_000)) }
        #expect(taken == [true, true, true, false])
        path.sendUrgent([UInt8](repeating: 1, count: 2000))
        try path.run(untilFrames: 4)
        #expect(path.frames.map(\.count) == [2000, 33_000, 33_000, 33_000])
    }

    @Test("garbage in valid parts gives no frame above the limit, and confirms nothing")
    func garbage() {
        var random = TestRandom.seeded()
        let codec = FrameCodec(maximumSizeBytes: 20)
        let kinds: [FrameKind] = [.whole, .piece, .piece, .lastPiece, .mark]
        var longest = 0
        var refusals = 0
        var confirmations = 0
        for _ in 0..<1000 {
            var stream = SendBuffer()
            var copy = ByteQueue()
            for _ in 0..<6 {
                _ = codec.append(random.bytes(1 + random.below(9))[...], as: kinds[random.below(5)], to: &stream)
            }
            _ = stream.append(random.bytes(random.below(16)))
            copy.append(stream.bytes)
            var receiver = LinkReceiver()
            var sender = LinkSender(codec, peerTimeout: Self.peerTimeout)
            do { _ = try receiver.read(&stream.queue, codec) { longest = max(longest, $0.count) } } catch {
                refusals += 1
            }
            if (try? sender.read(&copy, at: 0)) != nil { confirmations += 1 }
        }
        #expect(longest <= 20 && refusals > 0 && confirmations == 0)
    }

    @Test("only a transfer that takes long is reported")
    func notices() {
        var notice = ProgressNotice(peerTimeout: .nanoseconds(160))
        let moments: [(Bool, UInt64)] = [(true, 0), (false, 9), (false, 50), (true, 60), (true, 70), (true, 75)]
        let due = moments.map { notice.isDue(isTransferring: $0.0, at: $0.1) }
        #expect(due == [false, false, false, false, true, false])
    }
}
