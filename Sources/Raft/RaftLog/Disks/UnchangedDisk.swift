import Synchronization

/// Shows a disk, and discards all changes to it. A log that is opened on it needs no lock, and leaves no trace.
final class UnchangedDisk: Disk {
    private static let noFile = DiskFile(number: -1, name: "")

    private let disk: any Disk
    /// The real names of the files that seem to be renamed.
    private let renamed = Mutex<[String: String]>([:])

    init(_ disk: any Disk) { self.disk = disk }

    var location: String { disk.location }
    var isAtLocation: Bool { disk.isAtLocation }
    var medium: DiskMedium { disk.medium }

    func inode(of name: String) throws(DiskError) -> UInt64 { try disk.inode(of: name) }
    func list() throws(DiskError) -> [String] { try disk.list() }
    func open(_ name: String) throws(DiskError) -> DiskFile { try disk.open(renamed.withLock { $0[name] } ?? name) }
    func size(of file: DiskFile) throws(DiskError) -> Int { try disk.size(of: file) }
    func close(_ file: DiskFile) { if file != Self.noFile { disk.close(file) } }

    func read(_ file: DiskFile, at offset: Int, into buffer: UnsafeMutableRawBufferPointer) throws(DiskError) -> Int {
        try disk.read(file, at: offset, into: buffer)
    }

    func lock() -> DiskFile { Self.noFile }
    func create(_ name: String) -> DiskFile { Self.noFile }
    func rename(_ name: String, to newName: String) { renamed.withLock { $0[newName] = name } }
    func write(_ file: DiskFile, at offset: Int, _ bytes: UnsafeRawBufferPointer) {}
    func reserve(_ file: DiskFile, sizeBytes: Int) {}
    func truncate(_ file: DiskFile, sizeBytes: Int) {}
    func sync(_ file: DiskFile) {}
    func dropCache(of file: DiskFile) -> Bool { false }
    func remove(_ name: String) {}
    func syncDirectory() {}
}
