import ConclaveCluster
import ConclaveLauncher
import ConclaveTestSupport
import Foundation
import Testing

private struct Note: DurableBehavior {
    static let kind = "note"

    enum Message: Codable {
        /// Zero bytes delete the note.
        case write(bytes: Int, Reply<Done>)
    }

    var text = ""

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        guard case .write(let bytes, let reply) = message else { return }
        text = String(repeating: "x", count: bytes)
        if bytes == 0 { turn.delete() }
        reply()
    }
}

@Suite("An actor cluster's directory", .admitted(.realTime), .timeLimit(.minutes(5)))
final class ActorDirectoryTests: Sendable {
    private let temporary = TemporaryDirectory()
    private var root: String { temporary.path }
    private let patience = Duration.seconds(120)

    private var directory: String { root + "/1" }

    private func run<Value>(_ options: ActorClusterOptions? = nil, _ body: (ActorCluster) async throws -> Value)
        async throws -> Value
    {
        let system = ActorSystem("notes", workers: 2)
        system.onLog { _ in }
        do {
            let value = try await body(ActorCluster(options ?? ActorClusterOptions(directory: directory), in: system))
            await system.shutdown()
            return value
        } catch {
            await system.shutdown()
            throw error
        }
    }

    /// Writes all notes once with each size.
    private func write(_ count: Int, sizes: [Int], on cluster: ActorCluster) async throws {
        let notes = try cluster.host(Note.self)
        for bytes in sizes {
            for key in 0..<count { _ = try await notes.ask("\(key)", timeout: patience) { .write(bytes: bytes, $0) } }
        }
    }

    private func countKeys(on cluster: ActorCluster) async throws -> Int {
        try await cluster.durableActors.keys(of: Note.kind, timeout: patience).count
    }

    private func names() throws -> [String] { try FileManager.default.contentsOfDirectory(atPath: directory) }

    private func recover(isForced: Bool = false) async throws -> String {
        var text = ""
        let options = RecoverOptions(dataDirectory: directory, isConfirmed: true, isForced: isForced)
        _ = try await recoverCluster(options, ask: { _ in false }, write: { text += $0 })
        return text
    }

    @Test("a copy without its newest log file is refused, and recovery keeps the rest")
    func newestSegment() async throws {
        try await run { try await write(25, sizes: [100_000], on: $0) }
        let newest = try #require(try names().filter { $0.hasPrefix("segment-") }.max())
        try FileManager.default.removeItem(atPath: "\(directory)/\(newest)")
        let error = try await #require(throws: RaftNodeError.self) { try await self.run { _ in } }
        #expect(error.description.contains(newest) && error.description.contains("conclave recover"))
        for _ in 0..<2 {
            #expect(try await recover().contains("with the same options"))
            #expect(try names().count { $0.hasPrefix("RESTORED-") } == 1)
            #expect((9..<25).contains(try await run(nil, countKeys)))
        }
    }

    @Test("a snapshot without any log is refused, and recovery keeps it")
    func onlySnapshot() async throws {
        try await run { cluster in
            while try !names().contains(where: { $0.hasSuffix(".snap") }) {
                try await write(3, sizes: [200_000, 200_001], on: cluster)
            }
        }
        for name in try names() where name.hasPrefix("segment-") {
            try FileManager.default.removeItem(atPath: "\(directory)/\(name)")
        }
        let error = try await #require(throws: RaftNodeError.self) { try await self.run { _ in } }
        #expect(error.description.contains("conclave recover"))
        #expect(try await recover().contains("keeps its name"))
        #expect(try await run(nil, countKeys) == 3)
    }

    @Test("the recovery of a cluster with other servers gives it a new name")
    func newName() async throws {
        try await run(ActorClusterOptions(directory: directory, isNewCluster: true)) { first in
            try await write(3, sizes: [10], on: first)
            try await run(ActorClusterOptions(joiningAs: NodeID(2), directory: root + "/2")) { second in
                try await first.add(NodeID(2), at: second.address, timeout: patience)
            }
        }
        // The other server's directory lies beside this one, intact.
        let words = try await recover(isForced: true).split(whereSeparator: \.isWhitespace)
        var options = ActorClusterOptions(directory: directory, isNewCluster: false)
        await #expect(throws: RaftNodeError.self) { try await self.run(options) { _ in } }
        options.name = String(try #require(words.first { $0.hasPrefix("recovered-") }))
        let count = try await run(options) { cluster in
            try await write(1, sizes: [20], on: cluster)
            return try await countKeys(on: cluster)
        }
        #expect(count == 3)
    }

    @Test("the space of deleted actors returns by itself", arguments: testSize(quick: [false], full: [true, false]))
    func space(restarts: Bool) async throws {
        try await run { cluster in
            try await write(60, sizes: [200_000, 0], on: cluster)
            if !restarts { try await awaitSmallDirectory() }
        }
        try await run { _ in try await awaitSmallDirectory() }
        #expect(try await run(nil, countKeys) == 0)
    }

    /// Polls, because no event reports the size.
    private func awaitSmallDirectory() async throws {
        func sizeBytes(_ name: String) -> Int {
            (try? URL(filePath: "\(directory)/\(name)").resourceValues(forKeys: [.fileSizeKey]))?.fileSize ?? 0
        }
        while try names().map(sizeBytes).reduce(0, +) > 13 << 20 { try await Task.sleep(for: .milliseconds(50)) }
    }
}
