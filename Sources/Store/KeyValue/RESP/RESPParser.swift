/// Parses the bytes that a client sends into commands: arrays of bulk strings, and inline commands (plain lines).
///
/// Pass received bytes to `append`, then call `next` until it returns nil. The parser keeps its position in an
/// unfinished command, so parsing takes linear time even if the command arrives in small chunks. The grammar and the
/// error texts are those of Redis 7 (redis.io/docs/latest/develop/reference/protocol-spec).
package struct RESPParser: Sendable {
    /// If false, only short commands are accepted, so that an unauthenticated client cannot exhaust memory.
    package var isAuthenticated = true
    private let limits: RESPLimits
    private var buffer = ReceiveBuffer()
    /// The array at the cursor, if its header was read but arguments are missing.
    private var array: PartialArray?
    /// The first error. Every later call throws it again.
    private var failure: RESPError?

    private struct PartialArray {
        /// The number of arguments that are not read yet. At least 1.
        var missing: Int
        var ranges = ArgumentRanges()
        /// The length of the argument at the cursor, if its header was read.
        var bulkSize: Int?
    }

    package init(limits: RESPLimits = RESPLimits()) {
        precondition(limits.totalSizeBytes <= UInt32.max, "argument positions are kept in 32 bits")
        self.limits = limits
    }

    /// The number of received bytes that belong to an unfinished command.
    package var unusedCount: Int { buffer.unusedCount }

    package mutating func append(_ chunk: [UInt8]) {
        buffer.append(chunk)
    }

    /// Returns the next command, or nil if more bytes are needed. After an error, every call rethrows it.
    package mutating func next() throws(RESPError) -> RESPRequest? {
        if let failure { throw failure }
        do {
            return try advance()
        } catch {
            failure = error
            throw error
        }
    }

    private mutating func advance() throws(RESPError) -> RESPRequest? {
        while true {
            if var unfinished = array.take() {
                guard try fill(&unfinished) else {
                    array = unfinished
                    return nil
                }
                let request = RESPRequest(storage: buffer.bytes, base: buffer.start, ranges: unfinished.ranges)
                buffer.consume()
                return request
            }
            guard buffer.availableCount > 0 else { return nil }
            if buffer.bytes[buffer.cursor] == UInt8(ascii: "*") {
                guard let count = try takeHeader(otherwise: .invalidMultibulkLength) else { return nil }
                guard count <= limits.arrayCount else { throw .invalidMultibulkLength }
                guard isAuthenticated || count <= RESPLimits.unauthenticatedArrayCount else {
                    throw .unauthenticatedMultibulkLength
                }
                // Redis ignores empty arrays and negative counts.
                if count > 0 { array = PartialArray(missing: count) } else { buffer.consume() }
            } else {
                let limit = isAuthenticated ? limits.lineSizeBytes : RESPLimits.unauthenticatedSizeBytes
                guard let line = try buffer.takeLine(limit: limit) else { return nil }
                let words = try CommandWords.split(buffer.bytes[line])
                buffer.consume()
                if !words.isEmpty { return RESPRequest(words, isInline: true) }
            }
        }
    }

    /// Reads arguments until the array is complete. Returns false if more bytes are needed.
    private mutating func fill(_ array: inout PartialArray) throws(RESPError) -> Bool {
        while array.missing > 0 {
            if array.bulkSize == nil {
                guard buffer.availableCount > 0 else { return false }
                let first = buffer.bytes[buffer.cursor]
                guard first == UInt8(ascii: "$") else { throw .expectedBulk(got: first) }
                guard let size = try takeHeader(otherwise: .invalidBulkLength) else { return false }
                guard size >= 0, size <= limits.bulkSizeBytes else { throw .invalidBulkLength }
                let total = buffer.cursor - buffer.start + size + 2
                guard total <= limits.totalSizeBytes else { throw .tooBigRequest }
                guard isAuthenticated || total <= RESPLimits.unauthenticatedSizeBytes else {
                    throw .unauthenticatedBulkLength
                }
                array.bulkSize = size
            }
            guard let size = array.bulkSize, buffer.availableCount >= size + 2 else { return false }
            let end = buffer.cursor + size
            guard buffer.bytes[end] == ASCII.carriageReturn, buffer.bytes[end + 1] == ASCII.newline else {
                throw .unterminatedBulk
            }
            array.ranges.append(from: buffer.cursor - buffer.start, to: end - buffer.start)
            array.missing -= 1
            array.bulkSize = nil
            buffer.cursor = end + 2
        }
        return true
    }

    /// Consumes a `*` or `$` header and returns its number, or nil if more bytes are needed.
    private mutating func takeHeader(otherwise error: RESPError) throws(RESPError) -> Int? {
        switch RESPHeader.read(buffer.bytes, at: buffer.cursor + 1) {
        case .number(let number, let end):
            buffer.cursor = end
            return number
        case .incomplete:
            return nil
        case .invalid:
            throw error
        }
    }
}
