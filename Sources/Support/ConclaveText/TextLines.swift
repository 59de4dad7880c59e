/// What is wrong with a text file, and where.
package struct TextError: Error, Hashable, Sendable, CustomStringConvertible {
    /// Counted from 1.
    package let line: Int
    package let problem: String

    package init(line: Int, _ problem: String) {
        self.line = line
        self.problem = problem.printable
    }

    package var description: String { "line \(line): \(problem)" }
}

/// The largest input of one kind.
package struct TextLimits: Sendable {
    package var lineBytes: Int
    package var lines: Int
    package var fileBytes: Int

    package init(lineBytes: Int, lines: Int = .max, fileBytes: Int = .max) {
        self.lineBytes = lineBytes
        self.lines = lines
        self.fileBytes = fileBytes
    }

    /// The limits for plans and scenarios. The faults of a simulated day fit.
    package static let faults = TextLimits(lineBytes: 1 << 20, lines: 1_000_000, fileBytes: 32 << 20)

    /// Why a file of more than `fileBytes` is refused.
    package var excess: String { "the file is larger than the limit of \(fileBytes >> 20) MB" }
}

/// A line in UTF-8, without its end and without a byte order mark.
package struct TextLine: Sendable {
    /// Counted from 1.
    package let number: Int
    package let bytes: ArraySlice<UInt8>

    /// The text without the spaces around it.
    package var text: String { String(exactly: bytes).trimmed }

    package var isBlank: Bool {
        guard let first = bytes.first(where: { !$0.isSpace }) else { return true }
        return first >= 0x80 && text.isEmpty
    }

    package func error(_ problem: String) -> TextError { TextError(line: number, problem) }
}

