import ConclaveSystem
import ConclaveTestSupport
import Foundation
import RaftCore
import Testing

@testable import ConclaveRaftLog

@Suite("The lock and the modes of a directory", .admitted(.realTime)) final class DirectoryTests {
    private let root = TemporaryDirectory()

    private var path: String { root.path }

    private func openLog() throws -> WriteAheadLog { try open(PosixDisk(directory: path, createIfMissing: true)).log }

    private func modes() throws -> Set<UInt32> {
        Set(try FileSystem.list(path).map { try FileStatus(of: "\(path)/\($0)").permissions })
    }

    @Test("a directory stays locked if its lock file is removed")
    func removedLock() throws {
        let log = try openLog()
        defer { log.close() }
        try FileSystem.remove(path + "/LOCK")
        #expect(throws: LogError.alreadyInUse(location: path, processID: nil)) { try self.openLog() }
    }

    @Test("a process that locks only the file is respected")
    func olderRelease() throws {
        try FileSystem.makeDirectory(path)
        let file = try FileDescriptor.open(path + "/LOCK", [.readWrite, .create])
        defer { file.close() }
        try file.lock()
        #expect(throws: LogError.alreadyInUse(location: path, processID: nil)) { try self.openLog() }
    }

    // A subprocess has a duplicate of each descriptor until it has loaded its program.
    @Test("closing releases a lock whose descriptors a subprocess has inherited")
    func inheritedLock() throws {
        let disk = try PosixDisk(directory: path, createIfMissing: true)
        let lock = try disk.lock()
        let inherited = [lock.number, try #require(lock.lock?.directory).rawValue].map { FileDescriptor(dup($0)) }
        defer { for descriptor in inherited { descriptor.close() } }
        disk.close(lock)
        disk.close(try disk.lock())
    }

    @Test("a partial file counts as abandoned although a subprocess has inherited it")
    func inheritedPartialFile() throws {
        try FileSystem.makeDirectory(path)
        func abandon() throws -> FileDescriptor {
            let file = try PartialFile(for: path + "/backup")
            return withExtendedLifetime(file) { FileDescriptor(dup(file.descriptor.rawValue)) }
        }
        let inherited = try abandon()
        defer { inherited.close() }
        try PartialFile(for: path + "/backup").discard()
        #expect(try FileSystem.list(path) == [])
    }

    @Test("a new directory and its files are private")
    func newDirectory() throws {
        try openLog().allocateSpareSegment()
        #expect(try FileStatus(of: path).permissions == 0o700)
        #expect(try modes() == [0o600])
    }

    @Test("existing data keeps its modes, also in its new files")
    func existingDirectory() throws {
        try FileSystem.makeDirectory(path, permissions: 0o755)
        try FileDescriptor.open(path + "/IDENTITY", [.readWrite, .create], permissions: 0o644).close()
        let before = try (FileStatus(of: path).permissions, modes())
        try openLog().allocateSpareSegment()
        #expect(try (FileStatus(of: path).permissions, modes()) == before)
    }
}
