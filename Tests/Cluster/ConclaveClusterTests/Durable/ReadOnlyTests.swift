import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Synchronization
import Testing

private protocol Tally: Codable, SendableMetatype {
    init()
    var total: Int { get set }
    /// Adds 100 if a method that is not `mutating` can.
    func cheat()
}

private let encodings = Atomic(0)

private struct Plain: Tally {
    var total = 0

    func cheat() {}

    private enum CodingKeys: CodingKey { case total }

    func encode(to encoder: any Encoder) throws {
        encodings.add(1, ordering: .relaxed)
        var fields = encoder.container(keyedBy: CodingKeys.self)
        try fields.encode(total, forKey: .total)
    }
}

private struct Drawn: Tally {
    var total = Int.random(in: 0...Int.max)

    func cheat() {}
}

private final class Object: Tally {
    var total = 0

    func cheat() { total += 100 }
}

/// Its coding does not show the object.
private struct Hidden: Tally {
    private let object = Object()

    init() {}
    init(from decoder: any Decoder) throws { total = try Int(from: decoder) }
    func encode(to encoder: any Encoder) throws { try total.encode(to: encoder) }

    var total: Int {
        get { object.total }
        set { object.total = newValue }
    }

    func cheat() { object.cheat() }
}

private enum TillMessage: Codable { case add(Reply<Int>), total(Reply<Int>), refuse(Reply<Int>) }

private struct Till<State: Tally>: DurableBehavior {
    struct Refusal: Error {}

    static var kind: String { "till" }
    var state = State()

    func receiveReadOnly(_ message: TillMessage) throws -> Bool {
        if case .refuse = message { throw Refusal() }
        guard case .total(let reply) = message else { return false }
        state.cheat()
        reply(state.total)
        return true
    }

    mutating func receive(_ message: consuming TillMessage, _ turn: inout Turn<Self>) {
        state.total += 1
        if case .add(let reply) = message { reply(state.total) }
    }
}

@Suite(.admitted(.realTime), .timeLimit(.minutes(3))) struct ReadOnlyTests {
    private typealias Ask = (@escaping @Sendable (Reply<Int>) -> TillMessage) async throws -> Int

    /// Runs `body` with a real server. Returns the stored total, and how many warnings name `receiveReadOnly`.
    private func serve<State: Tally>(_ type: State.Type, _ body: (Ask) async throws -> Void) async throws -> (Int, Int)
    {
        let temporary = TemporaryDirectory()
        let directory = temporary.path
        let system = ActorSystem("till", workers: 2, failureOutput: .none)
        let warnings = Mutex(0)
        system.onLog(from: .warning) { if $0.text.contains("receiveReadOnly") { warnings.withLock { $0 += 1 } } }
        let cluster = try await ActorCluster(directory: directory, in: system)
        let tills = try cluster.host(Till<State>.self)
        let ask: Ask = { message in try await tills.ask("a", timeout: .seconds(60)) { message($0) } }
        try await body(ask)
        let json = try await cluster.durableActors.actor("a", of: "till").stateJSON
        await system.shutdown()
        return (Int(json?.filter(\.isNumber) ?? "") ?? 0, warnings.withLock { $0 })
    }

    @Test("a read-only message encodes no state", .proves("durable-29"))
    func noEncoding() async throws {
        let end = try await serve(Plain.self) { ask async throws in
            for total in 1...2 {
                #expect(try await ask(TillMessage.add) == total)
                let before = encodings.load(ordering: .relaxed)
                for _ in 0..<3 { #expect(try await ask(TillMessage.total) == total) }
                let after = encodings.load(ordering: .relaxed)
                #expect(after == before)
            }
        }
        #expect(end == (2, 0))
    }

    @Test("a read does not show a default that would be another one later", .proves("durable-29"))
    func varyingDefault() async throws {
        var seen = 0
        let end = try await serve(Drawn.self) { ask in
            let error = await #expect(throws: ClusterError.self) { try await ask(TillMessage.total) }
            #expect(error?.reason == .invalid)
            seen = try await ask(TillMessage.add)
        }
        #expect(end == (seen, 0))
    }

    @Test("a read's change to an encoded object is committed", .proves("durable-29"))
    func encodedObject() async throws {
        let end = try await serve(Object.self) { ask in
            _ = try await ask(TillMessage.add)
            #expect(try await ask(TillMessage.total) == 101)
        }
        #expect(end == (101, 0))
    }

    @Test("a read's change to a hidden object is logged and discarded", .proves("durable-29"))
    func hiddenObject() async throws {
        let end = try await serve(Hidden.self) { ask in
            _ = try await ask(TillMessage.add)
            _ = try await ask(TillMessage.total)
            #expect(try await ask(TillMessage.add) == 2)
        }
        #expect(end == (2, 1))
    }

    private func simulate<State: Tally>(_ type: State.Type, servers count: Int) throws -> [Int?] {
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: count) { try $0.host(Till<State>.self) }
        try simulation.advance(by: .seconds(3))
        let tills = try #require(servers.program(on: servers.servers[0]))
        return try simulation.run {
            [
                try await tills.ask("a") { .add($0) },
                try await tills.ask("a", requestID: "read") { .total($0) },
                try await tills.ask("a") { .add($0) },
                try? await tills.ask("a") { .refuse($0) },
                try await tills.ask("a", requestID: "read") { .total($0) },
                try await tills.ask("a") { .total($0) },
            ]
        }
    }

    @Test("reads keep their order, errors and request ids", .proves("durable-29"), arguments: [1, 3])
    func likeOtherTurns(servers: Int) throws {
        #expect(try simulate(Plain.self, servers: servers) == [1, 1, 2, nil, 1, 2])
    }

    @Test("a simulation and a test turn report a read that changes the state", .proves("durable-29"))
    func reported() throws {
        func check<State: Tally>(_ type: State.Type) {
            let failure = #expect(throws: (any Error).self) { try simulate(type, servers: 1) }
            #expect(String(describing: failure).contains("receiveReadOnly"))
            #expect(throws: ClusterError.self) { try TestTurn(Till<State>(), key: "a", at: Date()) { .total($0) } }
        }
        check(Object.self)
        check(Hidden.self)
        let turn = try TestTurn(Till(state: Plain(total: 7)), key: "a", at: Date()) { .total($0) }
        #expect(try turn.reply == 7)
        #expect(turn.state.state.total == 7)
    }
}
