/// The intact frames after an unreadable one, in write order. Only misdirected writes make that differ from file order.
struct LaterFrames {
    typealias Frame = (offset: Int, header: FrameHeader)

    /// In ascending sequence. Invariant: the newest frame has the highest offset. The log continues after it, so frames
    /// there are ignored unless they were read before.
    private let frames: [Frame]
    private var passed = 0
    private var isBatchMissing = false

    /// - Parameter found: in ascending order of their offsets.
    init(_ found: [Frame]) {
        guard let last = found.max(by: { $0.header.sequence < $1.header.sequence }) else {
            frames = []
            return
        }
        frames = found.filter { $0.offset <= last.offset }.sorted {
            ($0.header.sequence, $0.offset) < ($1.header.sequence, $1.offset)
        }
    }

    func hasFrame(after sequence: UInt64) -> Bool { frames.last.map { $0.header.sequence > sequence } ?? false }

    /// The frame to continue with if the expected one is not at `offset`: the first later one. Returns each frame at
    /// most once.
    ///
    /// Returns the expected frame only if it, or one before it, was written to the wrong place. Otherwise it may be a
    /// remnant of a torn write.
    mutating func next(for replay: Replay, at offset: Int) -> Frame? {
        while passed < frames.count {
            let frame = frames[passed]
            passed += 1
            let isNext = (isBatchMissing || frame.offset < offset) && replay.expects(frame.header)
            guard isNext || frame.header.sequence > replay.nextSequence else { continue }
            isBatchMissing = true
            return frame
        }
        return nil
    }
}
