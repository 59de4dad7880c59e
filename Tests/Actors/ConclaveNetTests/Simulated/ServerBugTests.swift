import Conclave
import ConclaveActorSimulation
import ConclaveNet
import ConclaveSystem
import ConclaveTestSupport
import Synchronization
import Testing

enum ServerBug: CaseIterable {
    case chunkAsFrame, earlyAnswer, duplicate, lostLastRequest, unboundedOutput, leak

    var symptom: String {
        switch self {
        case .chunkAsFrame: "wrong answers"
        case .earlyAnswer: "each confirmed order is stored"
        case .duplicate: "no order is stored twice"
        case .lostLastRequest: "after a half-close"
        case .unboundedOutput: "reads too slowly"
        case .leak: "all connections are closed"
        }
    }
}

/// Outlives the crashes of a machine.
private final class Disk: Sendable {
    let orders = Mutex<[Int]>([])
    var all: [Int] { orders.withLock { $0 } }
}

/// A commit takes 1 ms.
private struct OrderStore: AsyncBehavior {
    struct Message {
        let order: Int
        let reply: Reply<Int>
    }

    let disk: Disk
    let bug: ServerBug?
    let simulation: Simulation

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async {
        let order = message.order
        guard bug != .earlyAnswer else {
            message.reply(order)
            return await commit(order)
        }
        await commit(order)
        message.reply(order)
    }

    private func commit(_ order: Int) async {
        await simulation.sleep(for: .milliseconds(1))
        guard !Task.isCancelled else { return }
        disk.orders.withLock { if bug == .duplicate || !$0.contains(order) { $0.append(order) } }
    }
}

/// Stores and confirms each line `order N`. After a line `watch`, it sends prices for 2 s.
private struct OrderSession: ConnectionBehavior {
    enum Message {
        case stored(Int?)
        case price(left: Int)
    }

    let connection: Connection
    let store: ActorRef<OrderStore.Message>
    let bug: ServerBug?
    var pending: [UInt8] = []
    var openOrders = 0
    var hasInputEnded = false

    mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Message>) throws {
        pending += bytes
        var lines = pending.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        pending = bug == .chunkAsFrame ? [] : Array(lines.removeLast())
        for line in lines where !line.isEmpty {
            let words = String(decoding: line, as: UTF8.self).split(separator: " ")
            if words == ["watch"] {
                context.myself.send(.price(left: 40))
            } else if words.count == 2, words[0] == "order", let order = Int(words[1]) {
                openOrders += 1
                context.ask(store, timeout: .seconds(60), { .init(order: order, reply: $0) }) { .stored(try? $0.get()) }
            } else {
                try connection.send(Array("unknown\n".utf8))
            }
        }
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch message {
        case .stored(let order):
            guard let order else { return context.stop() }
            try connection.send(Array("stored \(order)\n".utf8))
            openOrders -= 1
            if hasInputEnded, openOrders == 0 { connection.finish() }
        case .price(let left):
            guard left > 0 else { return connection.finish() }
            if connection.unsentBytes == 0 || bug == .unboundedOutput { try connection.send(filler(50)) }
            context.after(.milliseconds(50), send: .price(left: left - 1))
        }
    }

    mutating func inputEnded(_ failure: SocketError?, _ context: borrowing Context<Message>) {
        hasInputEnded = true
        if bug == .leak, failure?.code == Errno.timedOut.rawValue { return }
        if failure != nil { return context.stop() }
        if openOrders == 0 || bug == .lostLastRequest { connection.finish() }
    }
}

/// One test for all bugs, which knows nothing about them.
private func exercise(_ bug: ServerBug?, _ simulation: Simulation) throws {
    let disk = Disk()
    let server = try simulation.machine("shop") { machine in
        let store = try machine.system.spawn("store") { OrderStore(disk: disk, bug: bug, simulation: simulation) }
        let socket = try machine.system.listen(on: .loopback(port: 7400))
        try machine.system.spawn("listener") {
            Listener(on: socket, outputLimitBytes: 1024) { OrderSession(connection: $0, store: store, bug: bug) }
        }
    }
    simulation.always("no order is stored twice") { Set(disk.all).count == disk.all.count }
    try simulation.run {
        let client = try await server.connect(toPort: 7400)
        try await client.send("order 100\n")
        client.closeOutput()
        let answer = try await client.receiveLine()
        guard answer != "stored 100" else { return }
        simulation.fail(answer == nil ? "no answer after a half-close" : "wrong answers")
    }
    server.injectFaults(for: .seconds(10))
    try simulation.run {
        async let watcher: Void? = try? watchPrices(of: server)
        await placeOrders(at: server, simulation)
        _ = await watcher
    }
    try simulation.eventually("each confirmed order is stored", within: .seconds(1)) {
        disk.all.sorted() == Array(100...106)
    }
    try simulation.eventually("all connections are closed", within: .seconds(150)) { server.openConnections == 0 }
}

private func placeOrders(at server: SimulatedMachine, _ simulation: Simulation) async {
    var order = 101
    while order <= 106 {
        guard let client = try? await server.connect(toPort: 7400) else { continue }
        while order <= 106, (try? await client.send("order \(order)\n")) != nil {
            guard let answer = try? await client.receiveLine() else { break }
            guard answer == "stored \(order)" else { return simulation.fail("wrong answers") }
            order += 1
        }
    }
}

private func watchPrices(of server: SimulatedMachine) async throws {
    let client = try await server.connect(toPort: 7400)
    try await client.send("watch\n")
    _ = try await client.receive(count: .max)
}

@Suite(.admitted(.computing)) struct ServerBugTests {
    @Test("explore finds each usual bug of a server", arguments: ServerBug.allCases)
    func finds(_ bug: ServerBug) throws {
        let failure = try #require(throws: ExplorationFailure.self) {
            try Simulation.$shrinksFailures.withValue(TestSettings.isFull) {
                try Simulation.explore(seeds: 500) { try exercise(bug, $0) }
            }
        }
        print("\(bug) is found with seed \(failure.seed)")
        #expect("\(failure.cause)".contains(bug.symptom), "\(failure)")
    }

    @Test("a correct server passes, and the pass counts connections and each kind of fault")
    func passes() throws {
        let seeds = testSeeds(count: testSize(quick: 60, full: 500))
        let coverage = try Simulation.cover(seeds: seeds.count, startingAt: seeds.lowerBound) { try exercise(nil, $0) }
        print(coverage.passLine)
        #expect(coverage.connections >= 2 * coverage.runs)
        #expect(coverage.passLine.contains("connections: \(coverage.connections); surprises: "))
        guard seeds.count >= 60 else { return }
        let kinds = ["crash", "cut", "half-close", "reset", "stall"]
        #expect(coverage.surprises.keys.sorted() == kinds.map { "connection-" + $0 })
    }

    @Test("a story shows the connections and the fault, and its code replays it")
    func story() throws {
        let failure = try #require(throws: ExplorationFailure.self) {
            try Simulation.explore(seeds: 500) { try exercise(.duplicate, $0) }
        }
        for line in ["opens connection", "reads from connection", "writes to connection", "FAULT: "] {
            #expect(failure.description.contains(line), "\(failure)")
        }
        let code = try #require(failure.replayCode)
        let again = try #require(throws: ExplorationFailure.self) {
            try Simulation.explore(replaying: code) { try exercise(.duplicate, $0) }
        }
        #expect("\(again.cause)" == "\(failure.cause)")
    }
}
