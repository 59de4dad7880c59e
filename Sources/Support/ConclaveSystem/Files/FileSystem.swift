import ConclavePlatform

#if os(Linux)
    import Glibc
#else
    import Darwin
#endif

/// The calls that take paths. A relative path begins at `directory`.
package enum FileSystem {
    package static func exists(_ path: String) -> Bool { access(path, F_OK) == 0 }

    /// Splits at the last slash. The name is empty if the path ends with one.
    package static func split(_ path: String) -> (directory: String, name: String) {
        let bytes = Array(path.utf8)
        guard let slash = bytes.lastIndex(of: UInt8(ascii: "/")) else { return (".", path) }
        let directory = String(decoding: bytes[..<max(slash, 1)], as: UTF8.self)
        return (directory, String(decoding: bytes[(slash + 1)...], as: UTF8.self))
    }

    /// - Parameter permissions: before the umask is applied.
    package static func makeDirectory(_ path: String, permissions: UInt32 = 0o777) throws(Errno) {
        try checked { mkdir(path, mode_t(permissions)) }
    }

    package static func removeEmptyDirectory(_ path: String) throws(Errno) { try checked { rmdir(path) } }

    package static func remove(_ path: String, in directory: FileDescriptor = .workingDirectory) throws(Errno) {
        try checked { unlinkat(directory.rawValue, path, 0) }
    }

    package static func rename(_ path: String, to newPath: String, in directory: FileDescriptor = .workingDirectory)
        throws(Errno)
    {
        try checked { renameat(directory.rawValue, path, directory.rawValue, newPath) }
    }

    /// The absolute path without symbolic links. Nil if the file cannot be reached, or if the path is not UTF-8.
    package static func resolve(_ path: String) -> String? {
        guard let resolved = realpath(path, nil) else { return nil }
        defer { free(resolved) }
        return String(validatingCString: resolved)
    }

    /// The names in a directory, in no order, without `.` and `..`.
    package static func list(_ path: String, in directory: FileDescriptor = .workingDirectory) throws(Errno) -> [String]
    {
        let opened = try FileDescriptor.open(path, .directory, in: directory)
        guard let stream = fdopendir(opened.rawValue) else {
            let error = Errno(errno)
            opened.close()
            throw error
        }
        defer { closedir(stream) }
        var names: [String] = []
        while true {
            errno = 0
            guard let entry = readdir(stream) else { break }
            // SAFETY: in place, because an entry may be shorter than its type: a copy would read beyond the buffer.
            let name = withUnsafeBytes(of: &entry.pointee.d_name, String.init(zeroTerminated:))
            if name != ".", name != ".." { names.append(name) }
        }
        guard errno == 0 else { throw Errno(errno) }
        return names
    }

    /// Unlike `FileStatus`, this does not slow down the next write to the file: see `conclave_inode`.
    package static func inode(of path: String, in directory: FileDescriptor) throws(Errno) -> UInt64 {
        guard Platform.usesLinuxFeatures else { return try FileStatus(of: path, in: directory).identity.inode }
        var number: UInt64 = 0
        try checked { conclave_inode(directory.rawValue, path, &number) }
        return number
    }

    /// Reads a file of /proc or /sys, which does not report its size. Returns "" if it cannot be opened.
    package static func text(of path: String) -> String {
        guard let file = try? FileDescriptor.open(path, .readOnly) else { return "" }
        defer { file.close() }
        var text = [UInt8]()
        var chunk = [UInt8](repeating: 0, count: 4096)
        while let count = try? file.read(into: &chunk), count > 0 { text += chunk[..<count] }
        return String(decoding: text, as: UTF8.self)
    }
}
