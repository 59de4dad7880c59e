// Examples of Sources/Manual/Raft/BuildingOnYourState.md

import ConclaveRaft
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

private struct Orders: IndexedStateMachine {
    let database: Database

    static func empty() -> Orders {
        let database = Database()
        database.run("CREATE TABLE orders (entry INTEGER, cents INTEGER)")
        return Orders(database: database)
    }

    /// Adds an order, and returns its number.
    func apply(_ command: ArraySlice<UInt8>, at index: LogIndex, wantsResponse: Bool) -> Int {
        database.run("INSERT INTO orders VALUES (?, ?)", Int(index.rawValue), Int(command.first ?? 0))
        return Int(index.rawValue)
    }

    func answer(_ query: Void) -> Int { database.run("SELECT count(*) FROM orders") }
    var contentHash: UInt64? { UInt64(database.run("SELECT sum(entry * 256 + cents) FROM orders")) }

    func prepareSnapshot() -> Orders { Orders(database: database.copy()) }

    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        try database.serialized().withUnsafeBytes(write)
    }

    func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
        var bytes: [UInt8] = []
        try read { bytes += $0 }
        database.replaceContent(with: bytes)
    }

    static func encode(_ response: Int) -> [UInt8] { Array("\(response)".utf8) }
    static func decode(response: [UInt8]) -> Int { Int(String(decoding: response, as: UTF8.self)) ?? 0 }
}

private nonisolated struct Letter: Codable, Equatable { let id: UInt64, text: String }

private struct Letters: IndexedCodableStateMachine {
    enum Command: Codable { case add(String), sent(id: UInt64) }
    enum Query: Codable { case oldest }
    var unsent: [Letter] = []

    mutating func apply(_ command: Command, at index: LogIndex) -> Letter? {
        switch command {
        case .add(let text): unsent.append(Letter(id: index.rawValue, text: text))
        case .sent(let id): unsent.removeAll { $0.id == id }
        }
        return unsent.first
    }

    func answer(_ query: Query) -> Letter? { unsent.first }

    func prepareSnapshot() -> Self { self }
}

private func showOldest(on node: RaftNode<Letters>) async throws {
    for try await answer in node.watch(.oldest) {
        print("at entry \(answer.index.rawValue), the oldest letter is \(answer.response?.text ?? "none")")
    }
}

private struct Mailer: AsyncBehavior {
    enum Message { case check, watchEnded }
    let node: RaftNode<Letters>
    let client: RaftClient<Letters>
    let send: @Sendable (Letter) async throws -> Void

    func started(_ context: borrowing Context<Message>) {
        node.events.subscribe(context.myself) { _ in .check }
        context.subscribe(to: node.watch(.oldest), { _ in .check }, ended: { _ in .watchEnded })
    }

    func receive(_ message: Message, _ context: borrowing Context<Message>) async {
        guard case .check = message, node.status.role == .leader else { return }
        do {
            guard let letter = try await client.query(.oldest) else { return }
            try await send(letter)
            _ = try await client.submit(.sent(id: letter.id))
        } catch {
            context.startTimer("retry", after: .seconds(1), send: .check)
        }
    }
}

private final class Recipient: Sendable { let texts = Mutex<Set<String>>([]) }

private func checkLetters(seed: UInt64) throws {
    let simulation = Simulation(seed: seed)
    let recipient = Recipient()
    let cluster = try SimulatedCluster(simulation, nodes: 3) { _ in
        Letters()
    } setUp: { node, system in
        let client = try RaftClient([node], in: system)
        try system.spawn("mailer") {
            Mailer(node: node, client: client) { letter in recipient.texts.withLock { _ = $0.insert(letter.text) } }
        }
    }
    cluster.injectFaults(for: .seconds(5))
    let accepted = try simulation.run {
        var accepted: Set<String> = []
        for number in 0..<15 {
            do {
                _ = try await cluster.submit(.add("\(number)"), to: cluster.nodes[number % 3])
                accepted.insert("\(number)")
            } catch is NotDone, is OutcomeUnknown {}
            await simulation.sleep(for: .milliseconds(300))
        }
        return accepted
    }
    try simulation.eventually("every accepted letter is sent", within: .seconds(30)) { [accepted] in
        recipient.texts.withLock { $0.isSuperset(of: accepted) }
    }
}

@Suite(.admitted(.computing)) struct OwnStateSnippets {
    @Test("the leader's actor sends every accepted letter, despite faults", .proves("machine-8"))
    func letters() throws {
        for seed in testSeeds(count: testSize(quick: 2, full: 20)) { try checkLetters(seed: seed) }
    }

    @Test("the example of a watch ends when its node crashes")
    func watchEnds() throws {
        let simulation = Simulation(seed: 1)
        let cluster = try SimulatedCluster(simulation, nodes: 1) { _ in Letters() }
        let node = try #require(cluster.node(cluster.nodes[0]))
        try simulation.run {
            async let shown: Void = showOldest(on: node)
            _ = try await cluster.submit(.add("hello"), to: cluster.nodes[0])
            cluster.kill(cluster.nodes[0])
            do { try await shown } catch let error as WatchError { return #expect(error.reason == .stopped) }
            Issue.record("the watch has ended without an error")
        }
    }

    @Test("replicas in SQLite stay equal through kills and snapshots", .proves("machine-5"))
    func sqlite() throws {
        let kills = testSize(quick: 30, full: 1_000)
        let simulation = Simulation(seed: testSeeds(count: 1).lowerBound)
        let cluster = try SimulatedCluster(simulation, nodes: 3) { options in
            options.snapshotAfterEntries = 5
            options.logTailEntries = 0
        } machine: { _ in
            Orders.empty()
        }
        // All founders must run until the cluster is founded.
        try simulation.advance(by: .seconds(3))
        try simulation.run(deadline: .seconds(86_400)) {
            var random = simulation.makeRandom()
            var acknowledged = 0
            var unknown = 0
            var snapshots: Set<LogIndex> = []
            for _ in 0..<kills {
                let victim = cluster.nodes[Int.random(in: 0..<3, using: &random)]
                if Bool.random(using: &random) { cluster.kill(victim) } else { cluster.cutPower(victim) }
                // The victim misses the first orders, and so often needs the leader's snapshot.
                for number in 0..<12 {
                    if number == 6 { try cluster.restart(victim) }
                    let node = cluster.nodes.filter { $0 != victim }[number % 2]
                    do {
                        _ = try await cluster.submit([UInt8(number)], to: node)
                        acknowledged += 1
                    } catch is OutcomeUnknown { unknown += 1 }
                    if let status = cluster.status(of: node) { snapshots.insert(status.snapshotIndex) }
                    await simulation.sleep(for: .milliseconds(20))
                }
            }
            await simulation.sleep(for: .seconds(5))
            var hashes: Set<UInt64?> = []
            for node in cluster.nodes {
                let rows = try await cluster.query((), at: node)
                #expect((acknowledged...acknowledged + unknown).contains(rows))
                hashes.insert(await cluster.node(node)?.contentHash()?.hash)
            }
            #expect(hashes.count == 1 && hashes != [nil])
            #expect(snapshots.count >= kills)
        }
    }
}
