#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// Creates a directory and any missing parents. `option` names the flag in error messages.
package func makeDirectory(_ path: String, option: String = "--data") throws(CommandFailure) {
    var status = stat()
    if stat(path, &status) == 0 {
        guard status.st_mode & S_IFMT == S_IFDIR else {
            throw CommandFailure(
                code: .ioError,
                message: "\(path) is a file, not a directory; pass another \(option) DIR"
            )
        }
        return
    }
    // Creates the parents one by one, because `mkdir` gives a clear reason for a failure.
    for end in path.indices where path[end] == "/" && end > path.startIndex { mkdir(String(path[..<end]), 0o777) }
    guard mkdir(path, 0o777) == 0 || errno == EEXIST else {
        throw ioFailure("cannot create the directory \(path)", errno)
    }
}

/// Replaces a file atomically. With `durably`, the new content survives a power failure once this returns.
package func replaceFile(
    directory: String,
    name: String,
    temporaryName: String,
    content: [UInt8],
    durably: Bool
) throws(CommandFailure) {
    let temporary = "\(directory)/\(temporaryName)"
    let descriptor = openFile(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC)
    guard descriptor >= 0 else { throw ioFailure("cannot write \(temporary)", errno) }
    // A user who may only write to the directory becomes the owner.
    _ = FileOwnership(of: "\(directory)/\(name)")?.give(to: descriptor)
    let isWritten = content.withUnsafeBytes { writeFully($0.baseAddress, count: $0.count, to: descriptor) }
    guard isWritten, !durably || synchronize(descriptor) else {
        let fault = errno
        close(descriptor)
        throw ioFailure("cannot write \(temporary)", fault)
    }
    close(descriptor)
    guard rename(temporary, "\(directory)/\(name)") == 0 else {
        throw ioFailure("cannot rename \(temporary)", errno)
    }
    guard durably else { return }
    try synchronizeDirectory(directory)
}

/// Makes the names in a directory durable. A rename may be lost in a power failure until this returns.
package func synchronizeDirectory(_ path: String) throws(CommandFailure) {
    let folder = openFile(path, O_RDONLY | O_CLOEXEC)
    guard folder >= 0 else { throw ioFailure("cannot open \(path)", errno) }
    defer { close(folder) }
    guard synchronize(folder) else { throw ioFailure("cannot write \(path)", errno) }
}

package func openFile(_ path: String, _ flags: Int32) -> Int32 { open(path, flags, 0o644) }

package func synchronize(_ descriptor: Int32) -> Bool {
    #if canImport(Darwin)
        // On macOS, fsync leaves the data in the drive's cache.
        return fcntl(descriptor, F_FULLFSYNC) == 0
    #else
        return fsync(descriptor) == 0
    #endif
}

package func ioFailure(_ what: String, _ number: Int32) -> CommandFailure {
    CommandFailure(code: .ioError, message: "\(what): \(errorText(number))")
}

package func parentDirectory(of path: String) -> String {
    guard let slash = path.lastIndex(of: "/") else { return "." }
    return slash == path.startIndex ? "/" : String(path[..<slash])
}
