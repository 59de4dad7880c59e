// Examples of Sources/Manual/Durable/DurableActors.md

import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Synchronization
import Testing

private struct Account: DurableBehavior {
    static let kind = "account"
    enum Message: Codable {
        case credit(Int)
        case pay(Int, to: String, Reply<Bool>)
    }
    var balance = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .credit(let amount): balance += amount
        case .pay(let amount, let other, let reply):
            guard amount <= balance else { return reply(false) }
            balance -= amount
            try turn.send(.credit(amount), to: Account.self, key: other)
            reply(true)
        }
    }
}

private struct Session: DurableBehavior {
    static let kind = "session"
    enum Message: Codable { case visit, expire }
    var visits = 0

    mutating func receive(_ message: Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .visit:
            visits += 1
            try turn.startTimer("idle", after: .seconds(1800), send: .expire)
        case .expire: turn.delete()
        }
    }
}

private struct Report: DurableBehavior {
    static let kind = "report"
    enum Message: Codable { case begin, midnight }

    mutating func receive(_ message: Message, _ turn: inout Turn<Self>) throws {
        if case .midnight = message { try turn.log("a day has ended") }
        let day = (turn.now.timeIntervalSince1970 / 86_400).rounded(.down)
        try turn.startTimer("daily", at: Date(timeIntervalSince1970: (day + 1) * 86_400), send: .midnight)
    }
}

