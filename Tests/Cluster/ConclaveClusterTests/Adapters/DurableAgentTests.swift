// Examples of Sources/Manual/Durable/DurableAgents.md

import ConclaveActorSimulation
import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Synchronization
import Testing

private struct Library: DurableAgentState {
    static let kind = "library"
    static let functions: [any AgentFunction<Library>.Type] = [Lend.self]
    var readers: [String: String] = [:]
}

private struct Lend: AgentFunction {
    static let name = "lend"
    let book: String, reader: String

    func callAsFunction(_ library: inout Library) -> Bool {
        guard library.readers[book] == nil else { return false }
        library.readers[book] = reader
        return true
    }
}

private struct Reservation: DurableBehavior {
    static let kind = "reservation"
    enum Message: Codable { case due }

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        try turn.cast(Lend(book: "Persuasion", reader: turn.key), to: "city")
    }
}

private struct Purse: DurableAgentState {
    struct Overdrawn: Error, Codable, Equatable { let missing: Int }

    static let kind = "purse"
    static let functions: [any AgentFunction<Purse>.Type] = [Earn.self, Spend.self, Report.self]
    static let declaredErrors = [DeclaredError(Overdrawn.self, as: "overdrawn")]
    var coins = 10
}

private struct Earn: AgentFunction {
    static let name = "earn"
    let coins: Int

    func callAsFunction(_ purse: inout Purse) -> Int {
        purse.coins += coins
        return purse.coins
    }
}

/// Throws after it has changed the state.
private struct Spend: AgentFunction {
    static let name = "spend"
    let coins: Int

    func callAsFunction(_ purse: inout Purse) throws(Purse.Overdrawn) -> Int {
        purse.coins -= coins
        guard purse.coins >= 0 else { throw Purse.Overdrawn(missing: -purse.coins) }
        return purse.coins
    }
}

/// Only an agent that is not durable can take it.
private struct Report: AgentFunction {
    static let name = "report"
    let listener: ActorRef<Int>

    func callAsFunction(_ purse: inout Purse) -> Done { Done() }
}

/// Not registered.
private struct Steal: AgentFunction {
    static let name = "steal"

    func callAsFunction(_ purse: inout Purse) -> Done { Done() }
}

/// Not registered, and has kept the name of `Earn`.
private struct Lose: AgentFunction {
    static let name = "earn"
    let coins: Int

    func callAsFunction(_ purse: inout Purse) -> Int { purse.coins - coins }
}

private struct Gambler: DurableBehavior {
    static let kind = "gambler"

    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) throws { try turn.cast(Lose(coins: 1), to: "a") }
}

/// Stores a cast that throws, and then one that does not.
private struct Shopper: DurableBehavior {
    static let kind = "shopper"
    enum Message: Codable { case shop }

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        try turn.cast(Spend(coins: 100), to: turn.key)
        try turn.cast(Earn(coins: 1), to: turn.key)
    }
}

private struct Twins: DurableAgentState {
    struct Function: AgentFunction {
        static let name = "twin"

        func callAsFunction(_ state: inout Twins) -> Done { Done() }
    }

    static let kind = "twins"
    static let functions: [any AgentFunction<Twins>.Type] = [Function.self, Function.self]
}

