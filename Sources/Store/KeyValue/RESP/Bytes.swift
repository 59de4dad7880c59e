/// A slice of a byte array. Slicing a received buffer or a log entry copies nothing.
///
/// A slice keeps the whole array in memory. To keep one for a long time, copy it: `Bytes(Array(slice))`.
package typealias Bytes = ArraySlice<UInt8>

extension ArraySlice<UInt8> {
    package init(text: String) {
        self = Array(text.utf8)[...]
    }

    /// The bytes decoded as UTF-8. Invalid bytes are replaced.
    package var text: String { String(decoding: self, as: UTF8.self) }

    var lowercased: Bytes { map(ASCII.lowercased)[...] }

    /// The start of the text in lower case, to compare with names and options, which are all shorter.
    var keyword: String { prefix(64).lowercased.text }

    /// Compares with `word`, ignoring case. `word` must be lower-case ASCII.
    func isWord(_ word: StaticString) -> Bool {
        guard count == word.utf8CodeUnitCount else { return false }
        return withUnsafeBytes { mine in
            for (index, byte) in mine.enumerated() where ASCII.lowercased(byte) != word.utf8Start[index] {
                return false
            }
            return true
        }
    }
}

enum ASCII {
    static let carriageReturn = UInt8(ascii: "\r")
    static let newline = UInt8(ascii: "\n")
    static let zero = UInt8(ascii: "0")
    static let minus = UInt8(ascii: "-")

    @inline(__always)
    static func isDigit(_ byte: UInt8) -> Bool { byte &- zero < 10 }

    @inline(__always)
    static func lowercased(_ byte: UInt8) -> UInt8 { byte &- UInt8(ascii: "A") < 26 ? byte | 0x20 : byte }
}
