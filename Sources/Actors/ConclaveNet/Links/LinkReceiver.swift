/// Reads what a `LinkSender` writes: joins pieces to frames, and finds the marks to echo. A pure value.
struct LinkReceiver {
    /// Memory for pieces that is kept between frames. Enough for a usual batch of entries.
    private static let keptBytes = 4 << 20

    /// The pieces of an incomplete frame. Invariant: at most the codec's `maximumSizeBytes`.
    private var pieces: [UInt8] = []

    var pieceBytes: Int { pieces.count }

    /// Passes each complete frame to `receive`, whose bytes are valid only during the call. Frames before a bad one are
    /// delivered.
    ///
    /// - Returns: the position of the last mark, if there was one.
    mutating func read(
        _ queue: inout ByteQueue,
        _ codec: FrameCodec,
        _ receive: (UnsafeRawBufferPointer) throws -> Void
    ) throws(LinkFailure) -> UInt64? {
        var mark: UInt64?
        var failure: LinkFailure?
        do throws(FrameError) {
            try codec.drain(&queue) { kind, payload in
                guard failure == nil else { return }
                do {
                    switch kind {
                    case .whole: try receive(payload)
                    case .mark:
                        mark = FrameCodec.position(ofMark: payload)
                        if mark == nil { failure = .unexpectedBytes }
                    case .piece, .lastPiece:
                        let size = pieces.count + payload.count
                        let limit = codec.maximumSizeBytes
                        guard size <= limit else {
                            return failure = .badFrame(.tooLong(sizeBytes: size, maximumSizeBytes: limit))
                        }
                        pieces.append(contentsOf: payload)
                        guard kind == .lastPiece else { return }
                        try pieces.withUnsafeBytes(receive)
                        pieces.removeAll(keepingCapacity: pieces.capacity <= Self.keptBytes)
                    }
                } catch {
                    failure = .badPayload(error)
                }
            }
        } catch {
            throw .badFrame(error)
        }
        if let failure { throw failure }
        return mark
    }
}
