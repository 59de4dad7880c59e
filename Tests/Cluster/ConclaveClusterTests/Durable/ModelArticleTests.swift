// Examples of Sources/Manual/Durable/ModelsAndTests.md

public import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

// swift-format-ignore: AllPublicDeclarationsHaveDocumentation
public struct SeatTaken: Error, Codable {}

// swift-format-ignore: AllPublicDeclarationsHaveDocumentation
public struct Seat: DurableBehavior, Sendable {
    public static let kind = "seat"
    public static let declaredErrors = [DeclaredError(SeatTaken.self, as: "seatTaken")]
    public enum Message: Codable, Sendable {
        case hold(guest: String, Reply<Done>)
        case expire
    }
    public var guest: String?

    public init() {}

    public mutating func receive(_ message: Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .hold(let guest, let reply):
            guard self.guest == nil else { throw SeatTaken() }
            self.guest = guest
            try turn.startTimer("hold", after: .seconds(600), send: .expire)
            reply()
        case .expire: turn.delete()
        }
    }
}

private func hold(_ seat: String, for guest: String, in seats: DurableRef<Seat>) async throws -> Bool {
    do {
        _ = try await seats.ask(seat) { .hold(guest: guest, $0) }
        return true
    } catch is SeatTaken {
        return false
    }
}

/// Throws the error of `Seat` without declaring it.
private struct Bench: DurableBehavior {
    static let kind = "bench"

    func receive(_ reply: consuming Reply<Done>, _ turn: inout Turn<Self>) throws { throw SeatTaken() }
}

private struct Stool: DurableBehavior {
    static let kind = "stool"
    static let declaredErrors = Seat.declaredErrors

    func receive(_ reply: consuming Reply<Done>, _ turn: inout Turn<Self>) { reply(throwing: SeatTaken()) }
}

/// The article "Models and their tests".
@Suite(.admitted(.computing)) struct ModelArticleTests {
    private let now = Date(timeIntervalSince1970: 1000)

    @Test("an error keeps its type only if its kind declares it", arguments: [NodeID(1), NodeID(2)])
    func declaredErrors(caller: NodeID) throws {
        let world = try DurableWorld(servers: 2)
        let owner = try world.cluster(NodeID(1))
        let cluster = try world.cluster(caller)
        try world.simulation.run {
            try owner.host(Seat.self)
            try owner.host(Bench.self)
            try owner.host(Stool.self)
            let seats = try cluster.reference(to: Seat.self)
            #expect(try await hold("a1", for: "ann", in: seats))
            #expect(try await !hold("a1", for: "bob", in: seats))
        }
        #expect(throws: RemoteError.self) {
            try world.simulation.run { try await cluster.reference(to: Bench.self).ask("a") { $0 } }
        }
        for _ in 0..<2 {
            #expect(throws: SeatTaken.self) {
                try world.simulation.run { try await cluster.reference(to: Stool.self).ask("a", requestID: "r") { $0 } }
            }
        }
    }

    @Test("a kind may repeat a declaration of the options, but not contradict it", arguments: ["seatTaken", "other"])
    func declaredTwice(name: String) throws {
        let world = try DurableWorld(servers: 1) { $0.declareError(SeatTaken.self, as: name) }
        #expect(clusterFailure { try world.cluster(NodeID(1)).host(Seat.self) } == (name == "other" ? .invalid : nil))
    }

    @Test("a handler runs as a function")
    func function() throws {
        let now = Date(timeIntervalSince1970: 1000)
        let held = try TestTurn(Seat(), key: "a1", at: now) { .hold(guest: "ann", $0) }
        #expect(held.state.guest == "ann")
        #expect(try held.reply == Done())
        #expect(throws: SeatTaken.self) { try TestTurn(held.state, key: "a1", at: now) { .hold(guest: "bob", $0) } }
        let timer = try #require(held.timers["hold"])
        let expired = try TestTurn(held.state, key: "a1", at: timer.due, message: timer.message)
        #expect(timer.due == now + 600 && expired.isDeleted)
        let refused = try TestTurn(Stool(), key: "a", at: now) { $0 }
        #expect(throws: SeatTaken.self) { try refused.reply }
    }

    private func turn(_ steps: Journal.Step...) throws -> TestTurn<Journal, Never> {
        try TestTurn(Journal(), key: "a", at: now, message: .init(steps: steps))
    }

    @Test("a test turn shows its sends by their receivers")
    func sends() throws {
        let turn = try turn(.send([.delete], to: "b"), .notify("n"), .send([], to: "c"))
        #expect(try turn.sends(to: Journal.self).map { "\($0.key)\($0.message.steps.count)" } == ["b1", "c0"])
        #expect(try turn.sends(to: Seat.self).isEmpty)
        let type = LedgerCounter.Message.self
        let notices = [
            turn.sends(toName: "n", of: type), turn.sends(toGroup: "n", of: type),
            turn.sends(toSingleton: "n", of: type), turn.sends(toName: "other", of: type),
        ]
        #expect(notices.map { $0.map { "\($0)" } } == [["add(1)"], ["add(2)"], ["add(3)"], []])
    }

    @Test("a test turn shows the timers that remain, and has the limits of a real turn")
    func timers() throws {
        let start = Journal.Step.start("t", milliseconds: 5, repeats: true, [])
        let started = try turn(.cancel("t"), start)
        let cancelled = try turn(start, .cancel("t"))
        let deleted = try turn(.append(1), .delete, start)
        #expect(started.timers["t"]?.interval == .milliseconds(5) && started.cancelledTimers.isEmpty)
        #expect(cancelled.timers.isEmpty && cancelled.cancelledTimers == ["t"])
        #expect(deleted.timers.isEmpty && deleted.state.entries.isEmpty)
        #expect(clusterFailure { try turn(.pad(bytes: 300 << 10)) } == .limit)
    }

    @Test("a test turn shows the jobs that it starts and cancels")
    func jobs() throws {
        let first = try TestTurn(Errands(), key: "a", at: now) { .start([Errand(name: "x"), Errand(name: "y")], $0) }
        let second = try TestTurn(first.state, key: "a", at: now) { .cancel("y", $0) }
        let jobs = try first.jobs(of: Errand.self)
        #expect(jobs.map(\.input.name) == ["x", "y"])
        #expect(try first.reply == jobs.map(\.id.key))
        #expect(jobs.map { second.cancels($0.id) } == [false, true])
    }

    @Test("a test turn shows whether its deletion cancels the jobs", arguments: [false, true])
    func deletion(keepsJobs: Bool) throws {
        let turn = try TestTurn(Errands(), key: "a", at: now) { .delete(keepsJobs: keepsJobs, $0) }
        #expect(turn.isDeleted && turn.cancelsJobs == !keepsJobs)
    }

    @Test("the localized description of an error is its text")
    func localizedDescription() {
        let errors: [any Error] = [
            ClusterError.noMajority, AskError.timeout, RemoteError(typeName: "A", text: "b"), JobFailure("c"),
        ]
        for error in errors { #expect(error.localizedDescription == "\(error)") }
    }

    @Test("a secret from a text has its UTF-8")
    func secret() { #expect(Secret("é") == Secret([0xc3, 0xa9])) }

    @Test("a seat keeps its guest and its error through an upgrade and a rollback")
    func deployment() throws {
        try RollingDeployment([Seat.self]).run { stage, cluster in
            let seats = try cluster.host(Seat.self)
            for seat in 0...stage { #expect(try await hold("a\(seat)", for: "ann", in: seats) == (seat == stage)) }
        }
    }
}
