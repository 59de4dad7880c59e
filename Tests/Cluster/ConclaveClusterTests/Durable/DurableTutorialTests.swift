// Examples of Sources/Manual/Durable/DurableBank.md

import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

private struct Account: DurableBehavior {
    static let kind = "account"
    enum Message: Codable {
        case credit(Int)
        case pay(Int, to: String, Reply<Bool>)
        case balance(Reply<Int>)
    }
    var balance = 100

    mutating func receive(_ message: Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .credit(let amount): balance += amount
        case .pay(let amount, let other, let reply):
            guard amount > 0, amount <= balance else { return reply(false) }
            balance -= amount
            try turn.send(.credit(amount), to: Account.self, key: other)
            reply(true)
        case .balance(let reply): reply(balance)
        }
    }
}

private nonisolated struct Bank: Sendable {
    @TaskLocal static var omitsRequestID = false
    let accounts: DurableRef<Account>

    init(_ cluster: ActorCluster) throws { accounts = try cluster.host(Account.self) }

    func pay(_ amount: Int, from: String, to: String, id: String) async throws -> Bool {
        if Self.omitsRequestID {
            try await retrying { try await accounts.ask(from) { .pay(amount, to: to, $0) } }
        } else {
            try await retrying { try await accounts.ask(from, requestID: id) { .pay(amount, to: to, $0) } }
        }
    }

    func balance(of name: String) async throws -> Int {
        try await retrying { try await accounts.ask(name) { .balance($0) } }
    }

    private func retrying<Value>(_ call: () async throws -> Value) async throws -> Value {
        for _ in 1..<100 {
            do { return try await call() } catch AskError.timeout {
                continue
            } catch let error as ClusterError where error.reason == .outcomeUnknown { continue }
        }
        return try await call()
    }
}

private func serve() async throws {
    let id = NodeID(UInt64(CommandLine.arguments.last ?? "") ?? 1)
    let peers = [NodeID(1): "127.0.0.1:7101", NodeID(2): "127.0.0.1:7102", NodeID(3): "127.0.0.1:7103"]
    let system = ActorSystem("bank")
    let options = ActorClusterOptions(id: id, peers: peers, directory: "data-\(id)")
    let cluster = try await ActorCluster(options, in: system)
    try await cluster.requireCompatibleTypes([Account.self])  // stops a build that cannot read the accounts
    let bank = try Bank(cluster)
    while let words = readLine()?.split(separator: " ").map(String.init) {
        if words.count == 4, let amount = Int(words[0]) {
            print(try await bank.pay(amount, from: words[1], to: words[2], id: words[3]) ? "paid" : "refused")
        } else {
            for name in words { print(name, try await bank.balance(of: name)) }
        }
    }
    await system.shutdown()
}

@Suite(.admitted(.realTime)) struct DurableTutorialTests {
    @Test func faultsLoseNoMoney() throws {
        try Simulation.explore(seeds: exampleSeeds(5)) { simulation in
            let servers = try SimulatedActorCluster(simulation, servers: 3) { try Bank($0) }
            servers.injectFaults(for: .seconds(20))
            try simulation.run {
                var paid = 0
                while paid < 8 {
                    await simulation.sleep(for: .seconds(2))
                    let bank = servers.program(on: servers.servers[paid % 3])
                    if (try? await bank?.pay(10, from: "ann", to: "bob", id: "order-\(paid)")) != nil { paid += 1 }
                }
            }
            try simulation.eventually("each order is paid once", within: .seconds(20)) {
                let bank = servers.program(on: NodeID(1))
                return try await [bank?.balance(of: "ann"), bank?.balance(of: "bob")] == [20, 180]
            }
        }
    }

    @Test("the tutorial's test fails without the request id")
    func withoutRequestID() throws {
        let failure = try #require(throws: ExplorationFailure.self) {
            try shrinkingOnlyInFullSize { try Bank.$omitsRequestID.withValue(true) { try faultsLoseNoMoney() } }
        }
        #expect("\(failure.cause)".contains("each order is paid once"), "\(failure)")
    }

    @Test("the tutorial has fewer than 100 lines of code")
    func length() throws {
        let article = repositoryRoot.appending(path: "Sources/Manual/Durable/DurableBank.md")
        let parts = try String(contentsOf: article, encoding: .utf8).components(separatedBy: "```")
        let lines = stride(from: 1, to: parts.count, by: 2).flatMap { parts[$0].split(separator: "\n") }
        let count = lines.count { $0 != "swift" }
        #expect(count < 100)
    }

    @Test("each payment happens once through an upgrade and a rollback")
    func deployment() throws {
        try RollingDeployment([Account.self]).run { stage, cluster in
            let bank = try Bank(cluster)
            for order in 0...stage { #expect(try await bank.pay(10, from: "ann", to: "bob", id: "order-\(order)")) }
            let balances = try await [bank.balance(of: "ann"), bank.balance(of: "bob")]
            #expect(balances == [90 - 10 * stage, 110 + 10 * stage])
        }
    }
}
