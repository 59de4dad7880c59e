import ConclaveCollections

/// Different byte strings in ascending order. Those with a common prefix are neighbours, the prefix itself first.
struct SortedTexts {
    let texts: [[UInt8]]

    init(_ texts: some Sequence<ExactText>) {
        self.texts = Set(texts).map { Array($0.text.utf8) }.sorted { $0.lexicographicallyPrecedes($1) }
    }

    /// The texts in `range` that continue with `piece`. All texts in `range` must agree in their first `offset` bytes.
    func narrow(_ range: Range<Int>, at offset: Int, by piece: some Collection<UInt8>) -> Range<Int> {
        let low = range.partitioningIndex { compare($0, at: offset, with: piece) >= 0 }
        return low..<(low..<range.upperBound).partitioningIndex { compare($0, at: offset, with: piece) > 0 }
    }

    /// The index of a text that is in the list.
    func index(of text: String) -> Int { texts.indices.partitioningIndex { compare($0, at: 0, with: text.utf8) >= 0 } }

    /// Calls `body` with the index of each text that is a prefix of `bytes`, except the empty one.
    func forEachPrefix(of bytes: ArraySlice<UInt8>, _ body: (Int) -> Void) {
        var range = texts.indices
        for (offset, byte) in bytes.enumerated() {
            range = narrow(range, at: offset, by: CollectionOfOne(byte))
            guard let first = range.first else { return }
            if texts[first].count == offset + 1 { body(first) }
        }
    }

    /// 0 if the text continues with `piece`.
    private func compare(_ index: Int, at offset: Int, with piece: some Collection<UInt8>) -> Int {
        let text = texts[index]
        var position = offset
        for byte in piece {
            guard position < text.count else { return -1 }
            if text[position] != byte { return text[position] < byte ? -1 : 1 }
            position += 1
        }
        return 0
    }
}
