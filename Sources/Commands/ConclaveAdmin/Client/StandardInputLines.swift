import ConclaveProgram
import ConclaveSystem
import ConclaveText

/// The lines of standard input as bytes, because values need not be text.
struct StandardInputLines {
    /// The largest request, with each byte as an escape of four.
    private var lines = TextLines(TextLimits(lineBytes: 256 << 20), hasBinaryValues: true)
    private var chunk = [UInt8](repeating: 0, count: 64 << 10)
    private var isAtEnd = false

    /// The next line, or nil at the end of the input. The last line needs no line end.
    mutating func next() throws(CommandFailure) -> TextLine? {
        while true {
            do { if let line = try lines.next() { return line } } catch {
                throw CommandFailure(code: .dataError, message: "standard input, \(error)")
            }
            if isAtEnd { return nil }
            let count = try attempt("read standard input", FileDescriptor.standardInput.read(into: &chunk))
            isAtEnd = count == 0
            if isAtEnd { lines.finish() } else { lines.append(chunk[..<count]) }
        }
    }
}
