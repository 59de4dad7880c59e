#if os(Linux)
    import Glibc
#else
    import Darwin
#endif

/// An open file, directory, pipe or socket. Its owner closes it.
///
/// A child process has a duplicate until it has loaded its program. So closing alone may not free a lock or a port.
/// Reads and writes are repeated if a signal interrupts them.
@usableFromInline
package struct FileDescriptor: Hashable, Sendable {
    @usableFromInline package let rawValue: Int32

    @inlinable package init(_ rawValue: Int32) { self.rawValue = rawValue }

    package static var standardInput: Self { Self(STDIN_FILENO) }
    package static var standardOutput: Self { Self(STDOUT_FILENO) }
    package static var standardError: Self { Self(STDERR_FILENO) }
    /// Only for an argument that says where a relative path begins.
    package static var workingDirectory: Self { Self(AT_FDCWD) }

    package struct OpenOptions: OptionSet, Sendable {
        package let rawValue: Int32
        package init(rawValue: Int32) { self.rawValue = rawValue }

        package static var readOnly: Self { Self(rawValue: O_RDONLY) }
        package static var writeOnly: Self { Self(rawValue: O_WRONLY) }
        package static var readWrite: Self { Self(rawValue: O_RDWR) }
        package static var append: Self { Self(rawValue: O_APPEND) }
        package static var create: Self { Self(rawValue: O_CREAT) }
        /// Fails if the name exists.
        package static var createNew: Self { Self(rawValue: O_CREAT | O_EXCL) }
        package static var truncate: Self { Self(rawValue: O_TRUNC) }
        package static var directory: Self { Self(rawValue: O_RDONLY | O_DIRECTORY) }
        package static var noFollow: Self { Self(rawValue: O_NOFOLLOW) }
        package static var nonBlocking: Self { Self(rawValue: O_NONBLOCK) }
    }

    /// - Parameter permissions: for a new file, before the umask is applied.
    package static func open(
        _ path: String,
        _ options: OpenOptions,
        permissions: UInt32 = 0o644,
        in directory: FileDescriptor = .workingDirectory
    ) throws(Errno) -> FileDescriptor {
        Self(try retrying { openat(directory.rawValue, path, options.rawValue | O_CLOEXEC, mode_t(permissions)) })
    }

    /// A process that another thread starts during this call may inherit the ends.
    package static func makePipe() throws(Errno) -> (readEnd: FileDescriptor, writeEnd: FileDescriptor) {
        var ends: [Int32] = [-1, -1]
        try checked { pipe(&ends) }
        for end in ends { try? Self(end).closeOnExec() }
        return (Self(ends[0]), Self(ends[1]))
    }

    /// Always closes. The result may report that an earlier write has failed.
    @discardableResult
    package func close() -> Errno? { systemClose(rawValue) == 0 ? nil : Errno(errno) }

    package var isTerminal: Bool { isatty(rawValue) == 1 }

    package func setBlocking(_ blocks: Bool) throws(Errno) {
        let flags = try checked { fcntl(rawValue, F_GETFL) }
        try checked { fcntl(rawValue, F_SETFL, blocks ? flags & ~O_NONBLOCK : flags | O_NONBLOCK) }
    }

    func closeOnExec() throws(Errno) { try checked { fcntl(rawValue, F_SETFD, FD_CLOEXEC) } }

    /// Takes the file's advisory lock until `unlockAndClose`. Throws `wouldBlock` if another descriptor holds it.
    package func lock() throws(Errno) { try checked { flock(rawValue, LOCK_EX | LOCK_NB) } }

    /// Releases the lock, if this descriptor holds it, even if a child process has a duplicate.
    package func unlockAndClose() {
        flock(rawValue, LOCK_UN)
        close()
    }
}

// MARK: - Reading and writing

extension FileDescriptor {
    /// macOS refuses a longer read or write, where Linux transfers a part.
    private static var transferLimitBytes: Int { Int(Int32.max) }

    /// Reads once. Returns the number of bytes, which is 0 at the end.
    package func read(into buffer: inout [UInt8]) throws(Errno) -> Int {
        let wanted = min(buffer.count, Self.transferLimitBytes)
        return try retrying { systemRead(rawValue, &buffer, wanted) }
    }

    /// Writes once. Returns the number of bytes.
    package func write(_ bytes: ArraySlice<UInt8>) throws(Errno) -> Int {
        let wanted = min(bytes.count, Self.transferLimitBytes)
        let count = try retrying { bytes.withUnsafeBytes { systemWrite(rawValue, $0.baseAddress, wanted) } }
        // A caller that repeats the call would never end.
        guard count > 0 || bytes.isEmpty else { throw .ioError }
        return count
    }

    package func writeAll(_ bytes: [UInt8]) throws(Errno) {
        var done = 0
        while done < bytes.count { done += try write(bytes[done...]) }
    }

    /// Reads until the buffer is full or the file ends. Returns the number of bytes.
    package func read(at offset: Int, into buffer: UnsafeMutableRawBufferPointer) throws(Errno) -> Int {
        var done = 0
        while let start = buffer.baseAddress, done < buffer.count {
            let wanted = min(buffer.count - done, Self.transferLimitBytes)
            let count = try retrying { pread(rawValue, start + done, wanted, off_t(offset + done)) }
            if count == 0 { break }
            done += count
        }
        return done
    }

    /// Returns fewer bytes only if the file ends.
    package func read(_ range: Range<Int>) throws(Errno) -> [UInt8] {
        // SAFETY: only the bytes that were read are copied, before the buffer is freed.
        let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: range.count, alignment: 1)
        defer { buffer.deallocate() }
        return Array(buffer[..<(try read(at: range.lowerBound, into: buffer))])
    }

    package func writeAll(_ bytes: UnsafeRawBufferPointer, at offset: Int) throws(Errno) {
        var done = 0
        while let start = bytes.baseAddress, done < bytes.count {
            let wanted = min(bytes.count - done, Self.transferLimitBytes)
            done += try retrying { pwrite(rawValue, start + done, wanted, off_t(offset + done)) }
        }
    }
}

// Inside the type, its methods hide the C functions of the same names.
private func systemClose(_ file: Int32) -> Int32 { close(file) }
private func systemRead(_ file: Int32, _ into: UnsafeMutableRawPointer, _ count: Int) -> Int { read(file, into, count) }
private func systemWrite(_ file: Int32, _ bytes: UnsafeRawPointer?, _ count: Int) -> Int { write(file, bytes, count) }
