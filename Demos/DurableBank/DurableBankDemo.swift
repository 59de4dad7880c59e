// Kills three servers in turns while they transfer money. Bank.swift has the service.

import ConclaveCluster
import ConclaveDemoSupport
import Foundation

@main
struct DurableBankDemo {
    static let ids: [UInt64] = [1, 2, 3]

    let demo: Demo
    let plan: Plan
    var servers: [UInt64: ChildProcess] = [:]

    static func main() async {
        let demo = Demo(
            "durable-bank",
            about: """
                Durable bank: three processes transfer money between 20 accounts. The demo kills each process in
                turn, and then all at once. No money is lost or made, and there is no database.
                """,
            options: ["transfers": 500],
            hidden: ["server": 0]
        )
        do {
            if let id = demo.numbers["server"], id > 0 { return try await Teller.run(NodeID(UInt64(id))) }
            var bank = try Self(demo)
            try bank.run()
        } catch {
            FileHandle.standardError.write(Data("demo-durable-bank failed: \(error)\n".utf8))
            exit(1)
        }
    }

    init(_ demo: Demo) throws {
        self.demo = demo
        plan = Plan(
            ports: Dictionary(
                uniqueKeysWithValues: try Self.ids.map { ($0, try reservePort { try RaftPort().number }) }
            ),
            directory: FileManager.default.temporaryDirectory.appending(path: "demo-durable-bank-\(UUID())")
        )
        try FileManager.default.createDirectory(at: plan.directory, withIntermediateDirectories: true)
    }

    mutating func run() throws {
        let total = Plan.names.count * Account().balance
        demo.part("Three processes open a bank with \(total) in all")
        for id in Self.ids { try start(id) }
        print("   their logs are in \(plan.directory.path)")
        try transfer()
        for id in Self.ids {
            demo.part("kill -9 of \(NodeID(id)) during the transfers")
            servers.removeValue(forKey: id)?.crash()
            try transfer()
            try start(id)
            try transfer()
        }

        demo.part("The transfers end")
        _ = try orderAll(.rest, answer: Done.self)
        let before = try audit()
        demo.expect(before.reduce(0, +) == total, "the sum is still \(total)")

        demo.part("kill -9 of all three")
        for server in servers.values { server.crash() }
        for id in Self.ids { try start(id) }
        demo.expect(try audit() == before, "each account has its balance again")
        for server in servers.values { server.crash() }
        try FileManager.default.removeItem(at: plan.directory)
    }

    private mutating func start(_ id: UInt64) throws {
        let server = try ChildProcess(server: id)
        try server.send(plan)
        servers[id] = server
        print("   \(NodeID(id)) starts with the pid \(server.pid)")
    }

    private func transfer() throws {
        let count = demo.numbers["transfers"] ?? 1
        let start = ContinuousClock.now
        _ = try orderAll(.transfer(count: count), answer: Done.self)
        print("   each of \(servers.count) servers has made \(count) more transfers after \((.now - start).text)")
    }

    private func audit() throws -> [Int] {
        let answers = try orderAll(.audit, answer: [Int].self)
        print("   balances: \(answers[0].map(String.init).joined(separator: " "))")
        demo.expect(Set(answers).count == 1, "all servers report these balances")
        return answers[0]
    }

    private func orderAll<Answer: Decodable>(_ order: Order, answer: Answer.Type) throws -> [Answer] {
        for server in servers.values { try server.send(order) }
        return try servers.values.map { try $0.receive(answer) }
    }
}
