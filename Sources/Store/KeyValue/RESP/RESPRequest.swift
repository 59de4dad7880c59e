/// A received command: its arguments, starting with the command's name.
///
/// It shares the parser's buffer, so creating one copies nothing. Release it before the next `append` to the parser,
/// which otherwise has to copy its unread bytes.
package struct RESPRequest: Sendable {
    private let storage: [UInt8]
    /// The start of the command in `storage`. The ranges count from here.
    private let base: Int
    private let ranges: ArgumentRanges
    /// The command was a plain line, not an array.
    package let isInline: Bool

    init(storage: [UInt8], base: Int, ranges: ArgumentRanges, isInline: Bool = false) {
        self.storage = storage
        self.base = base
        self.ranges = ranges
        self.isInline = isInline
    }

    package init(_ arguments: [[UInt8]], isInline: Bool = false) {
        precondition(!arguments.isEmpty, "a request has at least the command's name")
        var storage: [UInt8] = []
        var ranges = ArgumentRanges()
        for argument in arguments {
            ranges.append(from: storage.count, to: storage.count + argument.count)
            storage.append(contentsOf: argument)
        }
        self.init(storage: storage, base: 0, ranges: ranges, isInline: isInline)
    }

    /// The number of arguments, including the name. At least 1.
    package var count: Int { ranges.count }

    /// The size of the buffer that this request keeps alive. The buffer may also hold other requests.
    var bufferBytes: Int { storage.capacity }

    package subscript(index: Int) -> Bytes {
        let (start, end) = ranges[index]
        return storage[(base + start)..<(base + end)]
    }

    package var arguments: [[UInt8]] { (0..<count).map { Array(self[$0]) } }
}

/// The positions of a command's arguments. The first four need no allocation, enough for SET with one option.
struct ArgumentRanges: Sendable {
    private static let inlineCount = 4

    private(set) var count = 0
    private var inline = SIMD8<UInt32>()
    private var overflow: [SIMD2<UInt32>] = []

    @inline(__always)
    mutating func append(from start: Int, to end: Int) {
        if count < Self.inlineCount {
            inline[2 * count] = UInt32(truncatingIfNeeded: start)
            inline[2 * count + 1] = UInt32(truncatingIfNeeded: end)
        } else {
            overflow.append(SIMD2(UInt32(truncatingIfNeeded: start), UInt32(truncatingIfNeeded: end)))
        }
        count += 1
    }

    @inline(__always)
    subscript(index: Int) -> (start: Int, end: Int) {
        precondition(index >= 0 && index < count, "no such argument")
        if index < Self.inlineCount {
            return (Int(inline[2 * index]), Int(inline[2 * index + 1]))
        }
        let pair = overflow[index - Self.inlineCount]
        return (Int(pair.x), Int(pair.y))
    }
}
