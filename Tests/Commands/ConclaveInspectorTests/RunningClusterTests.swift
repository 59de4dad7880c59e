import ConclaveHTTP
import ConclaveTestSupport
import Foundation
import SocketTestSupport
import Testing

@testable import Conclave
@testable import ConclaveCluster
@testable import ConclaveInspector

private let long = Duration.seconds(120)

private struct Trouble: Error, CustomStringConvertible { let description: String }

private struct Ship: DurableJob {
    static let kind = "ship"
    func message(for outcome: JobOutcome<Done>) -> Order.Message { .shipped }
}

private struct Order: DurableBehavior {
    static let kind = "order"
    enum Message: Codable { case book(Reply<Done>), ship(Reply<Done>), shipped }
    var isOver = false

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .book: throw Trouble(description: "the ledger is closed")
        case .ship(let reply):
            try turn.start(Ship())
            reply()
        case .shipped: isOver = true
        }
    }
}

private struct Manager: Behavior {
    func receive(_ message: consuming Reply<Done>, _ context: borrowing Context<Reply<Done>>) { message() }
}

/// Starts a server, on which one turn and one attempt of a job fail. The job succeeds then.
private func startShop(in system: ActorSystem) async throws -> ActorCluster {
    var options = ActorClusterOptions(directory: "", isNewCluster: true)
    options.storage = .memory()
    options.lease = .seconds(20)
    let cluster = try await ActorCluster(options, in: system)
    try cluster.run(Ship.self, backoff: RestartBackoff(.milliseconds(1), upTo: .milliseconds(1))) { _, attempt in
        guard attempt.number > 1 else { throw Trouble(description: "the carrier is down") }
        return Done()
    }
    let orders = try cluster.host(Order.self)
    _ = try? await orders.ask("a\u{200B}", timeout: long) { .book($0) }
    _ = try await orders.ask("b", timeout: long) { .ship($0) }
    _ = try await cluster.wait(for: Order.self, key: "b", timeout: long) { $0.isOver }
    return cluster
}

/// Also crashes the Raft node. Returns when the output is printed.
private func provokeFailures(in system: ActorSystem) async throws {
    let cluster = try await startShop(in: system)
    let lines = system.logLines.entries.events()
    cluster.replica.raft.node.kill()
    _ = await lines.first { if case .line(let line) = $0 { line.text.contains("must be restarted") } else { false } }
    while !FailureLog.shared.finish() {}
}

@Suite("What an operator sees of a running cluster", .admitted(.realTime))
struct RunningClusterTests {
    #if os(Linux) || os(macOS)
        @Test("without a log, the failures of turns, jobs and the node are printed", .proves("observe-11"))
        func defaultLog() async throws {
            let result = try await #require(processExitsWith: .success, observing: [\.standardErrorContent]) {
                try await provokeFailures(in: .pauseless("shop"))
            }
            let text = String(decoding: result.standardErrorContent, as: UTF8.self)
            for part in ["the ledger is closed", "the carrier is down", "the node has stopped", #"a\u{200B}"#] {
                #expect(text.contains(part), "\(text)")
            }
        }

        @Test("a program with its own log, or without failure output, prints none of them", .proves("observe-11"))
        func ownLog() async throws {
            let result = try await #require(processExitsWith: .success, observing: [\.standardErrorContent]) {
                let system = ActorSystem.pauseless("shop")
                system.onLog { _ in }
                try await provokeFailures(in: system)
                try await provokeFailures(in: ActorSystem("silent", workers: 2, failureOutput: .none))
            }
            let text = String(decoding: result.standardErrorContent, as: UTF8.self)
            for part in ["ledger", "carrier", "must be restarted", "silent"] {
                #expect(!text.contains(part), "\(text)")
            }
        }
    #endif

    private func get<Report: Decodable>(_ question: Question, _ program: InspectedProgram) async throws -> Report {
        try JSONDecoder().decode(Report.self, from: Data((await program.response(to: question).body ?? "").utf8))
    }

    @Test("the library's actors are collapsed, but no singleton and no namesake")
    func collapsing() async throws {
        let system = ActorSystem("shop", workers: 2, failureOutput: .none)
        let cluster = try await startShop(in: system)
        _ = try await cluster.singleton("manager") { _ in Manager() }.ask(timeout: long) { $0 }
        try system.spawn("remote-9") { Manager() }
        let program = try InspectedProgram.start(in: system)
        func leaves(_ actor: ActorReport) -> [ActorReport] {
            actor.children.isEmpty ? [actor] : actor.children.flatMap(leaves)
        }
        let tree: TreeReport = try await get(.actors(ActorTree.Selection(depth: 9)), program)
        #expect(leaves(tree.top).map(\.name).sorted() == ["Manager", "remote-9"])
        #expect(leaves(tree.top).allSatisfy { !$0.isLibrary } && tree.collapsed > 20)
        let whole: TreeReport = try await get(.actors(ActorTree.Selection(showsLibrary: true)), program)
        #expect(whole.top.children.filter { !$0.isLibrary }.map(\.name) == ["remote-9"])
        #expect(whole.top.children.contains { $0.name == "node" } && whole.collapsed == 0)
        await system.shutdown()
    }

    @Test("the history has turns with their latency, and the failures of turns and jobs")
    func history() async throws {
        let system = ActorSystem("shop", workers: 2, failureOutput: .none)
        let program = try InspectedProgram.start(in: system)
        _ = try await startShop(in: system)
        await system.shutdown()
        let steps = try await (get(.history, program) as HistoryReport).steps
        #expect(steps.map(\.turns).reduce(0, +) >= 2 && steps.map(\.failures).reduce(0, +) == 2)
        for step in steps where step.turns > 0 {
            #expect(step.meanLatencySeconds ?? 0 > 0 && step.meanLatencySeconds ?? 0 <= step.longestLatencySeconds ?? 0)
        }
    }
}
