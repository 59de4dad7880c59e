// Kills three servers in turns while they charge and ship orders. Shop.swift has the service.

import ConclaveCluster
import ConclaveDemoSupport
import Foundation
import Synchronization

@main
struct ShopDemo {
    static let ids: [UInt64] = [1, 2, 3]

    let demo: Demo
    let plan: Plan
    let partners: UnreliablePartners
    var servers: [UInt64: Server] = [:]

    static func main() async {
        let demo = Demo(
            "shop",
            about: """
                Shop: orders on three processes reserve stock, are charged, and are refunded if shipping fails. The
                payment service is slow and fails at times, and the demo kills each process in turn. No order is
                charged twice. Each process has an inspector; --stay SECONDS keeps the shop open so that you can look.
                With --data, one server runs until you end it, and has troubles for you to repair.
                With --sqlite, a reader keeps the orders in a new database while it and the servers are killed.
                """,
            options: ["orders": 60, "stay": 1],
            hidden: ["server": 0],
            texts: [
                "customers": "NAME,...", "data": "DIR", "port": "7080", "name": "CLUSTER", "restore": "FILE",
                "sqlite": "FILE",
            ]
        )
        do {
            if let id = demo.numbers["server"], id > 0 { return try await ShopServer.run(NodeID(UInt64(id))) }
            if let directory = demo.texts["data"] { return try await TroubledShop.run(demo, directory: directory) }
            // A partner may answer a server that was just killed.
            signal(SIGPIPE, SIG_IGN)
            var shop = try Self(demo)
            if let path = demo.texts["sqlite"] { return try await shop.runWarehouse(at: path) }
            try await shop.run()
        } catch {
            FileHandle.standardError.write(Data("demo-shop failed: \(error)\n".utf8))
            exit(1)
        }
    }

    init(_ demo: Demo) throws {
        self.demo = demo
        partners = UnreliablePartners(hasFaults: demo.texts["sqlite"] == nil)
        func ports() throws -> [UInt64: UInt16] {
            Dictionary(uniqueKeysWithValues: try Self.ids.map { ($0, try reservePort { try RaftPort().number }) })
        }
        let directory = FileManager.default.temporaryDirectory.appending(path: "demo-shop-\(UUID())")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        plan = Plan(
            ports: try ports(),
            inspectorPorts: try ports(),
            password: try InspectorPassword(usualPath: directory.appending(path: "password").path),
            directory: directory,
            // The warehouse restarts each server at once, so it can afford a lease that lasts on a busy machine.
            lease: .seconds(demo.texts["sqlite"] == nil ? 1 : 5)
        )
    }

    mutating func run() async throws {
        demo.part("Three processes open a shop with \(Plan.items.count * Stock().count) things in stock")
        for id in Self.ids { try start(id) }
        var placed = 0
        var audit = Audit()
        for (round, victim) in Self.ids.enumerated() {
            let total = max(demo.numbers["orders"] ?? 1, 3) * (round + 1) / Self.ids.count
            guard let front = servers[victim % 3 + 1] else { continue }
            demo.part("\(total - placed) orders arrive, and then kill -9 of \(NodeID(victim))")
            try await front.ask(.watch(total - round))
            try await front.ask(.place(placed + 1..<total + 1))
            servers.removeValue(forKey: victim)?.process.crash()
            print("   \(NodeID(victim)) is dead")
            audit = try await front.ask(.audit(1..<total + 1)) ?? audit
            placed = total
            try start(victim)
        }
        judge(audit)
        if let seconds = demo.numbers["stay"], seconds > 1 { try await stayOpen(seconds, after: placed) }
        for server in servers.values where server.process.isRunning { server.process.crash() }
        try FileManager.default.removeItem(at: plan.directory)
    }

