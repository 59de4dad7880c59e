internal import ConclaveText

// What histories in JSON and in EDN have in common.
extension ByteScanner {
    /// How deep values may be nested.
    static let maximumDepth = 32

    /// Takes the bytes up to the first that `isEnd` accepts, but only if they are one of the keywords.
    mutating func take<Word>(_ keywords: Keywords<Word>, until isEnd: (UInt8) -> Bool) -> Word? {
        var end = position
        while end < bytes.endIndex, !isEnd(bytes[end]) { end += 1 }
        guard let word = keywords[bytes[position..<end]] else { return nil }
        position = end
        return word
    }

    func check(depth: Int) throws(TextError) {
        guard depth < Self.maximumDepth else { throw error("values are nested more than \(Self.maximumDepth) deep") }
    }
}
