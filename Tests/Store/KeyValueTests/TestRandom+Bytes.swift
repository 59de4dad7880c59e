import ConclaveTestSupport

extension TestRandom {
    mutating func bytes(upTo count: Int) -> [UInt8] {
        (0..<below(count + 1)).map { _ in UInt8(truncatingIfNeeded: next()) }
    }

    /// Flips, removes, duplicates and inserts a few bytes.
    mutating func mutate(_ bytes: inout [UInt8]) {
        for _ in 0...below(4) where !bytes.isEmpty {
            let index = below(bytes.count)
            switch below(5) {
            case 0: bytes[index] ^= 1 << UInt8(below(8))
            case 1: bytes[index] = Array("*$+-:_#,(%~>|=!\r\n0919".utf8).randomElement(using: &self) ?? 0
            case 2: bytes.removeSubrange(index..<min(bytes.count, index + 1 + below(8)))
            case 3: bytes.insert(UInt8(truncatingIfNeeded: next()), at: index)
            default: bytes.insert(contentsOf: bytes[index..<min(bytes.count, index + 1 + below(8))], at: index)
            }
        }
    }

    /// Splits bytes into chunks of random size.
    mutating func chunks(of bytes: [UInt8]) -> [[UInt8]] {
        var chunks: [[UInt8]] = []
        var rest = bytes[...]
        while !rest.isEmpty {
            let chunk = rest.prefix(1 + below(24))
            chunks.append(Array(chunk))
            rest = rest.dropFirst(chunk.count)
        }
        return chunks
    }
}