    /// Sells something each second, and restarts a server five seconds after its end.
    private mutating func stayOpen(_ seconds: Int, after placed: Int) async throws {
        demo.part("The shop stays open for \(seconds) s. Open an inspector, and kill a server if you like")
        print("   " + plan.password.advice)
        for id in Self.ids { printAddress(id) }
        let names = demo.texts["customers"]?.components(separatedBy: ",") ?? Customer.names
        try servers[Self.ids[0]]?.process.send(Command.registerCustomers(names))
        var secondsDown: [UInt64: Int] = [:]
        for second in 1...seconds {
            for id in Self.ids {
                secondsDown[id] = servers[id]?.process.isRunning == true ? 0 : secondsDown[id, default: 0] + 1
                if secondsDown[id] == 5 { try start(id) }
            }
            let front = Self.ids.first { secondsDown[$0] == 0 }.flatMap { servers[$0] }
            try? front?.process.send(Command.sell(placed + second))
            try await Task.sleep(for: .seconds(1))
        }
    }

    private func printAddress(_ id: UInt64) {
        guard let pid = servers[id]?.process.pid, let port = plan.inspectorPorts[id] else { return }
        print("   \(NodeID(id)) has the pid \(pid), and its inspector at http://127.0.0.1:\(port)/")
        fflush(nil)
    }

    mutating func start(_ id: UInt64) throws {
        let process = try ChildProcess(server: id)
        try process.send(plan)
        servers[id] = Server(process, partners)
        printAddress(id)
    }

    private func judge(_ audit: Audit) {
        demo.part("The verdict")
        let books = partners.books.withLock { $0 }
        let orders = audit.steps.enumerated().map { (step: $1, record: books.record(of: "\($0 + 1)")) }
        func count(_ step: Order.Step) -> Int { audit.steps.count { $0 == step } }
        print("   \(count(.shipped)) orders were shipped, \(count(.failed)) failed, \(count(.soldOut)) were sold out")
        print("   \(books.chargeCalls) calls made \(books.chargeCount) charges; \(books.refundCount) were refunded")
        print("   \(Plan.customers[0])'s latest orders: \(audit.latestOrders.joined(separator: ", "))")
        let own = (1...orders.count).filter { $0.isMultiple(of: Plan.customers.count) }
        demo.expect(audit.latestOrders == own.suffix(20).reversed().map(String.init), "the list lacks no order")
        demo.expect(orders.allSatisfy { $0.record.charged <= 1 }, "each order was charged once or not at all")
        demo.expect(
            orders.allSatisfy { ($0.record.paid, $0.record.shipped) == ($0.step == .shipped ? (1, 1) : (0, 0)) },
            "each shipped order is paid, and no other"
        )
        demo.expect(audit.stock + count(.shipped) == Plan.items.count * Stock().count, "the stock adds up")
    }
}

/// Answers after up to 400 ms. One call in ten fails before its effect, and another one after it.
final class UnreliablePartners: Sendable {
    let books = Mutex(Books())
    private let hasFaults: Bool

    init(hasFaults: Bool) { self.hasFaults = hasFaults }

    func handle(_ call: PartnerCall) async -> PartnerAnswer {
        guard hasFaults else { return books.withLock { $0.handle(call) } }
        let luck = Int.random(in: 0..<10)
        let answer = luck == 0 ? .unavailable : books.withLock { $0.handle(call) }
        try? await Task.sleep(for: .milliseconds(Int.random(in: 100...400)))
        return luck == 1 ? .unavailable : answer
    }
}

/// A server's process. A thread passes its calls to the partners.
struct Server {
    private struct Ended: Error {}

    let process: ChildProcess
    private let answers: AsyncStream<Audit?>

    init(_ process: ChildProcess, _ partners: UnreliablePartners) {
        let (answers, continuation) = AsyncStream.makeStream(of: Audit?.self)
        self.process = process
        self.answers = answers
        Thread.detachNewThread {
            while let event = try? process.receive(Event.self) {
                switch event {
                case .answer(let audit): continuation.yield(audit)
                case .partnerCall(let number, let call):
                    Task { try? process.send(Command.partnerAnswer(call: number, await partners.handle(call))) }
                }
            }
            continuation.finish()
        }
    }

    @discardableResult
    func ask(_ command: Command) async throws -> Audit? {
        try process.send(command)
        return try await nextAnswer()
    }

    @discardableResult
    func nextAnswer() async throws -> Audit? {
        for await answer in answers { return answer }
        throw Ended()
    }
}
