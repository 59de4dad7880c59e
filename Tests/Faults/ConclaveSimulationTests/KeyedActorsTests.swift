import Conclave
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@Suite(.admitted(.computing)) struct KeyedActorsTests {
    /// Saves its total when it ends and loads it when it starts.
    private struct Account: Behavior {
        enum Message {
            case add
            case close
            case total(Reply<Int>)
            /// Starts a timer, so that the actor is never idle.
            case stayAwake
        }
        let owner: String
        let saved: Saved
        private var total = 0

        init(_ owner: String, _ saved: Saved) {
            self.owner = owner
            self.saved = saved
        }

        mutating func started(_ context: borrowing Context<Message>) {
            total = saved.totals.withLock { $0[owner] ?? 0 }
            saved.starts.withLock { $0 += 1 }
        }

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch consume message {
            case .add: total += 1
            case .close: context.stop()
            case .total(let reply): reply(total)
            case .stayAwake: context.every(.seconds(10)) { .add }
            }
        }

        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
            saved.totals.withLock { $0[owner] = total }
        }
    }

    private final class Saved: Sendable {
        let totals = Mutex<[String: Int]>([:])
        let starts = Mutex(0)
    }

    private static let idleTime = Duration.milliseconds(100)

    private static func accounts(
        _ simulation: Simulation,
        _ saved: Saved
    ) throws -> ActorRef<KeyedMessage<String, Account.Message>> {
        let machine = try simulation.machine("bank") { _ in }
        return try machine.system.spawn("accounts") { KeyedActors(idleTime: idleTime) { Account($0, saved) } }
    }

    @Test("no message is lost while idle actors are stopped and started again", .proves("key-1"))
    func noLoss() throws {
        var starts = 0
        let seeds = testSeeds(count: testSize(quick: 20, full: 60))
        for seed in seeds {
            let simulation = Simulation(seed: seed)
            let saved = Saved()
            let accounts = try Self.accounts(simulation, saved)
            let owners = ["ann", "bob", "eve"]
            let totals = try simulation.run {
                var random = simulation.makeRandom()
                for _ in 0..<60 {
                    // Many messages arrive at the moment at which an actor is stopped.
                    await simulation.sleep(for: Self.idleTime * Int.random(in: 0...2, using: &random))
                    if Bool.random(using: &random) { accounts.send(.close, to: "ann") }
                    accounts.send(.add, to: owners.randomElement(using: &random) ?? "ann")
                }
                var totals = 0
                for owner in owners { totals += try await accounts.ask(owner) { .total($0) } }
                return totals
            }
            #expect(totals == 60, "seed \(seed)")
            starts += saved.starts.withLock { $0 }
        }
        #expect(starts > 3 * seeds.count)
    }

    @Test("idle actors are stopped, and busy ones continue with all messages", .proves("key-3"))
    func idle() throws {
        let simulation = Simulation(seed: 1)
        let saved = Saved()
        let accounts = try Self.accounts(simulation, saved)
        accounts.send(.add, to: "idle")
        accounts.send(.stayAwake, to: "busy")
        try simulation.settle()
        #expect(try simulation.run { try await accounts.keys() } == ["idle", "busy"])
        try simulation.advance(by: .seconds(25))
        #expect(try simulation.run { try await accounts.keys() } == ["busy"])
        #expect(try simulation.run { try await accounts.ask("busy") { .total($0) } } == 2)
        #expect(saved.starts.withLock { $0 } == 2)
    }

    @Test("if an actor cannot start, the ask has the reason and the next one tries again", .proves("key-1"))
    func failedStart() throws {
        struct NotFound: Error {}
        let simulation = Simulation(seed: 1)
        simulation.allowFailures { _, error in error is NotFound }
        let machine = try simulation.machine("bank") { _ in }
        let saved = Saved()
        let tries = Mutex(0)
        let accounts = try machine.system.spawn {
            KeyedActors(idleTime: Self.idleTime) { (owner: String) in
                defer { tries.withLock { $0 += 1 } }
                if tries.withLock({ $0 }) == 0 { throw NotFound() }
                return Account(owner, saved)
            }
        }
        let failure = #expect(throws: AskError.self) {
            try simulation.run { try await accounts.ask("ann") { .total($0) } }
        }
        guard case .stopped(.failed(let error)) = failure, error is NotFound else {
            Issue.record("\(String(describing: failure))")
            return
        }
        #expect(try simulation.run { try await accounts.ask("ann") { .total($0) } } == 0)
    }

    @Test("when keyed actors stop, each message is received or a dead letter, repeatably", .proves("key-1"))
    func stopped() throws {
        for seed in testSeeds(count: 10) {
            try Simulation.twice(seed: seed) { simulation in
                let saved = Saved()
                let system = try simulation.machine("bank") { _ in }.system
                system.onEvent { [weak simulation] in simulation?.note("\($0)") }
                let accounts = try system.spawn { KeyedActors(idleTime: Self.idleTime) { Account($0, saved) } }
                try simulation.run {
                    for number in 0..<40 { accounts.send(.add, to: "\(number / 5)") }
                    _ = try await accounts.keys()
                    accounts.stop()
                }
                try simulation.settle()
                #expect(saved.totals.withLock { $0.values.reduce(0, +) } + system.deadLetterCount == 40, "seed \(seed)")
            }
        }
    }
}