@Suite(.admitted(.realTime)) struct DurableAgentTests {
    @Test("the guide's examples run")
    func examples() throws {
        let pair = try ServerPair()
        let cluster = pair.home
        let system = cluster.system
        try pair.simulation.run {
            let library = try cluster.agent(Library.self, key: "city")
            let isLent = try await library.call(Lend(book: "Emma", reader: "Ann"), requestID: "loan-17")
            #expect(isLent)

            try cluster.host(Reservation.self).send(.due, to: "Bob")
            let reader = try await library.state().readers["Emma"]
            for try await state in library.states() where state.readers.count > 1 { break }
            #expect(reader == "Ann")
            #expect(try await library.state().readers["Persuasion"] == "Bob")

            let libraries = try cluster.reference(to: Library.self)
            try await libraries.sendWhenRoom(.to("city", DurableAgentCall(Lend(book: "Emma", reader: "Bob"))))

            let local = Agent(Library(), in: system)
            let isLentHere = try await local.call(Lend(book: "Emma", reader: "Ann"))
            #expect(isLentHere)
        }
    }

    @Test("an agent keeps its state and its request ids when its servers fail", .proves("function-2"))
    func survives() throws {
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: 3) { try $0.agent(Purse.self, key: "ann") }
        func earn(_ coins: Int, id: String, through server: UInt64) throws -> Int {
            try simulation.advance(by: .seconds(3))
            let purse = try #require(servers.program(on: NodeID(server)))
            return try simulation.run { try await purse.call(Earn(coins: coins), requestID: id) }
        }
        #expect(try earn(5, id: "first", through: 1) == 15)
        servers.kill(NodeID(1))
        #expect(try earn(1, id: "second", through: 2) == 16)
        for id in servers.servers { servers.cutPower(id) }
        for id in servers.servers { try servers.restart(id) }
        #expect(try earn(5, id: "first", through: 3) == 15)
        #expect(clusterFailure { try earn(6, id: "first", through: 3) } == .requestIDReused)
        #expect(try servers.state(of: Purse.self, key: "ann")?.coins == 16)
    }

    @Test("agents begin with init(), differ by key, and are read and watched on any server", .proves("function-2"))
    func keysAndReads() throws {
        let pair = try ServerPair()
        try pair.simulation.run {
            let ann = try pair.home.agent(Purse.self, key: "ann")
            let far = try pair.away.reference(toAgent: Purse.self, key: "ann")
            var states = far.states().makeAsyncIterator()
            #expect(try await states.next()?.coins == 10)
            #expect(try await ann.call(Earn(coins: 1)) == 11)
            #expect(try await states.next()?.coins == 11)
            far.cast(Earn(coins: 1))
            #expect(try await far.call(Earn(coins: 1)) == 13)
            let turns = pair.home.status.turns
            #expect(try await ann.state().coins == 13)
            #expect(try await far.wait { $0.coins == 13 }.coins == 13)
            #expect(try await pair.home.agent(Purse.self, key: "bob").state().coins == 10)
            #expect(pair.home.status.turns == turns)
            #expect(try await pair.away.durableActors.kinds().first?.shards[pair.away.id] == nil)
        }
    }

    @Test("a function that throws changes nothing and keeps no id; a cast logs it", .proves("function-2"))
    func throwing() throws {
        let pair = try ServerPair()
        let lines = Mutex<[String]>([])
        pair.away.system.onLog(from: .warning) { line in lines.withLock { $0.append(line.text) } }
        try pair.simulation.run {
            _ = try pair.home.agent(Purse.self, key: "ann")
            let purse = try pair.away.reference(toAgent: Purse.self, key: "ann")
            await #expect(throws: Purse.Overdrawn(missing: 2)) {
                try await purse.call(Spend(coins: 12), requestID: "1")
            }
            purse.cast(Spend(coins: 11))
            purse.cast(Report(listener: try Probe<Int>(in: pair.away.system).ref))
            #expect(try await purse.call(Earn(coins: 2)) == 12)
            #expect(try await purse.call(Spend(coins: 12), requestID: "1") == 0)
            #expect(lines.withLock { $0.count { $0.contains("a function for the agent") } } == 2)
        }
    }

    @Test("a burst of casts arrives", .proves("durable-34"))
    func burstOfCasts() throws {
        let pair = try ServerPair()
        let purse = try pair.home.agent(Purse.self, key: "ann")
        for _ in 0..<10_003 { purse.cast(Earn(coins: 1)) }
        #expect(try pair.simulation.run { try await purse.call(Earn(coins: 0), timeout: .seconds(60)) } == 10_013)
    }

    @Test("a cast that finds no room is logged, with one warning", .proves("function-2"))
    func castWithoutRoom() throws {
        let pair = try ServerPair {
            $0.durable.routerLimit = 20
            $0.durable.keyLimitBytes = 10_000
        }
        let log = AgentLog(pair.away.system)
        let purse = try pair.away.reference(toAgent: Purse.self, key: "ann")
        for _ in 0..<200 { purse.cast(Earn(coins: 1)) }
        #expect(log.levels(of: #""ann" failed: too many messages wait"#).prefix(3) == [.warning, .debug, .debug])
    }

    @Test("an agent works although the program has stopped the reference of its kind")
    func stoppedReference() throws {
        let pair = try ServerPair()
        try pair.home.host(Purse.self).stop()
        let purse = try pair.home.agent(Purse.self, key: "ann")
        #expect(try pair.simulation.run { try await purse.call(Earn(coins: 1)) } == 11)
    }

    @Test("a cast after its server has stopped is logged", .proves("function-2"))
    func castAfterStop() throws {
        let pair = try ServerPair()
        let log = AgentLog(pair.away.system)
        let purse = try pair.away.reference(toAgent: Purse.self, key: "ann")
        try pair.simulation.run { await pair.away.stop() }
        purse.cast(Earn(coins: 1))
        #expect(log.levels(of: #""purse" "ann" failed: it is discarded"#) == [.warning])
    }

    @Test("a cast whose owner crashes is not logged as failed", .proves("function-2"))
    func castWithUnknownOutcome() throws {
        let pair = try ServerPair()
        let log = AgentLog(pair.away.system)
        _ = try pair.home.agent(Purse.self, key: "ann")
        let purse = try pair.away.reference(toAgent: Purse.self, key: "ann")
        _ = try pair.simulation.run { try await purse.call(Earn(coins: 1)) }
        purse.cast(Earn(coins: 1))
        pair.servers.kill(pair.home.id)
        try pair.simulation.advance(by: .seconds(10))
        #expect(log.levels(of: #""ann" may or may not have run"#) == [.warning])
    }

    @Test("errors and refusals each cause one warning in 30 s", .proves("function-1", "function-2"))
    func warningLimits() throws {
        let pair = try ServerPair()
        let owner = AgentLog(pair.home.system)
        let sender = AgentLog(pair.away.system)
        _ = try pair.home.agent(Purse.self, key: "ann")
        let purse = try pair.away.reference(toAgent: Purse.self, key: "ann")
        func fail() throws {
            purse.cast(Spend(coins: 100))
            purse.cast(Steal())
            _ = try pair.simulation.run { try await purse.call(Earn(coins: 1)) }
        }
        try fail()
        try fail()
        try pair.simulation.advance(by: .seconds(30))
        try fail()
        for log in [owner, sender] {
            #expect(log.levels(of: "Overdrawn") == [.warning, .debug, .warning])
            #expect(log.levels(of: "steal") == [.warning, .debug, .warning])
        }
    }

    @Test("a function that cannot be encoded is logged only if it has no caller", .proves("function-2"))
    func unencodable() throws {
        let pair = try ServerPair()
        let log = AgentLog(pair.home.system)
        try pair.simulation.run {
            let purse = try pair.home.agent(Purse.self, key: "ann")
            let report = Report(listener: try Probe<Int>(in: pair.home.system).ref)
            await #expect(throws: ClusterError.self) { try await purse.call(report) }
            #expect(log.levels(of: "a function for the agent").isEmpty)
            try pair.home.reference(to: Purse.self).send(DurableAgentCall(report), to: "ann")
            _ = try await purse.call(Earn(coins: 1))
            purse.cast(report)
            #expect(log.levels(of: "a function for the agent") == [.warning, .debug])
            #expect(log.levels(of: "backpressure").isEmpty)
        }
    }

    @Test("a stored cast that throws holds up later ones until it is set aside")
    func storedCastThrows() throws {
        let pair = try ServerPair()
        pair.simulation.allowFailures { path, error in path == "purse/ann" && "\(error)".contains("Overdrawn") }
        let purse = try pair.home.agent(Purse.self, key: "ann")
        try pair.home.host(Shopper.self).send(.shop, to: "ann")
        try pair.simulation.advance(by: .seconds(5))
        try pair.simulation.run { () async throws in
            #expect(await clusterReason { _ = try await purse.state(timeout: .seconds(1)) } == .timeout)
            #expect(try await purse.call(Earn(coins: 0)) == 10)
            try await purse.wait(timeout: .seconds(20)) { $0.coins == 11 }
            #expect(try await pair.home.durableActors.setAsideMessages().count == 1)
        }
    }

    @Test("a test turn shows the functions that it has cast")
    func castFunctions() throws {
        let sends = try TestTurn(Shopper(), key: "ann", at: Date(), message: .shop).sends(to: Purse.self)
        #expect(sends.map { ($0.message.function as? Spend)?.coins } == [100, nil])
    }

    @Test("a request id belongs to one function", .proves("function-2"))
    func reusedID() throws {
        let pair = try ServerPair()
        try pair.simulation.run {
            let purse = try pair.home.agent(Purse.self, key: "ann")
            #expect(try await purse.call(Earn(coins: 1), requestID: "1") == 11)
            #expect(
                await clusterReason { _ = try await purse.call(Spend(coins: 1), requestID: "1") } == .requestIDReused
            )
        }
    }

    @Test("an empty key and two functions of one name are refused at once")
    func mistakes() async throws {
        let cluster = try ServerPair().home
        #expect(await clusterReason { _ = try cluster.agent(Purse.self, key: "") } == .invalid)
        #expect(await clusterReason { _ = try cluster.agent(Twins.self, key: "a") } == .invalid)
        #expect(await clusterReason { try cluster.host(Twins.self) } == .invalid)
    }

    @Test("an operator sees the state, and runs a function from JSON")
    func operating() throws {
        let pair = try ServerPair()
        let cluster = pair.home
        try pair.simulation.run {
            _ = try cluster.agent(Purse.self, key: "ann")
            func send(_ json: String, id: String) async throws -> [String?] {
                try await cluster.durableRepairs.send(json, to: "ann", of: "purse", requestID: id).answers.map(\.json)
            }
            #expect(try await send(#"{"earn":{"arguments":{"coins":5}}}"#, id: "1") == ["15"])
            for json in [#"{"earn":{"arguments":{"coins":5,"dryRun":true}}}"#, #"{"steal":{"arguments":{}}}"#, "{}"] {
                #expect(await clusterReason { _ = try await send(json, id: "2") } == .invalid)
            }
            #expect(try await cluster.durableActors.actor("ann", of: "purse").stateJSON == #"{"coins":15}"#)
        }
    }

    @Test("a backup has an agent's state and its request ids", .proves("function-2"), .timeLimit(.minutes(5)))
    func backup() async throws {
        let temporary = try TemporaryDirectory.created()
        let folder = temporary.url
        let path = folder.appending(path: "backup").path
        for name in ["first", "restored"] {
            let system = ActorSystem(name, failureOutput: .none)
            var options = ActorClusterOptions(directory: folder.appending(path: name).path)
            options.name = name
            if name == "restored" { options.restoreFrom = path }
            let cluster = try await ActorCluster(options, in: system)
            let purse = try cluster.agent(Purse.self, key: "ann")
            #expect(try await purse.state(timeout: .seconds(120)).coins == (name == "first" ? 10 : 15))
            #expect(try await purse.call(Earn(coins: 5), requestID: "1", timeout: .seconds(120)) == 15)
            if name == "first" { try await cluster.saveBackup(to: path, timeout: .seconds(120)) }
            await system.shutdown()
        }
    }

    @Test("a test turn runs a function, and a story shows it as it is written")
    func testing() throws {
        let turn = try TestTurn(Purse(), key: "ann", at: Date()) { DurableAgentCall(Earn(coins: 5), reply: $0) }
        #expect(turn.state.coins == 15)
        #expect(try turn.reply == 15)
        #expect(messageText(DurableAgentCall(Earn(coins: 5))) == "Earn(coins: 5)")
    }

    @Test("a local agent takes the same functions, under its own error mode", .proves("function-4"))
    func localAgent() throws {
        let pair = try ServerPair()
        pair.simulation.allowFailures { _, error in error is Purse.Overdrawn }
        try pair.simulation.run { () async throws in
            let purse = Agent(Purse(), in: pair.home.system)
            purse.cast(Earn(coins: 2))
            purse.cast(Spend(coins: 1))
            await #expect(throws: Purse.Overdrawn(missing: 1)) { try await purse.call(Spend(coins: 12)) }
            #expect(try await purse.call(Earn(coins: 1)) == 12)
            purse.cast(Spend(coins: 20))
            #expect(await !purse.settled())
            #expect(purse.failure is Purse.Overdrawn && purse.snapshot.coins == 12)
        }
    }

    @Test("the guide's calls and casts work through an upgrade and a rollback")
    func deployment() throws {
        try RollingDeployment([Library.self, Reservation.self]).run { stage, cluster in
            let library = try cluster.agent(Library.self, key: "city")
            for book in (0...stage).map(String.init) {
                #expect(try await library.call(Lend(book: book, reader: "Ann"), requestID: book))
            }
            let json = #"{"lend":{"arguments":{"book":"\#(stage)","reader":"Ann"}}}"#
            try await cluster.durableRepairs.send(json, to: "town", of: "library", requestID: "\(stage)")
            let call = DurableAgentCall(Lend(book: "second \(stage)", reader: "Bob"))
            try await cluster.reference(to: Library.self).sendWhenRoom(.to("town", call))
            _ = try await cluster.wait(for: Library.self, key: "town") { $0.readers.count == 2 * stage + 2 }
            guard stage >= 3 else { return }
            try cluster.host(Reservation.self).send(.due, to: "reader \(stage)")
            let state = try await library.wait { $0.readers["Persuasion"] == "reader 3" }
            #expect(state.readers.count == stage + 2)
        }
    }

    @Test("a function with the name of another one is refused on each path", .proves("function-5"))
    func borrowedName() throws {
        let pair = try ServerPair()
        let log = AgentLog(pair.away.system)
        try pair.simulation.run {
            let purses = try [
                pair.home.agent(Purse.self, key: "ann"), pair.away.reference(toAgent: Purse.self, key: "ann"),
            ]
            for purse in purses {
                #expect(await clusterReason { _ = try await purse.call(Lose(coins: 1)) } == .invalid)
                #expect(await clusterReason { _ = try await purse.call(Lose(coins: 1), requestID: "1") } == .invalid)
                purse.cast(Lose(coins: 1))
                #expect(try await purse.call(Earn(coins: 0)) == 10)
            }
            #expect(log.levels(of: "a function for the agent") == [.warning])
            try await pair.home.register(pair.home.system.spawn { RemoteAgent(Purse()) }, as: "purse")
            let remote = try await pair.away.find("purse", of: AgentCall<Purse>.self)
            let error = await #expect(throws: (any Error).self) { try await remote.call(Lose(coins: 1)) }
            #expect(String(describing: error).contains("Rename it"))
            remote.cast(Lose(coins: 1))
            #expect(try await remote.call(Earn(coins: 0)) == 10)
        }
        #expect(throws: ClusterError.self) { try TestTurn(Gambler(), key: "ann", at: Date(), message: Done()) }
    }
}
