/// The intact frames after an unreadable one, in write order. Write order differs from file order only after a
/// misdirected write.
struct LaterFrames {
    typealias Frame = (offset: Int, header: FrameHeader)

    /// Sorted by sequence. Invariant: the newest frame has the highest offset. Older frames beyond that offset are left
    /// out, because new batches will overwrite them.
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

    /// Returns the next frame to replay when the expected frame is not at `offset`. Returns each frame at most once.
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
