import ConclaveTestSupport
import ConclaveRaftLog
import Foundation
import Testing

@Suite("Disk contract", .admitted(.realTime))
struct DiskContractTests {
    enum Implementation: String, CaseIterable, CustomTestStringConvertible {
        case posix, memory
        var testDescription: String { rawValue }
    }

    private let directory = TemporaryDirectory()

    private func make(_ implementation: Implementation) throws -> any Disk {
        switch implementation {
        case .posix: try PosixDisk(directory: directory.path + "/deeply/nested", createIfMissing: true)
        case .memory: MemoryDisk()
        }
    }

    private func write(_ disk: any Disk, _ file: DiskFile, at offset: Int, _ text: String) throws {
        try Array(text.utf8).withUnsafeBytes { try disk.write(file, at: offset, $0) }
    }

    private func read(_ disk: any Disk, _ file: DiskFile, at offset: Int, _ count: Int) throws -> [UInt8] {
        var bytes = [UInt8](repeating: 0xaa, count: count)
        let done = try bytes.withUnsafeMutableBytes { try disk.read(file, at: offset, into: $0) }
        return Array(bytes[..<done])
    }

    @Test("a read returns what was written, up to the end of the file", arguments: Implementation.allCases)
    func readsWrites(_ implementation: Implementation) throws {
        let disk = try make(implementation)
        let file = try disk.create("a")
        try write(disk, file, at: 0, "hello world")
        try write(disk, file, at: 6, "there")
        #expect(try disk.size(of: file) == 11)
        #expect(try read(disk, file, at: 0, 100) == Array("hello there".utf8))
        #expect(try read(disk, file, at: 6, 3) == Array("the".utf8))
        #expect(try read(disk, file, at: 11, 4).isEmpty)
        #expect(try read(disk, file, at: 500, 4).isEmpty)
        try write(disk, file, at: 14, "!")
        #expect(try read(disk, file, at: 11, 10) == [0, 0, 0, UInt8(ascii: "!")])
        disk.close(file)
    }

    @Test("reserved space reads as zeros, and existing content stays", arguments: Implementation.allCases)
    func reserves(_ implementation: Implementation) throws {
        let disk = try make(implementation)
        let file = try disk.create("a")
        try write(disk, file, at: 0, "abc")
        try disk.reserve(file, sizeBytes: 10_000)
        #expect(try disk.size(of: file) == 10_000)
        #expect(try read(disk, file, at: 0, 20_000) == Array("abc".utf8) + [UInt8](repeating: 0, count: 9_997))
        try disk.reserve(file, sizeBytes: 5)
        #expect(try disk.size(of: file) == 10_000)
        disk.close(file)
    }

    @Test("files are listed in order, replaced by renames and removed", arguments: Implementation.allCases)
    func names(_ implementation: Implementation) throws {
        let disk = try make(implementation)
        for name in ["c", "a", "b"] {
            let file = try disk.create(name)
            try write(disk, file, at: 0, name)
            disk.close(file)
        }
        #expect(try disk.list() == ["a", "b", "c"])
        try disk.rename("a", to: "b")
        try disk.remove("c")
        try disk.syncDirectory()
        #expect(try disk.list() == ["b"])
        let file = try disk.open("b")
        #expect(try read(disk, file, at: 0, 9) == Array("a".utf8))
        try disk.sync(file)
        disk.close(file)
    }

    @Test("creating an existing file empties it", arguments: Implementation.allCases)
    func createEmpties(_ implementation: Implementation) throws {
        let disk = try make(implementation)
        let first = try disk.create("a")
        try write(disk, first, at: 0, "old")
        disk.close(first)
        let second = try disk.create("a")
        #expect(try disk.size(of: second) == 0)
        disk.close(second)
    }

    @Test("a missing file is reported with its path", arguments: Implementation.allCases)
    func missingFile(_ implementation: Implementation) throws {
        let disk = try make(implementation)
        let path = "\(disk.location)/nothing"
        #expect(throws: DiskError(.open, path: path, cause: .notFound)) { try disk.open("nothing") }
        #expect(throws: DiskError(.remove, path: path, cause: .notFound)) { try disk.remove("nothing") }
        #expect(throws: DiskError(.rename, path: path, cause: .notFound)) { try disk.rename("nothing", to: "b") }
    }

    @Test("the directory is locked until the lock is closed", arguments: Implementation.allCases)
    func locks(_ implementation: Implementation) throws {
        let disk = try make(implementation)
        let lock = try disk.lock()
        do throws(DiskError) {
            _ = try disk.lock()
            Issue.record("locked twice")
        } catch {
            guard case .lockHeld(let pid) = error.cause else { throw error }
            #expect(pid == nil || pid == ProcessInfo.processInfo.processIdentifier)
        }
        disk.close(lock)
        disk.close(try disk.lock())
    }

    @Test("a log of several segments can be written and opened again", arguments: Implementation.allCases)
    func runsTheLog(_ implementation: Implementation) throws {
        let disk = try make(implementation)
        for round in 0..<5 {
            let (log, recovered) = try open(disk)
            #expect(recovered.entries.count == round * 30)
            for index in (round * 30 + 1)...(round * 30 + 30) {
                try log.append(hardState: vote(round + 1, 1), entries: [entry(index, payloadBytes: 200)])
                try log.sync()
            }
            #expect(log.segmentCount > round)
        }
        let recovered = try recover(disk)
        #expect(recovered.entries == entries(1...150, payloadBytes: 200))
        #expect(recovered.hardState == vote(5, 1))
    }

    @Test("P33: each sync calls the function that also flushes the drive's cache")
    func syncReachesTheDisk() throws {
        let disk = try PosixDisk(directory: directory.path, createIfMissing: true)
        let file = try disk.create("f")
        try disk.sync(file)
        // A pipe cannot be synced. The error proves that the system call is made and its result is checked.
        var ends: [Int32] = [0, 0]
        try #require(pipe(&ends) == 0)
        let error = #expect(throws: DiskError.self) { try disk.sync(DiskFile(number: ends[1], name: "pipe")) }
        #expect(error?.operation == .sync)
        #if canImport(Glibc)
            guard case .system(code: EINVAL, _) = error?.cause else {
                Issue.record("\(String(describing: error))")
                return
            }
        #endif
        for end in ends { close(end) }
        disk.close(file)
        #expect(throws: DiskError.self) { try disk.sync(file) }
        // Only the source shows which call is used on each platform. On Darwin, fsync leaves the data in the drive's
        // cache.
        let source = repositoryRoot.appending(path: "Sources/Support/ConclaveSystem/Files/FileDescriptor+Storage.swift")
        let lines = try String(contentsOf: source, encoding: .utf8).split(separator: "\n")
        let code = lines.map { $0.drop(while: \.isWhitespace) }.filter { !$0.hasPrefix("//") }.joined(separator: " ")
        #expect(code.contains("func sync() throws(Errno) { #if !os(Linux) if try ifSupported({ fcntl(rawValue, F_FULL"))
        #expect(code.contains("#if os(Linux) try checked { fdatasync(rawValue) } #else try sync() #endif"))
    }

    @Test("opening a missing directory fails unless it may be created")
    func missingDirectory() throws {
        let path = directory.path + "/none"
        #expect(throws: DiskError(.openDirectory, path: path, cause: .notFound)) {
            try PosixDisk(directory: path, createIfMissing: false)
        }
    }
}
