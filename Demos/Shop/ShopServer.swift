// One of the three processes. It talks to the demo through its standard streams, and ends when its input closes.

import ConclaveCluster
import ConclaveDemoSupport
import ConclaveInspector
import Foundation

/// What the demo tells a server first.
struct Plan: Codable {
    static let items = ["kettle", "lamp", "radio"]
    static let customers = ["ann", "bob"]

    let ports: [UInt64: UInt16]
    let inspectorPorts: [UInt64: UInt16]
    let password: InspectorPassword
    let directory: URL
    let lease: Duration
}

/// What the demo tells a server afterwards.
enum Command: Codable {
    /// Answered when these orders are acknowledged.
    case place(Range<Int>)
    /// Prints the steps of an order from now on. Answered when it has printed the first.
    case watch(Int)
    /// Answered with an `Audit`, when these orders are finished.
    case audit(Range<Int>)
    /// Restocks an item and orders it. Not answered, and not repeated if it fails.
    case sell(Int)
    /// The first one gets a greeting, whose job keeps failing. Not answered.
    case registerCustomers([String])
    /// Copies the orders into a database from now on. Answered when that is current. It is answered again when it has
    /// written the key `stopsAt`, and then stays within that transaction.
    case copy(to: String, stopsAt: String?)
    /// Answered when the order is deleted.
    case delete(Int)
    /// Answered with the `Audit.rows` of all orders.
    case list
    case partnerAnswer(call: Int, PartnerAnswer)
}

/// What a server tells the demo.
enum Event: Codable {
    case answer(Audit?)
    case partnerCall(Int, PartnerCall)
}

struct Audit: Codable {
    var steps: [Order.Step] = []
    var stock = 0
    /// The first customer's latest orders.
    var latestOrders: [String] = []
    var rows: [[String?]] = []
}

