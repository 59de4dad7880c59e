/// How a file stores its text.
package enum TextEncoding: Equatable, Sendable {
    /// UTF-8, or any other encoding that extends ASCII.
    case bytes
    /// UTF-16 with units of two bytes, or UTF-32 with units of four.
    case wide(unitBytes: Int, isBigEndian: Bool)
    /// The file is compressed with this program.
    case compressed(String)

    /// How many bytes `init(start:)` looks at.
    package static let startBytes = 4
    /// The byte order mark in UTF-8.
    package static let mark: [UInt8] = [0xEF, 0xBB, 0xBF]

    private static let signatures: [(bytes: [UInt8], program: String)] = [
        ([0x1F, 0x8B], "gzip"), ([0x28, 0xB5, 0x2F, 0xFD], "zstd"),
        ([0xFD, 0x37, 0x7A, 0x58], "xz"), ([0x42, 0x5A, 0x68], "bzip2"),
        ([0x04, 0x22, 0x4D, 0x18], "lz4"), ([0x50, 0x4B, 0x03, 0x04], "zip"),
        ([0x37, 0x7A, 0xBC, 0xAF], "7-Zip"), ([0x5D, 0x00, 0x00], "lzma"),
        ([0x1F, 0x9D], "compress"),
    ]

    /// Decides by the first bytes. Without a byte order mark, the zero bytes of ASCII characters show a wide encoding.
    package init(start: some Collection<UInt8>) {
        let start = Array(start.prefix(Self.startBytes))
        let zeros = start.map { $0 == 0 }
        if start == [0xFF, 0xFE, 0, 0] || zeros == [false, true, true, true] {
            self = .wide(unitBytes: 4, isBigEndian: false)
        } else if start == [0, 0, 0xFE, 0xFF] || zeros == [true, true, true, false] {
            self = .wide(unitBytes: 4, isBigEndian: true)
        } else if start.starts(with: [0xFF, 0xFE]) || zeros == [false, true, false, true] {
            self = .wide(unitBytes: 2, isBigEndian: false)
        } else if start.starts(with: [0xFE, 0xFF]) || zeros == [true, false, true, false] {
            self = .wide(unitBytes: 2, isBigEndian: true)
        } else {
            self = Self.signatures.first { start.starts(with: $0.bytes) }.map { .compressed($0.program) } ?? .bytes
        }
    }
}
