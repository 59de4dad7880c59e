// A user has copied the demo, and deploys a build that adds an action and an argument.

import Conclave
import ConclaveRaft
import ConclaveTestSupport
import Foundation
import RaftCore
import Testing

@testable import ConclaveReplicatedAgentDemo

private struct NewLibrary: AgentState {
    struct Lend: Action {
        static let name = "lend"
        let book: String, reader: String
        var dryRun: Bool?

        var requiredVersion: Int { dryRun == nil ? 0 : 1 }

        func callAsFunction(_ library: inout NewLibrary) -> String {
            if dryRun != true { library.readers[book] = library.readers[book] ?? reader }
            return "done"
        }
    }

    struct Clear: Action {
        static let name = "clear"

        var requiredVersion: Int { 1 }

        func callAsFunction(_ library: inout NewLibrary) -> String {
            library.readers = [:]
            return "done"
        }
    }

    static let version = 1
    static let actions: [any Action<NewLibrary>.Type] = [Lend.self, Clear.self]
    var readers: [String: String] = [:]

    func answer(_ book: String) -> String { readers[book] ?? "no reader" }
}

private final class Nodes {
    static let patience = Duration.seconds(120)

    private typealias Running = (system: ActorSystem, query: (String) async throws -> String)

    let ids = [NodeID(1), NodeID(2), NodeID(3)]
    private let temporary = TemporaryDirectory()
    private var ports: [NodeID: RaftPort] = [:]
    private var running: [NodeID: Running] = [:]

    init() throws { for id in ids { ports[id] = try RaftPort() } }

    /// Stops the node if it runs, and starts this build on its directory.
    func deploy<State>(_ build: State.Type, to id: NodeID) async throws -> RaftClient<AgentMachine<State>> {
        await running[id]?.system.shutdown()
        let system = ActorSystem("library-\(id)", failureOutput: .none)
        let node = try RaftNode(
            RaftNodeOptions(cluster: "library", id: id, members: Set(ids)),
            machine: AgentMachine<State>(),
            storage: .directory(temporary["\(id)"]),
            transport: .tcp(try #require(ports[id]), peers: ports.mapValues(\.number)),
            in: system
        )
        let client = try RaftClient([node], in: system)
        running[id] = (system, { try await client.query($0, timeout: Self.patience) })
        return client
    }

    /// What each node answers from its own replica.
    func readers(of book: String) async throws -> [String?] {
        var answers: [String?] = []
        for id in ids { answers.append(try await running[id]?.query(book)) }
        return answers
    }

    func stop() async { for node in running.values { await node.system.shutdown() } }
}

@Suite(.admitted(.realTime), .timeLimit(.minutes(5))) struct ReplicatedAgentUpgradeTests {
    private let dryRun = NewLibrary.Lend(book: "Ulysses", reader: "Bob", dryRun: true)

    @Test("a rolling upgrade neither splits the replicas nor stops the old nodes")
    func rollingUpgrade() async throws {
        let nodes = try Nodes()
        for id in nodes.ids { _ = try await nodes.deploy(Library.self, to: id) }
        for id in nodes.ids {
            let client = try await nodes.deploy(NewLibrary.self, to: id)
            let book = "book \(id)"
            _ = try await client.call(NewLibrary.Lend(book: book, reader: "Ann"), timeout: Nodes.patience)
            let isComplete = id == nodes.ids.last
            for action in [dryRun, NewLibrary.Clear()] as [any Action<NewLibrary>] {
                var reason: NotDone.Reason?
                do { _ = try await client.submit(.init(action), timeout: Nodes.patience) } catch let error as NotDone {
                    reason = error.reason
                }
                #expect(reason == (isComplete ? nil : .unreadable))
                #expect(try await nodes.readers(of: dryRun.book) == ["no reader", "no reader", "no reader"])
            }
            #expect(try await nodes.readers(of: book) == Array(repeating: isComplete ? "no reader" : "Ann", count: 3))
        }
        await nodes.stop()
    }

    @Test("the old build reads no new action or argument, even if its version was forgotten")
    func unreadable() throws {
        func canApply(_ action: some Action<NewLibrary>) throws -> Bool {
            ReplicatedLibrary.canApply(try AgentMachine<NewLibrary>.encode(command: .init(action))[...])
        }
        #expect(try canApply(NewLibrary.Lend(book: "Emma", reader: "Ann")))
        #expect(try !canApply(dryRun))
        #expect(try !canApply(NewLibrary.Clear()))
    }
}