actor ShopServer: Partners {
    private struct Unavailable: Error {}

    private let cluster: ActorCluster
    private let lists: OrderLists
    private var lastCall = 0
    private var calls: [Int: AsyncStream<PartnerAnswer>.Continuation] = [:]
    private var watcher: Task<Void, any Error>?

    /// Standard input closes when the demo ends, even by `kill -9`. So no server and no directory is left behind.
    static func run(_ id: NodeID) async throws {
        for number in [SIGINT, SIGHUP, SIGPIPE] { signal(number, SIG_IGN) }
        guard let plan = try readLine().map(Plan.init(line:)) else { return }
        let peers = Dictionary(uniqueKeysWithValues: plan.ports.map { (NodeID($0), "127.0.0.1:\($1)") })
        var options = ActorClusterOptions(id: id, peers: peers, directory: plan.directory.appending(path: "\(id)").path)
        options.lease = plan.lease
        let cluster = try await ActorCluster(options, in: ActorSystem("\(id)", workers: 2, failureOutput: .none))
        let address = SocketAddress.loopback(port: plan.inspectorPorts[id.rawValue] ?? 0)
        let password = try plan.password.read()
        try Inspector.start(on: address, in: cluster.system, cluster: cluster, password: password, allowsChanges: true)
        let (lines, input) = AsyncStream.makeStream(of: String.self)
        Thread.detachNewThread {
            while let line = readLine() { input.yield(line) }
            try? FileManager.default.removeItem(at: plan.directory)
            _exit(0)
        }
        try await cluster.requireCompatibleTypes([Order.self, Stock.self, Customer.self])
        let server = try ShopServer(cluster)
        try openShop(on: cluster, server)
        try serveCustomers(on: cluster)
        try await withThrowingDiscardingTaskGroup { group in
            for await line in lines { group.addTask { try await server.follow(Command(line: line)) } }
        }
    }

    private init(_ cluster: ActorCluster) throws {
        self.cluster = cluster
        lists = try OrderLists(on: cluster)
    }

    private nonisolated func tell(_ event: Event) { try? FileHandle.standardOutput.writeLine(event) }

    private func follow(_ command: Command) async throws {
        switch command {
        case .place(let numbers):
            for number in numbers { try await place(number) }
            let overdue = try await answered { [lists] in try await lists.overdue(placedBefore: Date() - 0.1) }
            let line = "   not paid after 0.1 s: \(overdue.isEmpty ? "none" : overdue.joined(separator: ", "))\n"
            FileHandle.standardError.write(Data(line.utf8))
            tell(.answer(nil))
        case .watch(let number): watcher = Task { try await watch(number) }
        case .audit(let numbers): tell(.answer(try await audit(numbers)))
        case .sell(let number):
            let item = Plan.items[number % Plan.items.count]
            try cluster.host(Stock.self).send(.to(item, .putBack))
            _ = try? await cluster.host(Order.self).ask("\(number)") { .place(item: item, cents: 500, $0) }
        case .registerCustomers(let names): for name in names { await register(name, isGreeted: name == names[0]) }
        case .copy(let path, let key): try await copyOrders(to: path, stoppingAt: key)
        case .delete(let number):
            let repairs = cluster.durableRepairs
            _ = try await answered { try await repairs.delete("\(number)", of: Order.kind, requestID: "\(number)") }
            tell(.answer(nil))
        case .list: tell(.answer(Audit(rows: try await answered { [self] in try await rows() })))
        case .partnerAnswer(let call, let answer): calls[call]?.yield(answer)
        }
    }

    // MARK: Customers

    private func register(_ name: String, isGreeted: Bool) async {
        do {
            let customers = try cluster.host(Customer.self)
            _ = try await answered {
                try await customers.ask(name, timeout: .seconds(600)) {
                    isGreeted ? .registerAndGreet($0) : .register($0)
                }
            }
        } catch {
            FileHandle.standardError.write(Data("   cannot register \(name.debugDescription): \(error)\n".utf8))
        }
    }

    /// An order ignores a second `place`, so repeating the ask is safe.
    private func place(_ number: Int) async throws {
        let orders = try cluster.host(Order.self)
        let item = Plan.items[number % Plan.items.count]
        let customer = Plan.customers[number % Plan.customers.count]
        while true {
            do {
                return _ = try await orders.ask("\(number)") { .place(item: item, cents: 500, customer: customer, $0) }
            } catch AskError.timeout {
                continue
            } catch let error as ClusterError where error.reason == .outcomeUnknown { continue }
        }
    }

    private func watch(_ number: Int) async throws {
        var shown: Order.Step?
        while true {
            do {
                for try await order in cluster.states(of: Order.self, key: "\(number)") where order.step != shown {
                    let line = "   \(cluster.id) sees order \(number): \(order.step)\n"
                    FileHandle.standardError.write(Data(line.utf8))
                    if exchange(&shown, with: order.step) == nil { tell(.answer(nil)) }
                    if order.isFinished { return }
                }
            } catch let error as ClusterError where error.reason == .noMajority || error.reason == .timeout {
                continue
            }
        }
    }

    private func audit(_ numbers: Range<Int>) async throws -> Audit {
        var audit = Audit()
        let patience = Duration.seconds(600)
        for number in numbers {
            let order = try await cluster.wait(for: Order.self, key: "\(number)", timeout: patience) { $0.isFinished }
            audit.steps.append(order.step)
        }
        try await watcher?.value
        // This read comes after the sends that put stock back.
        let stocks = try await cluster.state(of: Stock.self, keys: Plan.items, timeout: patience)
        audit.stock = stocks.reduce(0) { $0 + $1.count }
        audit.latestOrders = try await answered { [lists] in
            try await lists.latest(of: Plan.customers[0]).entries.map(\.key)
        }
        return audit
    }

    /// Repeats a call while the cluster has no leader.
    private nonisolated(nonsending) func answered<Value: Sendable>(
        alsoAfter others: [ClusterError.Reason] = [],
        _ call: () async throws -> Value
    ) async throws -> Value {
        let reasons = others + [.noMajority, .timeout, .outcomeUnknown]
        while true {
            do {
                return try await call()
            } catch let error as ClusterError where reasons.contains(error.reason) {
                continue
            }
        }
    }

    // MARK: The warehouse

    private nonisolated func copyOrders(to path: String, stoppingAt lastKey: String?) async throws {
        let warehouse = try Warehouse(path: path)
        var hasAnswered = false
        // The first reader of a cluster is refused until each server has started.
        try await answered(alsoAfter: [.incompatible]) {
            try await warehouse.follow(cluster) { key in
                guard key == lastKey else { return }
                tell(.answer(nil))
                while true { pause() }
            } didCatchUp: {
                if !exchange(&hasAnswered, with: true) { tell(.answer(nil)) }
            }
        }
    }

    private nonisolated func rows() async throws -> [[String?]] {
        var rows: [[String?]] = []
        for try await order in cluster.durableActors.scan(Order.self) {
            rows.append(Warehouse.row(order.key, order.state))
        }
        return rows
    }

    // MARK: Partners

    func charge(_ cents: Int, order: String, key: String) async throws -> Done {
        try await call(.charge(order: order, key: key))
    }

    func ship(order: String, key: String) async throws -> Done { try await call(.ship(order: order, key: key)) }

    func refund(key: String) async throws -> Done { try await call(.refund(key: key)) }

    private func call(_ call: PartnerCall) async throws -> Done {
        lastCall += 1
        let number = lastCall
        let (answers, continuation) = AsyncStream.makeStream(of: PartnerAnswer.self)
        calls[number] = continuation
        defer { calls[number] = nil }
        tell(.partnerCall(number, call))
        for await answer in answers {
            switch answer {
            case .done: return Done()
            case .refused(let reason): throw JobFailure(reason)
            case .unavailable: throw Unavailable()
            }
        }
        throw CancellationError()
    }
}
