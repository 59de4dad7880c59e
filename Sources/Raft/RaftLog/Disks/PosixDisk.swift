#if canImport(Darwin)
    import Darwin
#elseif canImport(Glibc)
    import ConclavePlatform
    import Glibc
#endif

/// A directory of the operating system. Any thread may call it, because its only state is the directory's descriptor.
package final class PosixDisk: Disk {
    /// Locked with `flock` while a process uses the directory. Contains the id of that process.
    package static let lockName = "LOCK"
    /// macOS refuses a longer read or write, where Linux transfers a part.
    private static let transferLimitBytes = Int(Int32.max)

    package let location: String
    package let medium: DiskMedium
    let directory: Int32
    /// Does not depend on the working directory. Nil if it is unknown.
    private let absolutePath: String?
    /// Whether `open` opens files read-only.
    private let opensReadOnly: Bool

    /// Opens a directory. With `createIfMissing`, creates it and its parents durably if necessary.
    package init(directory path: String, createIfMissing: Bool, opensReadOnly: Bool = false) throws(DiskError) {
        self.opensReadOnly = opensReadOnly
        location = path
        if createIfMissing { try Self.createDirectories(path) }
        directory = try Self.openDirectory(path)
        // Many drives report smaller sectors than they have, and the system writes whole pages anyway.
        medium = DiskMedium(sectorBytes: 4096, copiesOnWrite: Self.copiesOnWrite(directory))
        let resolved = realpath(path, nil)
        defer { free(resolved) }
        absolutePath = resolved.flatMap { String(validatingCString: $0) }
    }

    deinit { _ = posixClose(directory) }

    package var isAtLocation: Bool {
        var opened = stat()
        var named = stat()
        guard let absolutePath, fstat(directory, &opened) == 0 else { return true }
        // A process that has given up its privileges may not be allowed to look.
        guard stat(absolutePath, &named) == 0 else { return errno == EACCES }
        return opened.st_dev == named.st_dev && opened.st_ino == named.st_ino
    }

    package func inode(of name: String) throws(DiskError) -> UInt64 {
        #if os(Linux)
            var number: UInt64 = 0
            guard conclave_inode(directory, name, &number) == 0 else { throw failure(.open, name, errno) }
            return number
        #else
            var status = stat()
            guard fstatat(directory, name, &status, 0) == 0 else { throw failure(.open, name, errno) }
            return UInt64(status.st_ino)
        #endif
    }

    package func lock() throws(DiskError) -> DiskFile {
        let descriptor = try openFile(Self.lockName, O_RDWR | O_CREAT, .lock)
        let file = DiskFile(number: descriptor, name: Self.lockName)
        guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else {
            let code = errno
            let holder = holderOfLock(file)
            close(file)
            guard code == EWOULDBLOCK else { throw failure(.lock, Self.lockName, code) }
            throw DiskError(.lock, path: location, cause: .lockHeld(by: holder))
        }
        let text = Array("\(getpid())\n".utf8)
        _ = ftruncate(descriptor, 0)
        _ = text.withUnsafeBytes { pwrite(descriptor, $0.baseAddress, $0.count, 0) }
        return file
    }

    package func list() throws(DiskError) -> [String] {
        let descriptor = openat(directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { throw failure(.list, nil, errno) }
        guard let stream = fdopendir(descriptor) else {
            let code = errno
            _ = posixClose(descriptor)
            throw failure(.list, nil, code)
        }
        defer { closedir(stream) }
        var names: [String] = []
        while true {
            errno = 0
            guard let entry = readdir(stream) else { break }
            let name = withUnsafeBytes(of: &entry.pointee.d_name) {
                String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
            }
            if name != ".", name != ".." { names.append(name) }
        }
        guard errno == 0 else { throw failure(.list, nil, errno) }
        return names.sorted()
    }

    package func open(_ name: String) throws(DiskError) -> DiskFile {
        DiskFile(number: try openFile(name, opensReadOnly ? O_RDONLY : O_RDWR, .open), name: name)
    }

    package func create(_ name: String) throws(DiskError) -> DiskFile {
        DiskFile(number: try openFile(name, O_RDWR | O_CREAT | O_TRUNC, .create), name: name)
    }

    package func size(of file: DiskFile) throws(DiskError) -> Int {
        var status = stat()
        guard fstat(file.number, &status) == 0 else { throw failure(.size, file.name, errno) }
        return Int(status.st_size)
    }

    package func read(
        _ file: DiskFile,
        at offset: Int,
        into buffer: UnsafeMutableRawBufferPointer
    ) throws(DiskError) -> Int {
        var done = 0
        while done < buffer.count {
            let wanted = min(buffer.count - done, Self.transferLimitBytes)
            let count = pread(file.number, buffer.baseAddress! + done, wanted, off_t(offset + done))
            if count == 0 { break }
            if count > 0 { done += count } else if errno != EINTR { throw failure(.read, file.name, errno) }
        }
        return done
    }

    package func write(_ file: DiskFile, at offset: Int, _ bytes: UnsafeRawBufferPointer) throws(DiskError) {
        var done = 0
        while done < bytes.count {
            let wanted = min(bytes.count - done, Self.transferLimitBytes)
            let count = pwrite(file.number, bytes.baseAddress! + done, wanted, off_t(offset + done))
            if count >= 0 { done += count } else if errno != EINTR { throw failure(.write, file.name, errno) }
        }
    }

    package func reserve(_ file: DiskFile, sizeBytes: Int) throws(DiskError) {
        #if canImport(Darwin)
            let growth = off_t(sizeBytes) - off_t(try size(of: file))
            guard growth > 0 else { return }
            var request = fstore_t(
                fst_flags: UInt32(F_ALLOCATEALL),
                fst_posmode: F_PEOFPOSMODE,
                fst_offset: 0,
                fst_length: growth,
                fst_bytesalloc: 0
            )
            guard fcntl(file.number, F_PREALLOCATE, &request) != -1 else {
                throw failure(.reserve, file.name, errno)
            }
            guard ftruncate(file.number, off_t(sizeBytes)) == 0 else { throw failure(.reserve, file.name, errno) }
        #else
            var code: Int32
            repeat { code = posix_fallocate(file.number, 0, off_t(sizeBytes)) } while code == EINTR
            guard code == 0 else { throw failure(.reserve, file.name, code) }
        #endif
    }

    package func truncate(_ file: DiskFile, sizeBytes: Int) throws(DiskError) {
        while ftruncate(file.number, off_t(sizeBytes)) != 0 {
            guard errno == EINTR else { throw failure(.truncate, file.name, errno) }
        }
    }

    package func sync(_ file: DiskFile) throws(DiskError) {
        #if canImport(Darwin)
            // On Darwin, fsync leaves the data in the drive's cache (rule P33).
            guard fcntl(file.number, F_FULLFSYNC) != -1 else { throw failure(.sync, file.name, errno) }
        #else
            guard fdatasync(file.number) == 0 else { throw failure(.sync, file.name, errno) }
        #endif
    }

    package func dropCache(of file: DiskFile) -> Bool {
        #if os(Linux)
            posix_fadvise(file.number, 0, 0, POSIX_FADV_DONTNEED) == 0
        #else
            false
        #endif
    }

    package func close(_ file: DiskFile) { _ = posixClose(file.number) }

    package func rename(_ name: String, to newName: String) throws(DiskError) {
        guard renameat(directory, name, directory, newName) == 0 else { throw failure(.rename, name, errno) }
    }

    package func remove(_ name: String) throws(DiskError) {
        guard unlinkat(directory, name, 0) == 0 else { throw failure(.remove, name, errno) }
    }

    package func syncDirectory() throws(DiskError) {
        // On Darwin this may leave the change in the drive's cache. The F_FULLFSYNC of the next batch flushes it before
        // anything is acknowledged.
        guard fsync(directory) == 0 else { throw failure(.syncDirectory, nil, errno) }
    }
}

extension PosixDisk {
    /// Creates a file that only its owner can read. Fails if the name exists.
    package func createPrivate(_ name: String) throws(DiskError) -> DiskFile {
        DiskFile(number: try openFile(name, O_RDWR | O_CREAT | O_EXCL, .create, mode: 0o600), name: name)
    }

    private func openFile(_ name: String, _ flags: Int32, _ operation: DiskError.Operation, mode: mode_t = 0o644)
        throws(DiskError) -> Int32
    {
        while true {
            let descriptor = openat(directory, name, flags | O_CLOEXEC, mode)
            if descriptor >= 0 { return descriptor }
            if errno != EINTR { throw failure(operation, name, errno) }
        }
    }

    private func holderOfLock(_ file: DiskFile) -> Int32? {
        let text = withUnsafeTemporaryAllocation(byteCount: 16, alignment: 1) { buffer in
            let count = (try? read(file, at: 0, into: buffer)) ?? 0
            return String(decoding: buffer[..<count].prefix { $0 != UInt8(ascii: "\n") }, as: UTF8.self)
        }
        return Int32(text)
    }

    func failure(_ operation: DiskError.Operation, _ name: String?, _ code: Int32) -> DiskError {
        Self.failure(operation, name.map { "\(location)/\($0)" } ?? location, code)
    }

    private static func failure(_ operation: DiskError.Operation, _ path: String, _ code: Int32) -> DiskError {
        let cause: DiskError.Cause =
            switch code {
            case ENOSPC, EDQUOT: .noSpace
            case EMFILE, ENFILE: .tooManyOpenFiles
            case ENOENT: .notFound
            default: .system(code: code, message: String(cString: strerror(code)))
            }
        return DiskError(operation, path: path, cause: cause)
    }

    private static func copiesOnWrite(_ directory: Int32) -> Bool {
        #if os(Linux)
            conclave_copies_on_write(directory) != 0
        #else
            // APFS does.
            true
        #endif
    }

    private static func openDirectory(_ path: String) throws(DiskError) -> Int32 {
        let descriptor = posixOpen(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { throw failure(.openDirectory, path, errno) }
        return descriptor
    }

    /// Creates the directory and its missing parents, and syncs the parent of each.
    private static func createDirectories(_ path: String) throws(DiskError) {
        if mkdir(path, 0o755) == 0 {
            try syncParent(of: path)
            return
        }
        switch errno {
        case EEXIST:
            return
        case ENOENT:
            guard let parent = parent(of: path) else { throw failure(.createDirectory, path, ENOENT) }
            try createDirectories(parent)
            guard mkdir(path, 0o755) == 0 || errno == EEXIST else { throw failure(.createDirectory, path, errno) }
            try syncParent(of: path)
        case let code:
            throw failure(.createDirectory, path, code)
        }
    }

    private static func syncParent(of path: String) throws(DiskError) {
        let parentPath = parent(of: path) ?? "."
        let descriptor = try openDirectory(parentPath)
        defer { _ = posixClose(descriptor) }
        guard fsync(descriptor) == 0 else { throw failure(.syncDirectory, parentPath, errno) }
    }

    /// The path without its last component; nil for a single relative name and for the root.
    private static func parent(of path: String) -> String? {
        let trimmed = path.hasSuffix("/") ? path.dropLast() : path[...]
        guard let slash = trimmed.lastIndex(of: "/") else { return nil }
        if slash == trimmed.startIndex { return trimmed.count > 1 ? "/" : nil }
        return String(trimmed[..<slash])
    }
}

/// `close(2)`. Inside the class, the method with the same name hides it.
private func posixClose(_ descriptor: Int32) -> Int32 { close(descriptor) }
/// `open(2)`. Inside the class, the method with the same name hides it.
private func posixOpen(_ path: String, _ flags: Int32) -> Int32 { open(path, flags) }
