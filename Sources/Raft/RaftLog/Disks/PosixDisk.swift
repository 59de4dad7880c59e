import ConclaveSystem

/// A directory of the operating system. Any thread may call it, because its only state is the directory's descriptor.
package final class PosixDisk: Disk {
    /// The file of the `DirectoryLock`. Contains the id of the process that uses the directory.
    package static let lockName = "LOCK"

    package let location: String
    package let medium: DiskMedium
    let directory: FileDescriptor
    /// Does not depend on the working directory. Nil if it is unknown.
    private let absolutePath: String?
    /// Whether `open` opens files read-only.
    private let opensReadOnly: Bool
    private let keepsOwner: Bool
    /// The permissions of new files. New data is private. Existing data keeps its mode, because a backup job may depend
    /// on it.
    private let permissions: UInt32

    /// Opens a directory. With `createIfMissing`, creates it and its parents durably if necessary.
    ///
    /// - Parameter keepsOwner: whether root gives each file or directory that it creates to the owner of its parent.
    package init(directory path: String, createIfMissing: Bool, opensReadOnly: Bool = false, keepsOwner: Bool = false)
        throws(DiskError)
    {
        self.keepsOwner = keepsOwner
        self.opensReadOnly = opensReadOnly
        location = path
        if createIfMissing { try Self.createDirectories(path, permissions: 0o700, keepsOwner: keepsOwner) }
        directory = try Self.openDirectory(path)
        // Many drives report smaller sectors than they have, and the system writes whole pages anyway.
        medium = DiskMedium(sectorBytes: 4096, copiesOnWrite: directory.copiesOnWrite)
        absolutePath = FileSystem.resolve(path)
        let identity = try? FileStatus(of: IdentityFile.name, in: directory)
        permissions = 0o600 | (identity?.permissions ?? 0) & 0o066
    }

    deinit { directory.close() }

    package var isAtLocation: Bool {
        guard let absolutePath, let opened = try? directory.status() else { return true }
        // A process that has given up its privileges may not be allowed to look.
        do { return try FileStatus(of: absolutePath).identity == opened.identity } catch {
            return error == .permissionDenied
        }
    }

    package var freeBytes: Int? { DiskSpace.freeBytes(around: directory) }

    package func inode(of name: String) throws(DiskError) -> UInt64 {
        try perform(.open, name, FileSystem.inode(of: name, in: directory))
    }

    package func lock() throws(DiskError) -> DiskFile {
        // A lock belongs to its descriptor, so each attempt needs a new one.
        let folder = try perform(.lock, nil, FileDescriptor.open(".", .directory, in: directory))
        let lock: DirectoryLock
        do throws(Errno) {
            lock = try DirectoryLock(folder) { () throws(Errno) in
                try openDescriptor(Self.lockName, [.readWrite, .create])
            }
        } catch {
            throw error == .wouldBlock ? lockIsHeld() : failure(.lock, Self.lockName, error)
        }
        try? lock.file.resize(to: 0)
        try? lock.file.writeAll(Array("\(CurrentProcess.id)\n".utf8))
        var file = DiskFile(number: lock.file.rawValue, name: Self.lockName)
        file.lock = lock
        return file
    }

    package func list() throws(DiskError) -> [String] {
        try perform(.list, nil, FileSystem.list(".", in: directory)).sorted()
    }

    package func open(_ name: String) throws(DiskError) -> DiskFile {
        try openFile(name, opensReadOnly ? .readOnly : .readWrite, .open)
    }

    package func create(_ name: String) throws(DiskError) -> DiskFile {
        try openFile(name, [.readWrite, .create, .truncate], .create)
    }

    package func size(of file: DiskFile) throws(DiskError) -> Int {
        try perform(.size, file.name, file.descriptor.status()).sizeBytes
    }

    package func read(
        _ file: DiskFile,
        at offset: Int,
        into buffer: UnsafeMutableRawBufferPointer
    ) throws(DiskError) -> Int {
        try perform(.read, file.name, file.descriptor.read(at: offset, into: buffer))
    }

    package func write(_ file: DiskFile, at offset: Int, _ bytes: UnsafeRawBufferPointer) throws(DiskError) {
        try perform(.write, file.name, file.descriptor.writeAll(bytes, at: offset))
    }

    package func reserve(_ file: DiskFile, sizeBytes: Int) throws(DiskError) {
        try perform(.reserve, file.name, file.descriptor.reserve(sizeBytes))
    }

    package func truncate(_ file: DiskFile, sizeBytes: Int) throws(DiskError) {
        try perform(.truncate, file.name, file.descriptor.resize(to: sizeBytes))
    }

    package func sync(_ file: DiskFile) throws(DiskError) {
        try perform(.sync, file.name, file.descriptor.syncContent())
    }

    package func dropCache(of file: DiskFile) -> Bool { file.descriptor.dropCache() }

    package func close(_ file: DiskFile) {
        if let lock = file.lock { lock.close() } else { file.descriptor.close() }
    }

    package func rename(_ name: String, to newName: String) throws(DiskError) {
        try perform(.rename, name, FileSystem.rename(name, to: newName, in: directory))
    }

    package func remove(_ name: String) throws(DiskError) {
        try perform(.remove, name, FileSystem.remove(name, in: directory))
    }

    package func syncDirectory() throws(DiskError) { try perform(.syncDirectory, nil, directory.sync()) }
}

