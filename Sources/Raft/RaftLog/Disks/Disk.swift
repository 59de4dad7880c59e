import ConclaveSystem

/// A flat directory of files. Servers use `PosixDisk`, tests and the simulator `MemoryDisk`.
///
/// Written bytes survive a crash once `sync` has returned for their file. Name changes survive once `syncDirectory` has
/// returned. A crash may keep any subset of the unsynced changes, down to single 512-byte sectors of a write. It
/// may also destroy each physical sector that was being written, including the bytes that did not change.
///
/// Calls may block. No failed call is retried, except system calls that a signal interrupted.
package protocol Disk: AnyObject, Sendable {
    /// The directory's name in error messages.
    var location: String { get }
    /// False if the directory was moved, deleted or unmounted since it was opened.
    var isAtLocation: Bool { get }
    var medium: DiskMedium { get }
    /// The space that this process could still use. Nil if it is unknown or has no limit.
    var freeBytes: Int? { get }

    /// Identifies the file that has this name now. No other file gets the number while this one is open.
    func inode(of name: String) throws(DiskError) -> UInt64
    /// Locks the directory until the returned handle is closed or the process ends.
    func lock() throws(DiskError) -> DiskFile
    /// Returns the file names, sorted.
    func list() throws(DiskError) -> [String]
    func open(_ name: String) throws(DiskError) -> DiskFile
    /// Creates and opens an empty file. Empties an existing one.
    func create(_ name: String) throws(DiskError) -> DiskFile
    func size(of file: DiskFile) throws(DiskError) -> Int
    /// Returns the number of bytes read. It is less than the buffer's size only at the end of the file.
    func read(_ file: DiskFile, at offset: Int, into buffer: UnsafeMutableRawBufferPointer) throws(DiskError) -> Int
    /// Extends the file if necessary.
    func write(_ file: DiskFile, at offset: Int, _ bytes: UnsafeRawBufferPointer) throws(DiskError)
    /// Extends the file with allocated zeros, so that the first write to each block has space. Never shrinks it.
    func reserve(_ file: DiskFile, sizeBytes: Int) throws(DiskError)
    /// Shortens the file, and frees the space of the rest.
    func truncate(_ file: DiskFile, sizeBytes: Int) throws(DiskError)
    /// Returns when everything written is on stable storage. After an error, the content of the file is unknown.
    func sync(_ file: DiskFile) throws(DiskError)
    /// Makes later reads of a synced file return what is on stable storage. Returns false if that is not possible.
    func dropCache(of file: DiskFile) -> Bool
    /// Closes the file without syncing it. Ignores a handle that is not open.
    func close(_ file: DiskFile)
    /// Replaces any file that already has the new name.
    func rename(_ name: String, to newName: String) throws(DiskError)
    func remove(_ name: String) throws(DiskError)
    /// Returns once all directory changes are on stable storage.
    func syncDirectory() throws(DiskError)
}

extension Disk {
    package var freeBytes: Int? { nil }
}

/// How a disk stores what is written.
package struct DiskMedium: Hashable, Sendable {
    /// The size of a physical sector: a power of two, at most 4,096. With 1, a write never affects other bytes.
    package var sectorBytes: Int
    /// Whether overwriting a block needs free space.
    package var copiesOnWrite: Bool

    package init(sectorBytes: Int = 1, copiesOnWrite: Bool = false) {
        self.sectorBytes = sectorBytes
        self.copiesOnWrite = copiesOnWrite
    }
}

package struct DiskFile: Hashable, Sendable {
    /// On `PosixDisk`, the file descriptor.
    package let number: Int32
    package let name: String
    /// Only in the lock of a `PosixDisk`.
    var lock: DirectoryLock?

    package init(number: Int32, name: String) {
        self.number = number
        self.name = name
    }
}

package struct DiskError: Error, Hashable, Sendable, CustomStringConvertible {
    package enum Operation: String, Hashable, Sendable, CaseIterable {
        case createDirectory = "create directory"
        case openDirectory = "open directory"
        case lock, list, open, create
        case size = "read the size of"
        case read, write, reserve, truncate, sync, rename, remove
        case syncDirectory = "sync directory"
    }

    package enum Cause: Hashable, Sendable {
        /// The disk or the quota is full.
        case noSpace
        case tooManyOpenFiles
        case notFound
        /// Another program has deleted or replaced an open file.
        case deleted
        /// The id of the process that has locked the directory, if known.
        case lockHeld(by: Int32?)
        case system(code: Int32, message: String)
    }

    /// Whether the disk works and the same call can succeed later.
    var isShortage: Bool { cause == .noSpace || cause == .tooManyOpenFiles }

    package var operation: Operation
    package var path: String
    package var cause: Cause

    package init(_ operation: Operation, path: String, cause: Cause) {
        self.operation = operation
        self.path = path
        self.cause = cause
    }

    package var description: String {
        let reason =
            switch cause {
            case .noSpace: "no space left on the disk"
            case .tooManyOpenFiles: "too many open files"
            case .notFound: "no such file or directory"
            case .deleted: "the file was deleted or replaced"
            case .lockHeld(let pid?): "in use by process \(pid)"
            case .lockHeld(nil): "in use by another process"
            case .system(let code, let message): "\(message) (errno \(code))"
            }
        return "cannot \(operation.rawValue) \(path): \(reason)"
    }
}
