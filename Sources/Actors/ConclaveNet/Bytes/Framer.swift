/// Finds the frames of a `Framing` in chunks of input. A pure value.
///
/// It holds at most one unfinished frame and one chunk, and reserves no memory for an announced length. It uses the
/// chunk's own array, because a `ByteQueue` would copy each chunk and keep 4 KB for an idle connection.
struct Framer: Sendable {
    var framing: Framing? {
        didSet {
            searchedBytes = 0
            mayHaveFrame = start < bytes.count
        }
    }
    /// False if `takeFrame` needs another chunk.
    private(set) var mayHaveFrame = false
    private var bytes: [UInt8] = []
    /// Where the next frame begins in `bytes`.
    private var start = 0
    /// This many bytes from `start` on contain no LF. So no byte is searched twice.
    private var searchedBytes = 0

    /// Whether chunks can bypass the framer.
    var isUnused: Bool { framing == nil && !mayHaveFrame }
    var unfinishedBytes: Int { bytes.count - start }

    /// Call it only if `mayHaveFrame` is false.
    mutating func append(_ chunk: [UInt8]) {
        if bytes.isEmpty { bytes = chunk } else { bytes += chunk }
        mayHaveFrame = true
    }

    /// Without a framing, returns the bytes that an earlier framing has left.
    mutating func takeFrame() throws(FramingError) -> [UInt8]? {
        guard let (payload, end) = try findFrame() else {
            if start > 0 { bytes = Array(bytes[start...]) }
            start = 0
            mayHaveFrame = false
            return nil
        }
        let frame = Array(bytes[payload])
        start = end
        searchedBytes = 0
        if start == bytes.count { removeAll() }
        return frame
    }

    mutating func removeAll() {
        bytes = []
        start = 0
        searchedBytes = 0
        mayHaveFrame = false
    }

    private mutating func findFrame() throws(FramingError) -> (payload: Range<Int>, end: Int)? {
        guard let framing else {
            let end = start + min(unfinishedBytes, InputQueue.largestChunkBytes)
            return (start..<end, end)
        }
        switch framing.format {
        case .lines:
            let lineFeed = bytes.lineFeed(from: start + searchedBytes)
            searchedBytes = unfinishedBytes
            var end = lineFeed ?? bytes.count
            if end > start, bytes[end - 1] == UInt8(ascii: "\r") { end -= 1 }
            guard end - start <= framing.limitBytes else { throw .tooLong(limitBytes: framing.limitBytes) }
            return lineFeed.map { (start..<end, $0 + 1) }
        case .lengthPrefix(let sizeBytes):
            guard unfinishedBytes >= sizeBytes else { return nil }
            let first = start + sizeBytes
            let length = bytes[start..<first].reduce(0) { $0 << 8 | Int($1) }
            guard length <= framing.limitBytes else { throw .tooLong(limitBytes: framing.limitBytes) }
            return first + length <= bytes.count ? (first..<first + length, first + length) : nil
        }
    }
}