/// The examples of the article "Durable actors".
@Suite(.admitted(.realTime)) struct DurableArticleTests {
    private func start(in system: ActorSystem) async throws -> Bool {
        let cluster = try await ActorCluster(directory: "bank-data", in: system)
        let accounts = try cluster.host(Account.self)
        accounts.send(.credit(20), to: "ann")
        let paid = try await accounts.ask("ann") { .pay(5, to: "bob", $0) }
        return paid
    }

    private func grow(in system: ActorSystem, secret: Secret) async throws {
        let options = ActorClusterOptions(
            address: "bank-1:7101",
            secret: secret,
            directory: "bank-data",
            isNewCluster: false
        )
        let cluster = try await ActorCluster(options, in: system)
        try await cluster.add(NodeID(2), at: "bank-2:7101")
        try await cluster.add(NodeID(3), at: "bank-3:7101")
    }

    private func restore(_ path: String, into directory: String) -> ActorClusterOptions {
        var options = ActorClusterOptions(directory: directory, isNewCluster: false)
        options.id = NodeID(2)
        options.peers = [NodeID(2): "127.0.0.1:0"]
        options.name = "bank-2"
        options.restoreFrom = path
        return options
    }

    @Test("the article's requests and operations work in a simulation")
    func simulated() throws {
        let simulation = Simulation(seed: 7)
        let bank = try SimulatedActorCluster(simulation, servers: 3) { try $0.host(Account.self) }
        try simulation.advance(by: .seconds(2))
        bank.kill(NodeID(1))
        let accounts = try #require(bank.program(on: NodeID(2)))
        let cluster = try #require(bank.cluster(on: NodeID(2)))
        try simulation.advance(by: .seconds(2))
        try simulation.run {
            try cluster.host(Session.self).send(.visit, to: "ann")
            accounts.send(.credit(20), to: "ann")
            for _ in 0..<2 {
                let paid = try await accounts.ask("ann", requestID: "order-17") { .pay(5, to: "bob", $0) }
                #expect(paid)
            }
            // An actor's retry with the same id does not pay again.
            let payer = try cluster.system.spawn { Payer(accounts: accounts) }
            #expect(try await payer.ask { .pay($0) })
            let directory = cluster.durableActors
            let keys = try await directory.keys(of: "account", prefix: "a")
            let ann = try await directory.actor("ann", of: "account")
            for message in try await directory.setAsideMessages() { try await directory.retry(message) }
            var rich: [String] = []
            for try await account in directory.scan(Account.self) where account.state.balance > 10 {
                rich.append(account.key)
            }
            #expect(keys == ["ann"] && rich == ["ann"])
            #expect(ann.stateJSON == #"{"balance":15}"#)
        }
    }

    @Test("the article's daily timer fires once at midnight")
    func midnight() throws {
        let simulation = Simulation(seed: 7)
        let ledger = CounterLedger()
        let servers = try SimulatedActorCluster(simulation, servers: 1) { cluster in
            cluster.system.onLog { line in ledger.content.withLock { $0.lines.append(line.text) } }
            try cluster.host(Report.self).send(.begin, to: "sales")
        }
        servers.setClockShift(of: NodeID(1), seconds: 86_385)
        for expected in [0, 1, 1] {
            try simulation.advance(by: .seconds(9))
            #expect(ledger.now.lines.count { $0.hasSuffix("a day has ended") } == expected)
        }
    }

    // Real sockets and files. The lease is long, so that a busy machine changes nothing. With another id, the
    // restored server does not wait for the old one's lease.
    @Test("a cluster starts from a directory, and another one from its backup", .proves("durable-21"))
    func backup() async throws {
        let temporary = try TemporaryDirectory.created()
        let root = temporary.path
        let path = root + "/backup"
        let patience = Duration.seconds(120)
        for isRestored in [false, true] {
            var options =
                isRestored
                ? restore(path, into: root + "/2") : ActorClusterOptions(directory: root + "/1", isNewCluster: true)
            options.lease = .seconds(20)
            let system = ActorSystem("bank", workers: 2)
            let cluster = try await ActorCluster(options, in: system)
            let accounts = try cluster.host(Account.self)
            if !isRestored { accounts.send(.credit(7), to: "ann") }
            let paid = try await accounts.ask("ann", timeout: patience) { .pay(isRestored ? 2 : 5, to: "bob", $0) }
            #expect(paid)
            if !isRestored { try await cluster.saveBackup(to: path, timeout: patience) }
            await system.shutdown()
        }
    }

    @Test("sessions and the daily timer continue through an upgrade and a rollback")
    func deployment() throws {
        let days = SharedValue(0)
        let deployment = try RollingDeployment([Session.self, Report.self]) { cluster in
            cluster.system.onLog { if $0.text.hasSuffix("a day has ended") { days.value += 1 } }
        }
        try deployment.run { stage, cluster in
            if stage == 0 { try cluster.host(Report.self).send(.begin, to: "sales") }
            try cluster.host(Session.self).send(.visit, to: "ann")
            deployment.setClocks(days: stage)
            await deployment.simulation.sleep(for: .seconds(5))
            var visits: [Int] = []
            for try await session in cluster.durableActors.scan(Session.self) { visits.append(session.state.visits) }
            #expect(visits == [stage + 1] && days.value == stage)
            #expect(try await cluster.durableActors.actor("ann", of: "session").timers == ["idle"])
        }
    }

    @Test("a cluster grows, and replaces a lost disk, during a rollback and an upgrade")
    func deployedGrowth() throws {
        let simulation = Simulation(seed: 1)
        let isUpgraded = SharedValue(true)
        let servers = try SimulatedActorCluster(simulation, servers: 1) { cluster in
            try isUpgraded.value ? cluster.host(NextBuild<Account>.self) : cluster.host(Account.self)
        }
        func restart(_ id: NodeID, alone: Bool = false) throws {
            try simulation.run { await servers.stop(id) }
            servers.setRunsAlone(id, alone)
            try servers.restart(id)
            try simulation.eventually("the server runs", within: .seconds(30)) { servers.program(on: id) != nil }
        }
        func addServer(through member: ActorCluster) throws {
            let joining = try servers.startJoiningServer()
            try simulation.run { try await member.add(joining.id, at: joining.address) }
            try simulation.advance(by: .seconds(3))
        }
        /// Repeats the earlier payments, and returns the stored state.
        func pay(_ number: Int, through id: NodeID) throws -> [String: Int] {
            let cluster = try #require(servers.cluster(on: id))
            let accounts = try #require(servers.program(on: id))
            let json = try simulation.run {
                if number == 1 { accounts.send(.credit(20), to: "ann") }
                for id in 1...number {
                    _ = try await accounts.ask("ann", requestID: "\(id)") { .pay(5, to: "bob", $0) }
                }
                return try await cluster.durableActors.actor("ann", of: "account").stateJSON
            }
            return try JSONDecoder().decode([String: Int].self, from: Data((json ?? "").utf8))
        }
        try simulation.advance(by: .seconds(1))
        try restart(NodeID(1), alone: true)
        #expect(try pay(1, through: NodeID(1)) == ["balance": 15, "addedTurns": 2])

        try restart(NodeID(1))
        isUpgraded.value = false
        let founder = try #require(servers.cluster(on: NodeID(1)))
        for _ in 2...3 { try addServer(through: founder) }
        servers.kill(NodeID(1))
        try simulation.advance(by: .seconds(4))
        #expect(try pay(2, through: NodeID(2)) == ["balance": 10, "addedTurns": 2])

        isUpgraded.value = true
        let survivor = try #require(servers.cluster(on: NodeID(2)))
        try simulation.run { try await survivor.remove(NodeID(1)) }
        try addServer(through: survivor)
        for id in [NodeID(2), NodeID(3)] { try restart(id) }
        #expect(try pay(3, through: NodeID(4)) == ["balance": 5, "addedTurns": 3])
    }
}

private struct Payer: Behavior {
    enum Message { case pay(Reply<Bool>), paid(Result<Bool, any Error>) }
    let accounts: ActorRef<KeyedMessage<String, Account.Message>>
    var caller: Reply<Bool>?

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch message {
        case .pay(let reply):
            caller = reply
            context.ask(accounts, key: "ann", requestID: "order-17", { .pay(5, to: "bob", $0) }) { .paid($0) }
        case .paid(let result): caller?(try result.get())
        }
    }
}
