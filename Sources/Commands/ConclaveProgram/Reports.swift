#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// Writes files that explain a result, but never over `input`. Reports each failure on standard error.
/// - Returns: whether all files were written. If not, the command must exit with `.ioError`.
package func writeReports(_ files: [(file: String, text: String)], input: InputFile? = nil) -> Bool {
    var isComplete = true
    for (file, text) in files {
        let isInput = input?.isReplaced(by: file) == true
        guard let reason = isInput ? "it is the input. Rename it" : write(text, to: file).map(errorText) else {
            continue
        }
        StandardStreams.writeError("conclave: cannot write \(file): \(reason)\n")
        isComplete = false
    }
    return isComplete
}

/// Returns the error number on failure.
private func write(_ text: String, to file: String) -> Int32? {
    let descriptor = open(file, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o666)
    guard descriptor >= 0 else { return errno }
    var text = text
    let fault = text.withUTF8 { writeFully($0.baseAddress, count: $0.count, to: descriptor) ? nil : errno }
    return close(descriptor) == 0 ? fault : fault ?? errno
}
