import ConclaveCluster
import ConclaveInspector
import ConclaveProgram
import ConclaveTestSupport
import Foundation
import SocketTestSupport
import Testing

@testable import ConclaveCommand
@testable import ConclaveLauncher

/// No server hosts it, so its messages wait.
private struct Archive: DurableBehavior {
    static let kind = "archive"

    func receive(_ message: consuming String, _ turn: inout Turn<Self>) {}
}

private struct Clerk: DurableBehavior {
    static let kind = "clerk"

    func receive(_ reply: consuming Reply<Done>, _ turn: inout Turn<Self>) throws {
        for number in 0..<1500 { try turn.send("note\n\(number)", to: Archive.self, key: "all") }
        reply()
    }
}

@Suite("conclave inspect messages and drop", .admitted(.realTime)) struct DropCommandTests {
    private struct Line: Decodable {
        let id: UInt64
        let message: String
    }

    @Test("an export has each waiting message, and a drop spares later ones", .proves("durable-36"))
    func exportAndDrop() async throws {
        let folder = try TemporaryDirectory.created()
        var options = ActorClusterOptions(directory: folder["data"], isNewCluster: true)
        options.lease = .seconds(20)
        let cluster = try await ActorCluster(options, in: .pauseless("dropping"))
        let clerks = try cluster.host(Clerk.self)
        let inspector = try Inspector.start(
            on: .loopback(port: 0),
            in: cluster.system,
            cluster: cluster,
            password: Secret("secret"),
            allowsChanges: true
        )
        func run(_ words: String...) async throws -> String { try await inspect(words, at: inspector) }
        func export(_ name: String = "saved") async throws -> [Line] {
            _ = try await run("messages", "archive", "all", folder[name])
            return try Data(contentsOf: URL(filePath: folder[name])).split(separator: 10).map {
                try JSONDecoder().decode(Line.self, from: $0)
            }
        }

        _ = try await clerks.ask("a", timeout: .seconds(120)) { $0 }
        let saved = try await export()
        try #require(saved.map(\.message) == (0..<1500).map { "note\n\($0)" })
        _ = try await clerks.ask("a", timeout: .seconds(120)) { $0 }
        #expect(try await run("drop", "archive", "all", "--dry-run").contains("3000"))
        let output = try await run("drop", "archive", "all", "--through", "\(saved[1499].id)")
        #expect(output.contains("dropped 1500 messages"))
        await #expect(throws: CommandFailure.self) { try await export() }
        let left = try await export("left")
        #expect(left.count == 1500 && left[0].id > saved[1499].id)
        await #expect(throws: CommandFailure.self) { try await run("drop", "archive", "other") }
        await #expect(throws: CommandFailure.self) { try await run("messages", "archive", "other", folder["none"]) }
        await cluster.system.shutdown()
    }
}
