import ConclaveSystem
package import ConclaveText

/// A file that the user names as an input. `-` is standard input.
package struct InputFile {
    private let path: String
    package let isStandardInput: Bool

    package init(_ path: String) {
        self.path = path
        // A file that has this name keeps working.
        isStandardInput = path == "-" && !FileSystem.exists(path)
    }

    /// The file's name in messages.
    package var name: String { isStandardInput ? "standard input" : path.printable }

    /// Nil if there is no such file.
    private var status: FileStatus? {
        try? isStandardInput ? FileDescriptor.standardInput.status() : FileStatus(of: path)
    }

    package var isRegular: Bool { status?.isRegular == true }

    /// False for standard input, whose permissions say nothing about its source.
    package var isReadableByAll: Bool { !isStandardInput && status?.isReadableByAll == true }

    /// Whether writing to `output` would replace this file, under any of its names.
    package func isReplaced(by output: String) -> Bool {
        guard let status, status.isRegular, let other = try? FileStatus(of: output) else { return false }
        return status.identity == other.identity
    }

    /// The failure for an invalid file.
    package func failure(_ error: TextError) -> CommandFailure {
        CommandFailure(code: .dataError, message: "\(name), \(error)")
    }

    /// At most `count` bytes from the start of the file.
    package func start(count: Int) throws(CommandFailure) -> [UInt8] {
        var bytes: [UInt8] = []
        try readChunks(of: count) { chunk in
            bytes += chunk.prefix(count - bytes.count)
            return bytes.count < count
        }
        return bytes
    }

    /// Passes each line to `body` as it arrives.
    /// - Throws: `.ioError` if the file cannot be read; `.dataError` if it is not text, exceeds a limit, or `body`
    ///   throws.
    package func readLines(_ limits: TextLimits, _ body: (TextLine) throws(TextError) -> Void) throws(CommandFailure) {
        if let status, status.sizeBytes > limits.fileBytes {
            throw CommandFailure(code: .dataError, message: "\(name): \(limits.excess)")
        }
        var lines = TextLines(limits)
        var fault: TextError?
        try readChunks(of: 64 << 10) { chunk in
            if chunk.isEmpty { lines.finish() } else { lines.append(chunk) }
            do throws(TextError) { while let line = try lines.next() { try body(line) } } catch { fault = error }
            return fault == nil
        }
        if let fault { throw failure(fault) }
    }

    /// Reads all lines, and returns what `parse` makes of them.
    package func parse<Value>(_ limits: TextLimits, _ parse: ([TextLine]) throws(TextError) -> Value)
        throws(CommandFailure) -> Value
    {
        var lines: [TextLine] = []
        try readLines(limits) { lines.append($0) }
        do { return try parse(lines) } catch { throw failure(error) }
    }

    /// Calls `body` until it returns false. An empty chunk marks the end of the file.
    private func readChunks(of size: Int, _ body: (ArraySlice<UInt8>) -> Bool) throws(CommandFailure) {
        if path == "-", !isStandardInput { StandardStreams.warn("reading the file named '-', not standard input") }
        let file = isStandardInput ? .standardInput : try attempt("open \(name)", FileDescriptor.open(path, .readOnly))
        defer { if !isStandardInput { file.close() } }
        var chunk = [UInt8](repeating: 0, count: size)
        while true {
            let count = try attempt("read \(name)", file.read(into: &chunk))
            guard body(chunk[..<count]), count > 0 else { return }
        }
    }
}
