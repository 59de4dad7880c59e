import ConclaveTestSupport
import Foundation
import RaftCore
import Testing

@testable import ConclaveRaftLog

@Suite("Files that disappear under a log", .admitted(.realTime)) final class DeletedFilesTests {
    private let temporary = TemporaryDirectory()
    private let log: WriteAheadLog
    private var segment: String { "\(temporary.path)/data/\(SegmentHeader.fileName(1))" }

    init() throws {
        var options = WriteAheadLog.Options()
        options.segmentSizeBytes = 64 << 10
        let disk = try PosixDisk(directory: temporary["data"], createIfMissing: true)
        log = try WriteAheadLog.open(disk: disk, identity: identity, ifMissing: .create, options: options).log
        try log.append(hardState: RaftHardState(term: Term(1)))
        try write()
    }

    private func write() throws(LogError) {
        try log.append(entries: [LogEntry(term: Term(1), index: log.lastIndex.next, kind: .command, payload: [1])])
        if try log.startSync() { try log.finishSync() } else { try log.sync() }
    }

    @Test("no sync succeeds after the log's file is gone", arguments: ["directory", "file", "copy"], [false, true])
    func deleted(what: String, isInBackground: Bool) throws {
        if isInBackground { log.use(DeferredWriter(log.disk)) }
        try write()
        #expect(log.missingData() == nil)
        let content = try Data(contentsOf: URL(filePath: segment))
        try FileManager.default.removeItem(atPath: what == "directory" ? temporary["data"] : segment)
        if what == "copy" { try content.write(to: URL(filePath: segment)) }
        #expect(log.missingData()?.contains("was deleted") == true)
        let error = #expect(throws: LogError.self) { try self.write() }
        #expect(error?.description.contains("has lost its data") == true)
    }

    @Test("a moved directory and a missing older segment are reported")
    func reported() throws {
        try FileManager.default.moveItem(atPath: temporary["data"], toPath: temporary["moved"])
        #expect(log.missingData()?.hasSuffix("was deleted or moved") == true)
        try FileManager.default.moveItem(atPath: temporary["moved"], toPath: temporary["data"])
        try log.files.startNextSegment()
        #expect(log.missingData() == nil)
        try FileManager.default.removeItem(atPath: segment)
        #expect(log.missingData()?.contains(segment) == true)
    }
}
