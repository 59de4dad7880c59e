// The code of the tutorial "A durable bank".

import ConclaveCluster
import ConclaveSimulation
import Foundation
import Testing

private struct Account: DurableBehavior {
    static let kind = "account"
    static let comparesRetriedArguments = true
    enum Message: Codable {
        case credit(Int)
        case pay(Int, to: String, Reply<Bool>)
        case balance(Reply<Int>)
    }
    var balance = 100

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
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

private struct Bank: Sendable {
    let accounts: ActorRef<KeyedMessage<String, Account.Message>>

    init(_ cluster: ActorCluster) throws { accounts = try cluster.host(Account.self) }

    func pay(_ amount: Int, from: String, to: String, id: String) async throws -> Bool {
        try await retrying { try await accounts.ask(from, requestID: id) { .pay(amount, to: to, $0) } }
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
    let bank = try await Bank(ActorCluster(options, in: system))
    while let words = readLine()?.split(separator: " ").map(String.init) {
        if words.count == 4, let amount = Int(words[0]) {
            print(try await bank.pay(amount, from: words[1], to: words[2], id: words[3]) ? "paid" : "refused")
        } else {
            for name in words { print(name, try await bank.balance(of: name)) }
        }
    }
    await system.shutdown()
}

@Suite struct DurableTutorialTests {
    @Test(arguments: 1...3) func crashesLoseNoMoney(seed: UInt64) throws {
        let simulation = Simulation(seed: seed)
        let servers = try SimulatedActorCluster(simulation, servers: 3) { try Bank($0) }
        try simulation.advance(by: .seconds(3))
        let bank = try #require(servers.program(on: NodeID(1)))
        let balances = try simulation.run {
            var random = simulation.makeRandom()
            for round in 0..<4 {
                let victim = NodeID(UInt64(2 + round % 2))
                async let paid = bank.pay(10, from: "a\(round)", to: "bob", id: "order-\(round)")
                await simulation.sleep(for: .microseconds(Int.random(in: 0...3000, using: &random)))
                if Bool.random(using: &random) { servers.cutPower(victim) } else { servers.partition([victim]) }
                #expect(try await paid)
                servers.heal()
                try servers.restart(victim)
                await simulation.sleep(for: .seconds(5))
            }
            return try await [bank.balance(of: "a0"), bank.balance(of: "bob")]
        }
        #expect(balances == [90, 140])
    }

    @Test("the tutorial has fewer than 100 lines of code, and this file compiles them")
    func codeIsCompiled() throws {
        try expectExamples(of: "DurableBank", in: #filePath)
        let root = (0..<4).reduce(URL(filePath: #filePath)) { folder, _ in folder.deletingLastPathComponent() }
        let article = root.appending(path: "Sources/ConclaveCluster/ConclaveCluster.docc/DurableBank.md")
        let parts = try String(contentsOf: article, encoding: .utf8).components(separatedBy: "```")
        let lines = stride(from: 1, to: parts.count, by: 2).flatMap { parts[$0].split(separator: "\n") }
        let count = lines.count { $0 != "swift" }
        #expect(count < 100)
    }
}
