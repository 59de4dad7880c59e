import Conclave
import ConclaveKeyValue
import ConclaveRaft
import ConclaveRaftLog
import ConclaveTestSupport
import Dispatch
import Foundation
import RaftCore
import Testing

@testable import ConclaveCommand
@testable import ConclaveStoreNode

@Suite("A server's log", .admitted(.realTime), .timeLimit(.minutes(1)))
struct ServerLogTests {
    /// Runs a server whose disk stops working, until it has logged that. The disk then works again.
    private static func hangDisk(of id: NodeID) async throws {
        let disk = MemoryDisk()
        let system = ActorSystem("log")
        let (reports, reported) = AsyncStream.makeStream(of: NodeEvent.self)
        let reporter = try NodeReporter.start(in: system, id: id, directory: "/data") { reported.yield($0) }
        var configuration = RaftServerConfiguration(id: id, cluster: .random(), founders: Configuration(voters: [id]))
        configuration.isNewCluster = true
        configuration.onEvent = { event in
            reporter.send(.changed(event))
            // Reported after the line is logged.
            if event == .diskStalled { reporter.send(.tell(.repaired(id: id))) }
        }
        configuration.onFailure = { Issue.record("the server ended: \($0)") }
        let server = try RaftServer(
            configuration,
            machine: KeyValueMachine(),
            disk: disk,
            network: { RaftNetwork().transport(of: $0) },
            clock: nil,
            in: system
        )
        for await event in reports { if case .role(_, .leader, _, _) = event { break } }
        let works = DispatchSemaphore(value: 0)
        disk.setFaults { operation, _, _ in
            if operation == .sync {
                works.wait()
                works.signal()
            }
            return nil
        }
        let batch = WriteBatch([.deleteAll]).bytes
        server.propose(batch, CommandCompletion<KeyValueMachine> { _ in })
        for await event in reports where event == .repaired(id: id) { break }
        works.signal()
        await system.shutdown()
    }

    @Test("a disk that hangs is logged with the time and the number of the server")
    func hangingDisk() async throws {
        // The log rounds times to milliseconds.
        let start = Date.now - 0.001
        let result = await #expect(processExitsWith: .success, observing: [\.standardErrorContent]) {
            try await ServerLogTests.hangDisk(of: NodeID(7))
        }
        let text = String(decoding: try #require(result).standardErrorContent, as: UTF8.self)
        let line = try #require(text.split(separator: "\n").first { $0.contains("disk") }, "\(text)")
        let time = line.prefix { $0 != " " }
        let message = line.drop { $0 != " " }
        #expect(message.hasPrefix(" the disk of server 7 has not finished a write for two election"), "\(line)")
        #expect(message.contains("under /data") && message.contains("raise --election-timeout"), "\(line)")
        let date = try Date(String(time), strategy: Date.ISO8601FormatStyle(includingFractionalSeconds: true))
        #expect(start <= date && date <= Date.now + 0.001, "\(line)")
    }
}
