/// The fields and elements of a value that its type did not read.
struct UnreadValues {
    private static var mostPaths: Int { 16 }

    private(set) var paths: [String] = []
    private let input: WireBytes
    /// One bit for each offset of the input.
    private var readBits: [UInt8]

    /// `reads` has the offsets of the values that were read, and of the containers that were opened.
    init(in input: WireBytes, reads: [Int32]) {
        self.input = input
        readBits = Array(repeating: 0, count: input.count / 8 + 1)
        for offset in reads { readBits[Int(offset / 8)] |= 1 << (offset % 8) }
        visit(0)
    }

    private func wasRead(_ offset: Int) -> Bool { readBits[offset / 8] & 1 << (offset % 8) != 0 }

    private mutating func visit(_ offset: Int) {
        guard paths.count < Self.mostPaths else { return }
        let input = input
        // Bytes are read at once, or one by one up to the last.
        guard wasRead(offset) || (input[offset] == Tag.bytes && wasRead(input.end(at: offset) - 1)) else {
            var steps = Int.max
            return paths.append(offset == 0 ? "self" : CodingFailure.describe(input.path(to: offset, steps: &steps)))
        }
        if input[offset] == Tag.record {
            Record(at: offset, in: input).forEachField(in: input) { visit(Int($0.value)) }
        } else if input[offset] == Tag.list {
            let content = input.content(at: offset)
            var cursor = content.lowerBound
            while cursor < content.upperBound {
                visit(cursor)
                cursor = input.end(at: cursor)
            }
        }
    }
}
