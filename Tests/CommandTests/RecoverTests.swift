import ConclaveRaft
import Foundation
import RaftCore
import RaftLog
import Testing

@testable import ConclaveCommand
@testable import ConclaveLauncher
@testable import ConclaveProgram
@testable import ConclaveRecovery

@Suite("Recovering a cluster") struct RecoverTests {
    private struct Crash: Error {}

    /// Makes the directory of a cluster of three servers, of which the third one has data.
    private func makeCluster(_ path: String) throws -> ClusterID {
        let directory = try DataDirectory(path: path, nodes: 3)
        try directory.noteFounding()
        let disk = try PosixDisk(directory: "\(path)/node-3", createIfMissing: true)
        let (log, _) = try WriteAheadLog.openServer(NodeID(3), of: directory.clusterID, on: disk)
        defer { log.close() }
        let members = Configuration(voters: [NodeID(1), NodeID(2), NodeID(3)])
        try log.append(hardState: HardState(term: Term(1)))
        try log.append(entries: [
            Entry(term: Term(1), index: LogIndex(1), kind: .noop, payload: []),
            Entry(term: Term(1), index: LogIndex(2), kind: .configuration, payload: members.encoded()),
        ])
        try log.sync()
        return directory.clusterID
    }

    @Test("recovery keeps the operator's own copies, and refuses a symbolic link")
    func neighbours() async throws {
        let files = FileManager.default
        let path = files.temporaryDirectory.path + "/conclave-\(UUID().uuidString)"
        defer { try? files.removeItem(atPath: path) }
        _ = try makeCluster(path)
        try files.createDirectory(atPath: "\(path)/node-3.new", withIntermediateDirectories: false)
        try files.createSymbolicLink(atPath: "\(path)/link", withDestinationPath: "node-3")
        func recover(_ name: String) async throws {
            let options = RecoverOptions(dataDirectory: "\(path)/\(name)", isConfirmed: true)
            _ = try await recoverCluster(options, ask: { _ in false }, write: { _ in })
        }
        await #expect(throws: CommandFailure.self) { try await recover("link") }
        try await recover("node-3")
        #expect(files.fileExists(atPath: "\(path)/node-3.new"))
    }

    @Test("the same command completes a recovery that was interrupted", arguments: 1...6)
    func interrupted(step: Int) async throws {
        let path = FileManager.default.temporaryDirectory.path + "/conclave-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: path) }
        let old = try makeCluster(path)
        let options = RecoverOptions(dataDirectory: "\(path)/node-3", isConfirmed: true)
        var (steps, text) = (0, "")
        func run(crashingAt last: Int?) async throws {
            steps = 0
            _ = try await recoverCluster(options, ask: { _ in false }, write: { text += $0 }) {
                steps += 1
                if steps == last { throw Crash() }
            }
        }
        if step <= 5 {
            await #expect(throws: Crash.self) { try await run(crashingAt: step) }
            #expect(text.isEmpty)
        }
        try await run(crashingAt: nil)
        #expect(text.contains("conclave add 1"))

        let directory = try DataDirectory(path: path, nodes: 3)
        let disk = try PosixDisk(directory: "\(path)/node-3", createIfMissing: false)
        #expect(directory.clusterID != old && directory.notice == nil && directory.serversWithoutData == [1, 2])
        #expect(try WriteAheadLog.identity(on: disk)?.cluster == directory.clusterID)
        let names = try FileManager.default.contentsOfDirectory(atPath: path).filter { $0.hasPrefix("node-") }
        #expect(names.sorted() == ["node-3", "node-3.old"])
    }
}
