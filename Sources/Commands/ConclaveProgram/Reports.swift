import ConclaveSystem

/// Writes files that explain a result, but never over `input`. Reports each failure on standard error.
/// - Returns: whether all files were written. If not, the command must exit with `.ioError`.
package func writeReports(_ files: [(file: String, text: String)], input: InputFile? = nil) -> Bool {
    var isComplete = true
    for (file, text) in files {
        let isInput = input?.isReplaced(by: file) == true
        guard let reason = isInput ? "it is the input. Rename it" : write(text, to: file)?.description else {
            continue
        }
        StandardStreams.writeError("conclave: cannot write \(file): \(reason)\n")
        isComplete = false
    }
    return isComplete
}

/// Returns the reason for a failure.
private func write(_ text: String, to path: String) -> Errno? {
    let file: FileDescriptor
    do { file = try .open(path, [.writeOnly, .create, .truncate], permissions: 0o666) } catch { return error }
    do { try file.writeAll(Array(text.utf8)) } catch {
        file.close()
        return error
    }
    return file.close()
}
