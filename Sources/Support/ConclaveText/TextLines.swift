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

/// A line without its end and without a byte order mark. Bytes that are not UTF-8 stay as they are.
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
/// It reads UTF-8, UTF-16 and UTF-32, with or without a byte order mark. Lines end with LF, CRLF or CR.
package struct TextLines {
    private let limits: TextLimits
    private let keepsReturns: Bool
    /// Nil until enough bytes have arrived.
    private var encoding: TextEncoding?
    /// Bytes that are not decoded yet.
    private var raw: [UInt8] = []
    /// Invariant: the next line begins at `start`, and does not end before `searched`.
    private var decoded: [UInt8] = []
    private var start = 0
    private var searched = 0
    private var isAfterReturn = false
    private var lineCount = 0
    private var byteCount = 0
    private var isComplete = false
    /// Why the input cannot be read beyond `decoded`.
    private var problem: String?

    /// With `keepsReturns`, only LF ends a line, so that lines may hold binary values.
    package init(_ limits: TextLimits, keepsReturns: Bool = false) {
        self.limits = limits
        self.keepsReturns = keepsReturns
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
        // A person who types a short line does not wait for more bytes to arrive.
        let isTyped = keepsReturns && raw.last == UInt8(ascii: "\n")
        if encoding != nil || raw.count >= TextEncoding.startBytes || isTyped { decode() }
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
        let other = keepsReturns ? UInt8(ascii: "\n") : UInt8(ascii: "\r")
        let found = decoded[searched...].firstIndex { $0 == UInt8(ascii: "\n") || $0 == other }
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
        while bytes.first == 0xEF, bytes.starts(with: TextEncoding.mark) { bytes.removeFirst(3) }
        isAfterReturn = found != nil && decoded[end] == UInt8(ascii: "\r")
        start = min(end + 1, decoded.count)
        searched = start
        lineCount += 1
        return TextLine(number: lineCount, bytes: bytes)
    }

    private func error(_ problem: String) -> TextError { TextError(line: lineCount + 1, problem) }

    private mutating func decode() {
        decoded.removeFirst(start)
        searched -= start
        start = 0
        let known = encoding ?? TextEncoding(start: raw)
        encoding = known
        switch known {
        case .bytes:
            decoded += raw
            raw.removeAll(keepingCapacity: true)
        case .wide(let unitBytes, let isBigEndian): decode(unitBytes, isBigEndian)
        case .compressed(let program): problem = "the file is compressed with \(program); unpack it first"
        }
    }

    private mutating func decode(_ unitBytes: Int, _ isBigEndian: Bool) {
        var place = 0
        var isValid = true
        while isValid, var value = unit(at: place, unitBytes, isBigEndian) {
            var length = unitBytes
            if unitBytes == 2, (0xD800..<0xDC00).contains(value) {
                guard let low = unit(at: place + 2, 2, isBigEndian) else { break }
                if (0xDC00..<0xE000).contains(low) { value = 0x10000 + (value - 0xD800) << 10 + (low - 0xDC00) }
                length = 4
            }
            if let scalar = Unicode.Scalar(value) {
                UTF8.encode(scalar) { decoded.append($0) }
            } else {
                isValid = false
            }
            place += length
        }
        raw.removeFirst(place)
        if !isValid || (isComplete && !raw.isEmpty) {
            problem = "the file begins as UTF-\(8 * unitBytes), but this line is not; save it as UTF-8"
        }
    }

    private func unit(at place: Int, _ unitBytes: Int, _ isBigEndian: Bool) -> UInt32? {
        guard place + unitBytes <= raw.count else { return nil }
        var value: UInt32 = 0
        for step in 0..<unitBytes {
            value = value << 8 | UInt32(raw[place + (isBigEndian ? step : unitBytes - 1 - step)])
        }
        return value
    }
}
