import ConclaveSystem

/// Received bytes that a parser has not consumed yet, in one contiguous array.
struct ReceiveBuffer: Sendable {
    private(set) var bytes: [UInt8] = []
    /// The first unconsumed byte: the start of an unfinished command.
    private(set) var start = 0
    /// The next byte to parse. Invariant: `start <= cursor <= bytes.count`.
    var cursor = 0
    /// Bytes before this index contain no line end.
    private var scanned = 0

    var unusedCount: Int { bytes.count - start }

    var availableCount: Int { bytes.count - cursor }

    /// Adds a received chunk. Copies nothing if the buffer is empty.
    mutating func append(_ chunk: [UInt8]) {
        if bytes.isEmpty {
            bytes = chunk
            return
        }
        if start > 0 {
            // The rest belongs to one command, which stays at the front while it grows. So each byte moves only once.
            bytes.removeSubrange(0..<start)
            cursor -= start
            scanned = max(0, scanned - start)
            start = 0
        }
        bytes.append(contentsOf: chunk)
    }

    /// Consumes everything before the cursor. Frees the memory if nothing is left.
    mutating func consume() {
        assert(cursor >= start && cursor <= bytes.count, "a parser may only move forward within what it has")
        start = cursor
        if start == bytes.count {
            bytes = []
            start = 0
            cursor = 0
            scanned = 0
        }
    }

    /// Consumes a line of at most `limit` bytes. Returns its range without the terminator, or nil if incomplete.
    mutating func takeLine(limit: Int) throws(RESPError) -> Range<Int>? {
        let from = max(cursor, scanned)
        let found: Int? = bytes.withUnsafeBytes { all in
            guard from < all.count else { return nil }
            return UnsafeRawBufferPointer(rebasing: all[from...]).offset(of: ASCII.newline).map { from + $0 }
        }
        guard let found else {
            // One more byte may be the carriage return of a line end that has not arrived yet.
            guard availableCount <= limit + 1 else { throw .tooBigInlineRequest }
            scanned = bytes.count
            return nil
        }
        let hasReturn = found > cursor && bytes[found - 1] == ASCII.carriageReturn
        let line = cursor..<(hasReturn ? found - 1 : found)
        guard line.count <= limit else { throw .tooBigInlineRequest }
        cursor = found + 1
        return line
    }
}
