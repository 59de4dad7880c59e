internal import ConclaveText

/// Recognizes the words of a format in any letter case. Each word is packed into an integer, which is much faster than
/// making and comparing strings. So it finds only words of up to eight bytes.
struct Keywords<Word: CaseIterable & RawRepresentable<String> & Sendable> {
    private let words = Array(Word.allCases)
    private let codes = Word.allCases.map { Self.code($0.rawValue.utf8) }

    subscript(bytes: some Sequence<UInt8>) -> Word? {
        Self.code(bytes).flatMap { codes.firstIndex(of: $0) }.map { words[$0] }
    }

    private static func code(_ bytes: some Sequence<UInt8>) -> UInt64? {
        var code: UInt64 = 0
        for byte in bytes {
            guard byte != 0, code >> 56 == 0 else { return nil }
            code = code << 8 | UInt64(byte.folded)
        }
        return code
    }
}
