import ConclaveDistributed
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

/// Has forgotten `note`.
struct NotedSlip: Codable, Sendable {
    enum CodingKeys: CodingKey { case cents }
    var cents = 0, note = ""
}

/// Writes a `limit` that it does not read or write after decoding, as if a newer build had sent it.
struct CappedRefund: Codable, Sendable {
    var limit: Int?

    init(limit: Int?) { self.limit = limit }
    init(from decoder: any Decoder) {}

    func encode(to encoder: any Encoder) throws { try limit.map { ["limit": $0] }.encode(to: encoder) }
}

distributed actor RefundDesk {
    typealias ActorSystem = ClusterActorSystem

    distributed func refund(_ refund: CappedRefund) -> Int { 100 }
    distributed func file(_ slip: NotedSlip) -> Int { slip.cents }
}

private struct Filing: DurableBehavior {
    struct Print: DurableJob {
        static let kind = "print"
        let slip: NotedSlip

        func message(for outcome: JobOutcome<Done>) -> Filing.Message { .file(NotedSlip()) }
    }

    static let kind = "filing"
    static let unstoredProperties: Set<String> = ["cache"]
    enum CodingKeys: String, CodingKey { case name = "client" }
    enum Message: Codable {
        case set(name: String, Reply<Done>)
        case file(NotedSlip), take(NotedSlip, Reply<Done>), forward, remind, print, cast
    }
    var name = "", cache = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        let slip = NotedSlip(note: "urgent")
        cache += 1
        switch message {
        case .set(let name, let reply):
            self.name = name
            reply()
        case .file: break
        case .take(_, let reply): reply()
        case .forward: try turn.send(.file(slip), to: Self.self, key: "b")
        case .remind: try turn.startTimer("remind", after: .seconds(1), send: .file(slip))
        case .cast: try turn.cast(Register.Enter(isDryRun: true), to: "a")
        case .print: try turn.start(Print(slip: slip))
        }
    }
}

private struct Register: DurableAgentState {
    struct Enter: AgentFunction {
        enum CodingKeys: CodingKey { case name }
        static let name = "enter"
        var name = "", isDryRun = false

        func callAsFunction(_ register: inout Register) -> Int { 1 }
    }

    static let kind = "register"
    static let functions: [any AgentFunction<Register>.Type] = [Enter.self]
}

private struct Billing: Behavior {
    enum Message: Codable { case refund(Reply<Int>), file(NotedSlip, Reply<Int>), pair(Int?, Int, Reply<Int>) }
    enum Newer: Codable { case refund(atMost: Int?, Reply<Int>) }

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .refund(let reply), .file(_, let reply), .pair(_, _, let reply): reply(100)
        }
    }
}

@Suite("A value travels whole or not at all", .admitted(.realTime)) struct WholeMessageTests {
    private func text(of body: () async throws -> Any) async -> String {
        do { return "\(try await body())" } catch { return "\(error)" }
    }

    @Test("a message for a durable actor loses no property", .proves("types-20"))
    func state() throws {
        let pair = try ServerPair()
        let filings = try pair.home.host(Filing.self)
        let log = AgentLog(pair.home.system)
        try pair.simulation.run {
            _ = try await filings.ask("a", timeout: .seconds(30)) { .set(name: "Ann", $0) }
            let refusal = await text { try await filings.ask("a") { .take(NotedSlip(note: "urgent"), $0) } }
            #expect(refusal.contains("NotedSlip.note") && refusal.contains("CodingKeys"))
            #expect(refusal.contains(#"unstoredProperties: Set<String> = ["note"]"#))
            filings.send(.to("a", .file(NotedSlip(note: "urgent"))))
            #expect(try await pair.home.durableActors.actor("a", of: "filing").stateJSON == #"{"client":"Ann"}"#)
        }
        try pair.simulation.advance(by: .seconds(1))
        #expect(log.levels(of: "NotedSlip.note") == [.warning])
    }

    @Test("a turn's sends, timers and jobs lose no property", .proves("types-20"))
    func storedMessages() throws {
        for message in [Filing.Message.forward, .remind, .print] {
            let error = #expect(throws: ClusterError.self) {
                try TestTurn(Filing(), key: "a", at: Date(timeIntervalSince1970: 0), message: message)
            }
            #expect(error?.reason == .invalid && error?.description.contains("NotedSlip.note") == true)
        }
    }

    @Test("an agent's function loses no argument", .proves("types-20"))
    func agents() throws {
        func encode(_ function: Register.Enter) throws {
            var bytes: [UInt8] = []
            try WireFormat.encodeWhole(AgentCall(function), into: &bytes, limit: .max, context: nil)
        }
        let function = Register.Enter(isDryRun: true)
        let remote = #expect(throws: (any Error).self) { try encode(function) }
        let durable = #expect(throws: (any Error).self) {
            try TestTurn(Filing(), key: "a", at: Date(timeIntervalSince1970: 0), message: .cast)
        }
        #expect([remote, durable].allSatisfy { $0.map { "\($0)" }?.contains("Enter.isDryRun") == true })
    }

    @Test("a message for another server loses no property", .proves("types-20"))
    func remote() throws {
        let pair = try ServerPair()
        _ = try pair.home.singleton("billing") { _ in Billing() }
        let billing = try pair.away.singleton("billing", of: Billing.Message.self)
        let log = AgentLog(pair.away.system)
        try pair.simulation.run {
            #expect((try? await billing.ask { .file(NotedSlip(cents: 1), $0) }) == nil)
            // The mark of its optional makes the receiver decode this message twice.
            #expect(await text { try await billing.ask { .pair(1, 2, $0) } } == "100")
        }
        try pair.simulation.advance(by: .seconds(1))
        #expect(log.levels(of: "NotedSlip.note") == [.warning])
    }

    @Test("a singleton and a named actor refuse a set field that they would ignore", .proves("remote-14"))
    func ignoredField() throws {
        let pair = try ServerPair()
        _ = try pair.home.singleton("billing") { _ in Billing() }
        let singleton = try pair.away.singleton("billing", of: Billing.Newer.self)
        try pair.simulation.run {
            try await pair.home.register(pair.home.system.spawn { Billing() }, as: "named")
            for actor in [singleton, try await pair.away.find("named", of: Billing.Newer.self)] {
                let refusal = await text { try await actor.ask { .refund(atMost: 5, $0) } }
                #expect(refusal.contains("refund.atMost") && refusal.contains("Upgrade the receiver"))
                #expect(await text { try await actor.ask { .refund(atMost: nil, $0) } } == "100")
            }
        }
    }

    @Test("the arguments of a distributed actor lose no property and no field", .proves("remote-14", "types-20"))
    func distributed() throws {
        let pair = try ServerPair()
        let home = ClusterActorSystem(pair.home)
        let away = ClusterActorSystem(pair.away)
        try pair.simulation.run {
            let cashier = RefundDesk(actorSystem: home)
            try await home.register(cashier, as: "cashier")
            let far = try await away.find("cashier", of: RefundDesk.self)
            #expect(await text { try await far.refund(CappedRefund(limit: 5)) }.contains("does not know: limit"))
            #expect(await text { try await far.file(NotedSlip(note: "a")) }.contains("NotedSlip.note"))
            #expect(await text { try await far.file(NotedSlip(cents: 3)) }.contains("NotedSlip.note"))
            #expect(await text { try await far.refund(CappedRefund(limit: nil)) } == "100")
            withExtendedLifetime(cashier) {}
        }
    }
}
