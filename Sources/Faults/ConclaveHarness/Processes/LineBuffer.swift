package struct LineBuffer {
    package let longestLineBytes: Int
    /// Whether any line was too long.
    package private(set) var hasDiscarded = false
    private var partial: [UInt8] = []
    /// The current line is too long, so the rest of it is discarded too.
    private var isOverlong = false

    package init(longestLineBytes: Int) { self.longestLineBytes = longestLineBytes }

    /// Adds bytes. Returns the lines that are now complete, without line ends.
    package mutating func append(_ bytes: ArraySlice<UInt8>) -> [String] {
        var lines: [String] = []
        var rest = bytes
        while let end = rest.firstIndex(of: UInt8(ascii: "\n")) {
            keep(rest[..<end])
            if !isOverlong { lines.append(String(decoding: partial, as: UTF8.self)) }
            partial.removeAll(keepingCapacity: true)
            isOverlong = false
            rest = rest[(end + 1)...]
        }
        keep(rest)
        return lines
    }

    private mutating func keep(_ bytes: ArraySlice<UInt8>) {
        guard !isOverlong, partial.count + bytes.count <= longestLineBytes else {
            isOverlong = true
            hasDiscarded = true
            partial.removeAll(keepingCapacity: true)
            return
        }
        partial += bytes
    }
}