/// Splits a file into lines as its bytes arrive. Every text input goes through this reader.
///
/// It reads UTF-8, and UTF-16 with a byte order mark. Lines end with LF, CRLF or CR.
package struct TextLines {
    private enum Encoding { case utf8, utf16LittleEndian, utf16BigEndian }

    private static let utf8Mark: [UInt8] = [0xEF, 0xBB, 0xBF]
    private static let notText =
        "this is not text in UTF-8, or in UTF-16 with a byte order mark; "
        + "save the file as UTF-8, or unpack it if it is compressed"

    private let limits: TextLimits
    private let hasBinaryValues: Bool
    /// Nil until enough bytes have arrived.
    private var encoding: Encoding?
    /// Bytes that are not decoded yet.
    private var raw: [UInt8] = []
    /// Invariant: the next line begins at `start`, and does not end before `searched`.
    private var decoded: [UInt8] = []
    private var start = 0
    private var searched = 0
    private var isAfterReturn = false
    /// The quotes of the line up to `searched`. Only with `hasBinaryValues`.
    private var quotes = Quotes()
    private var lineCount = 0
    private var byteCount = 0
    private var isComplete = false
    /// Why the input cannot be read beyond `decoded`.
    private var problem: String?

    /// With `hasBinaryValues`, a CR between quotes belongs to its line, and only the first word of a line must be text.
    package init(_ limits: TextLimits, hasBinaryValues: Bool = false) {
        self.limits = limits
        self.hasBinaryValues = hasBinaryValues
    }

    /// All lines of a file that is in memory.
    package static func split(_ bytes: some Sequence<UInt8>, _ limits: TextLimits) throws(TextError) -> [TextLine] {
        var reader = TextLines(limits)
        reader.append(ArraySlice(bytes))
        reader.finish()
        var lines: [TextLine] = []
        while let line = try reader.next() { lines.append(line) }
        return lines
    }

    /// Adds the next bytes of the file. Then call `next` until it returns nil.
    package mutating func append(_ bytes: ArraySlice<UInt8>) {
        byteCount += bytes.count
        if byteCount > limits.fileBytes { problem = problem ?? limits.excess }
        guard problem == nil else { return }
        raw += bytes
        // One byte may be half of a mark. But a person who types an empty line must not wait for another byte.
        if encoding != nil || raw.count >= 2 || raw == [UInt8(ascii: "\n")] { decode() }
    }

    /// Marks the end of the file. Then call `next` until it returns nil.
    package mutating func finish() {
        isComplete = true
        if problem == nil { decode() }
    }

    /// The next line. Nil if more bytes are needed, or at the end of the file.
    package mutating func next() throws(TextError) -> TextLine? {
        if isAfterReturn, start < decoded.count {
            isAfterReturn = false
            if decoded[start] == UInt8(ascii: "\n") {
                searched = start + 1
                start += 1
            }
        }
        let found = findLineEnd()
        let end = found ?? decoded.count
        searched = end
        guard end - start <= limits.lineBytes else {
            throw error("the file has a line of more than \(limits.lineBytes) bytes")
        }
        if found == nil {
            if let problem { throw error(problem) }
            guard isComplete, start < end else { return nil }
        }
        guard lineCount < limits.lines else { throw error("the file has more than \(limits.lines) lines") }
        var bytes = decoded[start..<end]
        // Files that were joined have a mark in the middle.
        while bytes.first == 0xEF, bytes.starts(with: Self.utf8Mark) { bytes.removeFirst(3) }
        let text = hasBinaryValues ? bytes.drop(while: \.isSpace).prefix { !$0.isSpace } : bytes
        // Zero bytes are valid UTF-8, so UTF-32, and UTF-16 without a mark, would pass for it.
        guard !text.contains(0), String(validating: text, as: UTF8.self) != nil else { throw error(Self.notText) }
        isAfterReturn = found != nil && decoded[end] == UInt8(ascii: "\r")
        start = min(end + 1, decoded.count)
        searched = start
        lineCount += 1
        return TextLine(number: lineCount, bytes: bytes)
    }

    private mutating func findLineEnd() -> Int? {
        for index in searched..<decoded.count {
            let byte = decoded[index]
            if byte == UInt8(ascii: "\n") || (byte == UInt8(ascii: "\r") && quotes.open == nil) {
                quotes = Quotes()
                return index
            }
            if hasBinaryValues { quotes.follow(byte) }
        }
        return nil
    }

    private func error(_ problem: String) -> TextError { TextError(line: lineCount + 1, problem) }

    private mutating func decode() {
        decoded.removeFirst(start)
        searched -= start
        start = 0
        if encoding == nil {
            encoding = [[0xFF, 0xFE]: .utf16LittleEndian, [0xFE, 0xFF]: .utf16BigEndian][raw.prefix(2)] ?? .utf8
        }
        guard encoding == .utf8 else { return decodeUTF16() }
        decoded += raw
        raw.removeAll(keepingCapacity: true)
    }

    private mutating func decodeUTF16() {
        var units = stride(from: 0, to: raw.count - 1, by: 2).map { UInt16(raw[$0]) << 8 | UInt16(raw[$0 + 1]) }
        if encoding == .utf16LittleEndian { units = units.map(\.byteSwapped) }
        // The second half of this character has not arrived.
        if units.last.map(UTF16.isLeadSurrogate) == true { units.removeLast() }
        raw.removeFirst(2 * units.count)
        let hasError = transcode(units.makeIterator(), from: UTF16.self, to: UTF8.self, stoppingOnError: true) {
            decoded.append($0)
        }
        if hasError || (isComplete && !raw.isEmpty) { problem = Self.notText }
    }
}

/// Follows the quotes of a command, by the rules of `CommandWords`.
private struct Quotes {
    /// The quote that is not closed yet.
    private(set) var open: UInt8?
    private var isAfterBackslash = false

    mutating func follow(_ byte: UInt8) {
        guard let quote = open else {
            if byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "'") { open = byte }
            return
        }
        if byte == quote, !isAfterBackslash { open = nil }
        // Only between double quotes does a backslash escape another.
        let isEscaped = isAfterBackslash && quote == UInt8(ascii: "\"")
        isAfterBackslash = byte == UInt8(ascii: "\\") && !isEscaped
    }
}
