/// Encodes replies one after another into a reusable buffer.
package struct RESPWriter: Sendable {
    package var version: RESPVersion
    /// The encoded bytes that have not been taken yet.
    package private(set) var bytes: [UInt8] = []

    package init(version: RESPVersion = .two) {
        self.version = version
    }

    package mutating func take() -> [UInt8] {
        var taken: [UInt8] = []
        swap(&taken, &bytes)
        return taken
    }

    /// Removes the encoded bytes and keeps the memory.
    package mutating func removeAll() {
        bytes.removeAll(keepingCapacity: true)
    }

    package mutating func write(_ reply: RESPReply) {
        switch reply {
        case .simple(let text):
            bytes.append(UInt8(ascii: "+"))
            bytes.append(contentsOf: text.utf8)
            endLine()
        case .failure(let error):
            write(error)
        case .integer(let value):
            line(":", value)
        case .bulk(let content):
            write(bulk: content)
        case .null:
            bytes.append(contentsOf: (version == .two ? "$-1\r\n" : "_\r\n").utf8)
        case .nullArray:
            bytes.append(contentsOf: (version == .two ? "*-1\r\n" : "_\r\n").utf8)
        case .array(let elements):
            write(elements, marker: "*")
        case .set(let elements):
            write(elements, marker: version == .two ? "*" : "~")
        case .push(let elements):
            write(elements, marker: version == .two ? "*" : ">")
        case .map(let pairs):
            write(pairs)
        case .boolean(let value):
            bytes.append(
                contentsOf: (version == .two ? (value ? ":1\r\n" : ":0\r\n") : (value ? "#t\r\n" : "#f\r\n")).utf8
            )
        case .double(let value):
            write(value)
        case .verbatim(let format, let text):
            beginVerbatim(format: format, sizeBytes: text.count)
            append(text, endsBulk: true)
        }
    }

    package mutating func write(command arguments: [[UInt8]]) {
        line("*", Int64(arguments.count))
        for argument in arguments { write(bulk: argument[...]) }
    }
}

// MARK: - Replies in chunks

extension RESPWriter {
    /// Follow with `append` to write the content.
    mutating func beginBulk(sizeBytes: Int) { line("$", Int64(sizeBytes)) }

    mutating func append(_ chunk: Bytes, endsBulk: Bool) {
        bytes.append(contentsOf: chunk)
        if endsBulk { endLine() }
    }

    mutating func beginArray(count: Int) { line("*", Int64(count)) }

    mutating func beginPush(count: Int) { line(version == .two ? "*" : ">", Int64(count)) }

    /// Follow with `append` to write the text.
    mutating func beginVerbatim(format: String, sizeBytes: Int) {
        precondition(format.utf8.count == 3, "a verbatim string's format has three letters")
        if version == .two { return beginBulk(sizeBytes: sizeBytes) }
        line("=", Int64(sizeBytes + 4))
        bytes.append(contentsOf: format.utf8)
        bytes.append(UInt8(ascii: ":"))
    }

    /// Begins a map. Its keys and values follow alternately.
    mutating func beginMap(count: Int) {
        if version == .two { line("*", Int64(2 * count)) } else { line("%", Int64(count)) }
    }
}

extension RESPWriter {
    private mutating func write(bulk content: Bytes) {
        beginBulk(sizeBytes: content.count)
        append(content, endsBulk: true)
    }

    private mutating func write(_ elements: [RESPReply], marker: UnicodeScalar) {
        line(marker, Int64(elements.count))
        for element in elements { write(element) }
    }

    private mutating func write(_ pairs: [RESPReply.Pair]) {
        beginMap(count: pairs.count)
        for pair in pairs {
            write(pair.key)
            write(pair.value)
        }
    }

    private mutating func write(_ error: ReplyError) {
        bytes.append(UInt8(ascii: "-"))
        let start = bytes.count
        bytes.append(contentsOf: error.code.utf8)
        if !error.message.isEmpty {
            bytes.append(UInt8(ascii: " "))
            bytes.append(contentsOf: error.message.utf8)
        }
        // Replace line ends quoted from the client's command, because they would end the reply early.
        for index in start..<bytes.count where bytes[index] == 0x0D || bytes[index] == 0x0A {
            bytes[index] = UInt8(ascii: " ")
        }
        endLine()
    }

    private mutating func write(_ value: Double) {
        let text = value.isNaN ? "nan" : value.isInfinite ? (value < 0 ? "-inf" : "inf") : "\(value)"
        if version == .two {
            write(bulk: Bytes(text: text))
        } else {
            bytes.append(UInt8(ascii: ","))
            bytes.append(contentsOf: text.utf8)
            endLine()
        }
    }

    private mutating func line(_ marker: UnicodeScalar, _ number: Int64) {
        bytes.append(UInt8(truncatingIfNeeded: marker.value))
        Decimal.append(number, to: &bytes)
        endLine()
    }

    private mutating func endLine() {
        bytes.append(ASCII.carriageReturn)
        bytes.append(ASCII.newline)
    }
}