extension PosixDisk {
    private func openFile(
        _ name: String,
        _ options: FileDescriptor.OpenOptions,
        _ operation: DiskError.Operation
    ) throws(DiskError) -> DiskFile {
        DiskFile(number: try perform(operation, name, openDescriptor(name, options)).rawValue, name: name)
    }

    private func openDescriptor(_ name: String, _ options: FileDescriptor.OpenOptions) throws(Errno) -> FileDescriptor {
        let adopts = keepsOwner && options.contains(.create)
        let options = adopts ? options.union(.noFollow) : options
        let file = try FileDescriptor.open(name, options, permissions: permissions, in: directory)
        if adopts {
            do throws(Errno) { try file.adoptOwner(of: directory.status()) } catch {
                file.close()
                throw error
            }
        }
        return file
    }

    private func lockIsHeld() -> DiskError {
        let content = (try? text(of: Self.lockName, maximumSizeBytes: 16)) ?? ""
        return DiskError(.lock, path: location, cause: .lockHeld(by: Int32(content.prefix { $0 != "\n" })))
    }

    /// Makes a system call, and adds the operation and the file's name to its error.
    func perform<Value>(
        _ operation: DiskError.Operation,
        _ name: String?,
        _ call: @autoclosure () throws(Errno) -> Value
    )
        throws(DiskError) -> Value
    {
        do { return try call() } catch { throw failure(operation, name, error) }
    }

    func failure(_ operation: DiskError.Operation, _ name: String?, _ code: Errno) -> DiskError {
        Self.failure(operation, name.map { "\(location)/\($0)" } ?? location, code)
    }

    private static func failure(_ operation: DiskError.Operation, _ path: String, _ code: Errno) -> DiskError {
        let cause: DiskError.Cause =
            switch code {
            case .noSpace, .quotaExceeded: .noSpace
            case .tooManyOpenFiles, .tooManyOpenFilesInSystem: .tooManyOpenFiles
            case .noSuchFile: .notFound
            default: .system(code: code.rawValue, message: code.description)
            }
        return DiskError(operation, path: path, cause: cause)
    }

    private static func openDirectory(_ path: String) throws(DiskError) -> FileDescriptor {
        do { return try .open(path, .directory) } catch { throw failure(.openDirectory, path, error) }
    }

    /// Creates the directory and its missing parents, and syncs the parent of each.
    private static func createDirectories(_ path: String, permissions: UInt32, keepsOwner: Bool) throws(DiskError) {
        do { try FileSystem.makeDirectory(path, permissions: permissions) } catch {
            if error == .fileExists { return }
            guard error == .noSuchFile, let parent = parent(of: path) else {
                throw failure(.createDirectory, path, error)
            }
            try createDirectories(parent, permissions: 0o755, keepsOwner: keepsOwner)
            do { try FileSystem.makeDirectory(path, permissions: permissions) } catch {
                guard error == .fileExists else { throw failure(.createDirectory, path, error) }
                // A path with `..` can lead to an older directory, which keeps its owner.
                return try syncParent(of: path)
            }
        }
        if keepsOwner { try giveToOwnerOfParent(path) }
        try syncParent(of: path)
    }

    private static func giveToOwnerOfParent(_ path: String) throws(DiskError) {
        let outer = try openDirectory(parent(of: path) ?? ".")
        defer { outer.close() }
        // With a slash at its end, the name would follow a link.
        let name = String(path.split(separator: "/").last ?? ".")
        do throws(Errno) {
            let created = try FileDescriptor.open(name, [.directory, .noFollow], in: outer)
            defer { created.close() }
            try created.adoptOwner(of: outer.status())
        } catch {
            throw failure(.createDirectory, path, error)
        }
    }

    private static func syncParent(of path: String) throws(DiskError) {
        let parentPath = parent(of: path) ?? "."
        let descriptor = try openDirectory(parentPath)
        defer { descriptor.close() }
        do { try descriptor.sync() } catch { throw failure(.syncDirectory, parentPath, error) }
    }

    /// The path without its last component; nil for a single relative name and for the root.
    private static func parent(of path: String) -> String? {
        var trimmed = path[...]
        while trimmed.hasSuffix("/") { trimmed.removeLast() }
        guard let slash = trimmed.lastIndex(of: "/") else { return nil }
        if slash == trimmed.startIndex { return trimmed.count > 1 ? "/" : nil }
        return String(trimmed[..<slash])
    }
}

extension DiskFile {
    /// Only for a file of a `PosixDisk`.
    var descriptor: FileDescriptor { FileDescriptor(number) }
}
