import ConclaveTestSupport
// A program that reads a server's output may be slow or may have exited.

import ClockTestSupport
import Conclave
import ConclaveKeyValue
import ConclaveNet
import ConclaveRaft
import ConclaveRaftLog
import Dispatch
import Foundation
import RaftCore
import Synchronization
import Testing

@testable import ConclaveCommand
@testable import ConclaveStoreNode

@Suite("Blocked output", .admitted(.realTime), .timeLimit(.minutes(1)))
struct BlockedOutputTests {
    @Test("P41: a server whose output is blocked still elects, commits and answers")
    func blockedOutput() async throws { try await withPauselessClock(serveWithBlockedOutput) }

    private func serveWithBlockedOutput() async throws {
        let id = NodeID(1)
        let isReleased = DispatchSemaphore(value: 0)
        let written = Mutex<[NodeEvent]>([])
        // With only one worker, a blocking write on it would stop the whole server.
        let system = ActorSystem("blocked", workers: 1, watchdog: nil)
        let reporter = try NodeReporter.start(in: system, id: id, directory: "/data") { event in
            isReleased.wait()
            isReleased.signal()
            written.withLock { $0.append(event) }
        }
        reporter.send(.tell(.ready(id: id, clientPort: 1, peerPort: 2)))
        var configuration = RaftServerConfiguration(id: id, cluster: .random(), founders: Configuration(voters: [id]))
        configuration.isNewCluster = true
        configuration.onEvent = { reporter.send(.changed($0)) }
        configuration.onFailure = { Issue.record("the server ended: \($0)") }
        let server = try RaftServer(
            configuration,
            machine: KeyValueMachine(),
            disk: MemoryDisk(),
            network: { RaftNetwork().transport(of: $0) },
            clock: nil,
            in: system
        )
        let key = Array("k".utf8)[...]
        let batch = WriteBatch([.set(key: key, value: key, .init())]).bytes
        for _ in 0..<100 {
            var result: Result<[RESPReply], RaftError>
            repeat {
                result = await withCheckedContinuation { continuation in
                    server.propose(batch, CommandCompletion<KeyValueMachine> { continuation.resume(returning: $0) })
                }
                await Task.yield()
            } while result == .failure(.noLeader)
            #expect(result == .success([.ok]))
        }
        #expect(server.status.current.role == .leader)
        #expect(written.withLock { $0.isEmpty })
        isReleased.signal()
        await system.shutdown()
        #expect(written.withLock { $0.first } == .ready(id: id, clientPort: 1, peerPort: 2))
    }

    @Test("P41: no source file of the protocol can write to a stream")
    func noOutputInProtocol() throws {
        let sources = repositoryRoot.appending(path: "Sources/Raft")
        let forbidden = [
            "print(", "dump(", "fputs(", "fwrite(", "FileHandle", "StandardStreams", "import Foundation",
            "import Glibc",
            "import Darwin", "import Musl",
        ]
        // These files need JSON, a backup's file, the time of day, the machine's memory or `LocalizedError`.
        let importers = [
            "CodableStateMachine", "MachineJSON", "WatchedDecoder", "RaftNode+Operations", "AgreedClock", "ErrorTexts",
            "AvailableMemory",
        ]
        var count = 0
        for module in ["RaftCore", "ConclaveRaft"] {
            let folder = sources.appending(path: module)
            for case let file as URL in FileManager.default.enumerator(at: folder, includingPropertiesForKeys: nil)
                ?? .init()
            where file.pathExtension == "swift" {
                count += 1
                let lines = try String(contentsOf: file, encoding: .utf8).split(separator: "\n")
                // The examples in doc comments may print.
                let text = lines.filter { !$0.drop(while: \.isWhitespace).hasPrefix("///") }.joined(separator: "\n")
                let mayImport = importers.contains(file.deletingPathExtension().lastPathComponent)
                for word in forbidden where !(mayImport && word.hasPrefix("import ")) {
                    #expect(!text.contains(word), "\(file.lastPathComponent) has \(word)")
                }
            }
        }
        #expect(count > 30)
    }
}
