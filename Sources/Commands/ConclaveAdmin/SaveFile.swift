package import ConclaveProgram
import ConclaveSystem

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
    let file = try attempt(
        "create \(path)",
        FileDescriptor.open(partial, [.writeOnly, .createNew], permissions: 0o600)
    )
    defer {
        file.close()
        try? FileSystem.remove(partial)
    }
    try fill { (bytes) throws(CommandFailure) in try attempt("write \(path)", file.writeAll(bytes)) }
    try attempt("write \(path)", file.sync())
    try check(partial)
    try attempt("replace \(path)", FileSystem.rename(partial, to: path))
    try synchronizeDirectory(parentDirectory(of: path))
}

/// A name that does not exist is accepted too.
func requireRegularFile(_ path: String) throws(CommandFailure) {
    if let status = try? FileStatus(of: path, followsLinks: false), !status.isRegular {
        throw CommandFailure(code: .ioError, message: "\(path) is not a regular file. Pass the name of a file")
    }
}
