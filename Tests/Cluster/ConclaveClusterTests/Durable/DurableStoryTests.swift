import Conclave
import ConclaveActorSimulation
import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Synchronization
import Testing

private let charge = JobKind("charge", input: Int.self, outcome: Sale.Message.charged)

/// Charges again if the first charge takes more than a second.
private struct Sale: DurableBehavior {
    static let kind = "order"
    enum Message: Codable { case place(cents: Int), overdue, charged(JobOutcome<Done>) }
    var cents = 0
    var isPaid = false

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .place(let price):
            cents = price
            try turn.start(charge, with: cents)
            try turn.startTimer("payment", after: .seconds(1), send: .overdue)
        case .overdue: if !isPaid { try turn.start(charge, with: cents) }
        case .charged: isPaid = true
        }
    }
}

private final class Card: Sendable {
    /// The amounts, by idempotency key.
    let charges = Mutex<[String: Int]>([:])
}

/// Asks its own timer for a value, and gives up if another timer is first.
private struct Oracle: Behavior {
    enum Message: Codable { case ask(Reply<Bool>), begin, found, tooSlow }
    let answersAnyway: Bool
    var caller: Reply<Bool>?
    var isSearching = false

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .ask(let reply):
            caller = reply
            isSearching = true
            context.myself.send(.begin)
            context.after(.microseconds(500), send: .tooSlow)
        case .begin: context.myself.send(.found)
        case .found where isSearching:
            isSearching = false
            caller?(true)
        case .found: if answersAnyway { context.after(.seconds(3), send: .tooSlow) }
        case .tooSlow: if !exchange(&isSearching, with: false), answersAnyway { caller?(false) }
        }
    }
}

@Suite(.admitted(.computing)) struct DurableStoryTests {
    /// Only the last order has a slow charge.
    private func doubleCharge(_ simulation: Simulation, keys: [String]) throws {
        let card = Card()
        let servers = try SimulatedActorCluster(simulation, servers: 3) { cluster in
            try cluster.run(charge) { cents, attempt in
                await simulation.sleep(for: .milliseconds(cents == 500 ? 2_000 : 100))
                card.charges.withLock { $0[attempt.key] = cents }
                return Done()
            }
            return try cluster.host(Sale.self)
        }
        simulation.always("no order is charged twice") { card.charges.withLock { Set($0.values).count == $0.count } }
        try simulation.advance(by: .seconds(3))
        for (index, key) in keys.enumerated() {
            servers.program(on: NodeID(1))?.send(.place(cents: 500 + index), to: key)
        }
        try simulation.advance(by: .seconds(10))
    }

    private func failure(keys: [String]) throws -> ExplorationFailure {
        try #require(throws: ExplorationFailure.self) {
            try Simulation.explore(seeds: 1) { try doubleCharge($0, keys: keys) }
        }
    }

    @Test("the manual prints the story of a double charge, and its code repeats it")
    func manual() throws {
        let failure = try failure(keys: ["17"])
        let path = "Sources/Manual/Testing/TestingClusters.md"
        let manual = try String(contentsOf: repositoryRoot.appending(path: path), encoding: .utf8)
        // The times of commits, the first leader and the fingerprint depend on the simulated network.
        func withoutTimes(_ text: String) -> String {
            text.replacing(#/\n  [0-9. s]{9} /#, with: "\n").replacing(#/server-\d becomes/#, with: "")
                .replacing(#/:[0-9a-z]+"\)/#, with: "")
        }
        let isPrinted = withoutTimes(manual).contains("```\n" + withoutTimes(failure.description) + "\n```")
        #expect(isPrinted, "\(failure)")
        #expect(failure.description.split(separator: "\n").count <= 30)
        let again = try #require(throws: ExplorationFailure.self) {
            try Simulation.explore(replaying: failure.replayCode ?? "") { try doubleCharge($0, keys: ["17"]) }
        }
        #expect(again.description == failure.description)
    }

    @Test("a long story keeps the key that has failed, and that key stays text")
    func otherKeys() throws {
        let failure = try failure(keys: ["<b>\u{1B}\n"] + (1...8).map { "other-\($0)" })
        let name = #"order/<b>\u001b\n"#
        for text in ["\(name) gets place(cents: 500)", "\(name) gets overdue from its timer", "other keys"] {
            #expect(failure.description.contains(text), "\(failure)")
        }
        #expect(!failure.description.contains("other-"), "\(failure)")
        #expect(!failure.html.contains("<b>") && !failure.html.contains("\u{1B}"))
    }

    @Test("an attempt in Task.sleep fails the run, and one on the system's clock does not", arguments: [true, false])
    func realTime(isReal: Bool) throws {
        let result = Result {
            try Simulation.cover(seeds: 1, realWait: .seconds(3600)) { simulation in
                let servers = try SimulatedActorCluster(simulation, servers: 1) { cluster in
                    try cluster.run(charge, options: JobOptions(timeout: .milliseconds(500))) { _, _ in
                        if isReal { try await Task.sleep(for: .seconds(2)) }
                        try await cluster.system.clock.sleep(for: .seconds(2))
                        return Done()
                    }
                    return try cluster.host(Sale.self)
                }
                try simulation.advance(by: .seconds(3))
                servers.program(on: NodeID(1))?.send(.place(cents: 1), to: "17")
                try simulation.advance(by: .milliseconds(800))
            }
        }
        #expect("\(result)".contains("Task.sleep") == isReal, "\(result)")
        #expect(((try? result.get()) == nil) == isReal, "\(result)")
    }

    /// About one seed in a hundred finds the kept reply. The quick size begins with one that does.
    private let firstSeed: UInt64 = testSize(quick: 219, full: 0)

    private func ask(answersAnyway: Bool, seeds: Int) throws(ExplorationFailure) {
        try Simulation.explore(seeds: seeds, startingAt: firstSeed) { simulation in
            let servers = try SimulatedActorCluster(simulation, servers: 2) { _ in }
            try simulation.advance(by: .seconds(2))
            let home = try #require(servers.cluster(on: NodeID(1)))
            let away = try #require(servers.cluster(on: NodeID(2)))
            try simulation.run {
                let local = try home.system.spawn("oracle") { Oracle(answersAnyway: answersAnyway) }
                _ = try await home.register(local, as: "oracle")
                let oracle = try await away.find("oracle", of: Oracle.Message.self)
                _ = try await oracle.ask(timeout: .seconds(1)) { .ask($0) }
            }
        }
    }

    @Test("a reply that is kept on another server fails the run, and a late one does not")
    func keptReply() throws {
        let failure = try #require(throws: ExplorationFailure.self) { try ask(answersAnyway: false, seeds: 400) }
        #expect(failure.description.contains("oracle on server-1 keeps its reply"), "\(failure)")
        try ask(answersAnyway: true, seeds: Int(failure.seed - firstSeed) + 1)
    }
}
