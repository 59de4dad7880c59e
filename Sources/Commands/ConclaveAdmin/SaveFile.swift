package import ConclaveProgram

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// Replaces `path` only with a complete, checked and durable file, which only its owner can read.
///
/// - Parameters:
///   - fill: passes the content to its argument.
///   - check: gets the name under which the content is stored meanwhile.
package func saveFile(
    at path: String,
    fill: (_ write: ([UInt8]) throws(CommandFailure) -> Void) throws(CommandFailure) -> Void,
    check: (String) throws(CommandFailure) -> Void
) throws(CommandFailure) {
    try requireRegularFile(path)
    let partial = "\(path).partial-\(String(UInt32.random(in: .min ... .max), radix: 16))"
    let descriptor = open(partial, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { throw ioFailure("cannot create \(path)", errno) }
    defer {
        close(descriptor)
        unlink(partial)
    }
    try fill { (bytes) throws(CommandFailure) in
        guard bytes.withUnsafeBytes({ writeAll($0, to: descriptor) }) == bytes.count else {
            throw ioFailure("cannot write \(path)", errno)
        }
    }
    guard synchronize(descriptor) else { throw ioFailure("cannot write \(path)", errno) }
    try check(partial)
    guard rename(partial, path) == 0 else { throw ioFailure("cannot replace \(path)", errno) }
    try synchronizeDirectory(parentDirectory(of: path))
}

/// A name that does not exist is accepted too.
func requireRegularFile(_ path: String) throws(CommandFailure) {
    var status = stat()
    if lstat(path, &status) == 0, status.st_mode & S_IFMT != S_IFREG {
        throw CommandFailure(code: .ioError, message: "\(path) is not a regular file. Pass the name of a file")
    }
}
