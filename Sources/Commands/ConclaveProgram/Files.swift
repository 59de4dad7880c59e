package import ConclaveSystem

/// Creates a directory and any missing parents. `option` names the flag in error messages.
package func makeDirectory(_ path: String, option: String) throws(CommandFailure) {
    try makeDirectory(path, option: option, permissions: 0o777)
}

/// Creates a directory that only this user can read, and any missing parents. An existing one keeps its mode.
package func makeDataDirectory(_ path: String) throws(CommandFailure) {
    try makeDirectory(path, option: "--data", permissions: 0o700)
}

private func makeDirectory(_ path: String, option: String, permissions: UInt32) throws(CommandFailure) {
    if let status = try? FileStatus(of: path) {
        guard status.isDirectory else {
            throw CommandFailure(
                code: .ioError,
                message: "\(path) is a file, not a directory; pass another \(option) DIR"
            )
        }
        return
    }
    // Creates the parents one by one, because `mkdir` gives a clear reason for a failure.
    for end in path.indices where path[end] == "/" && end > path.startIndex && !path[end...].allSatisfy({ $0 == "/" }) {
        try? FileSystem.makeDirectory(String(path[..<end]))
    }
    do { try FileSystem.makeDirectory(path, permissions: permissions) } catch {
        guard error == .fileExists else { throw CommandFailure(cannot: "create the directory \(path)", error) }
    }
}

/// The mode of a new file that has no user data, such as `pid`. It is private only in a private directory.
package func newFilePermissions(in directory: String) -> UInt32 {
    ((try? FileStatus(of: directory))?.permissions ?? 0) & 0o077 == 0 ? 0o600 : 0o644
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
    do throws(Errno) {
        let permissions = newFilePermissions(in: directory)
        let file = try FileDescriptor.open(temporary, [.writeOnly, .create, .truncate], permissions: permissions)
        defer { file.close() }
        // A user who may only write to the directory becomes the owner.
        try? FileOwnership(of: "\(directory)/\(name)")?.give(to: file)
        try file.writeAll(content)
        if durably { try file.sync() }
    } catch {
        throw CommandFailure(cannot: "write \(temporary)", error)
    }
    try attempt("rename \(temporary)", FileSystem.rename(temporary, to: "\(directory)/\(name)"))
    guard durably else { return }
    try synchronizeDirectory(directory)
}

/// Makes the names in a directory durable. A rename may be lost in a power failure until this returns.
package func synchronizeDirectory(_ path: String) throws(CommandFailure) {
    let folder = try attempt("open \(path)", FileDescriptor.open(path, .readOnly))
    defer { folder.close() }
    try attempt("write \(path)", folder.sync())
}

/// Makes a system call. If it fails, the message is "cannot ACTION: REASON".
package func attempt<Value>(_ action: @autoclosure () -> String, _ call: @autoclosure () throws(Errno) -> Value)
    throws(CommandFailure) -> Value
{
    do { return try call() } catch { throw CommandFailure(cannot: action(), error) }
}

extension CommandFailure {
    package init(cannot action: String, _ error: Errno) {
        self.init(code: .ioError, message: "cannot \(action): \(error)")
    }
}

package func parentDirectory(of path: String) -> String { FileSystem.split(path).directory }
