import ConclaveCluster
import ConclaveDistributed
import ConclaveInspector
import Foundation

/// The compiler does not check the isolation of a field when it writes the coding of `Basket`.
nonisolated private struct Prices: CompactCodable {
    var cents: [Int] = []

    func write(to writer: inout CompactWriter) throws { try writer.write(unisolated(cents.filter { $0 > 0 })) }
    init(reading reader: inout CompactReader) throws { cents = try unisolated(reader.read()) }
    init() {}
}

private struct Basket: DurableBehavior {
    static let kind = "basket"
    enum Message: Codable { case add(Int, Reply<Int>), paid }
    var prices = Prices()
    var isPaid = false

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch unisolated(message) {
        case .add(let cents, let reply):
            prices.cents.append(cents)
            try turn.start(Payment())
            reply(cents)
        case .paid: isPaid = true
        }
    }
}

private struct Payment: DurableJob {
    static let kind = "payment"

    func message(for outcome: JobOutcome<Int>) -> Basket.Message { unisolated(.paid) }
}

private struct Stock: DurableAgentState {
    static let kind = "stock"
    static var functions: [any AgentFunction<Stock>.Type] { unisolated([Refill.self]) }
    var count = 0
}

private struct Refill: AgentFunction {
    static let name = "refill"

    func callAsFunction(_ stock: inout Stock) -> Int {
        stock.count += 1
        return unisolated(stock.count)
    }
}

private struct Tracer: DurableInstrument {
    var currentTrace: String? { unisolated("trace") }
}

distributed actor Greeter {
    typealias ActorSystem = ClusterActorSystem

    distributed func greet(_ names: [String]) -> [String] { names.map { "Hello, \($0)" } }
}

func runCluster(in system: ActorSystem) async throws {
    var options = ActorClusterOptions(directory: "data")
    options.durableInstrument = Tracer()
    let cluster = try await ActorCluster(options, in: system)
    let baskets = try cluster.host(Basket.self)
    try cluster.run(Payment.self) { _, _ in unisolated(1) }
    expect(try await baskets.ask("ann", timeout: patience) { .add(5, $0) } == 5)
    let basket = try await cluster.wait(for: Basket.self, key: "ann", timeout: patience) { unisolated($0.isPaid) }
    expect(basket.prices.cents == [5])
    expect(try await cluster.agent(Stock.self, key: "tea").call(Refill(), timeout: patience) == 1)

    // These closures are not `@Sendable`, so they must run on the caller's actor.
    try await cluster.migrate(Basket.self, isForced: true, timeout: patience) { _ in MainActor.preconditionIsolated() }
    let repairs = cluster.durableRepairs
    try await repairs.exportStates(of: Basket.kind, timeout: patience) { _ in MainActor.preconditionIsolated() }

    let password = Secret("sesame".utf8)
    let inspector = try Inspector.start(on: .loopback(port: 0), in: system, cluster: cluster, password: password)
    let headers = "Host: 127.0.0.1:\(inspector.address.port)\r\nAuthorization: Bearer sesame\r\n"
    let request = "GET /api/value?kind=basket&key=ann HTTP/1.1\r\n\(headers)\r\n"
    let answer = try await exchange(Array(request.utf8), with: inspector.address, in: system)
    expect(answer.starts(with: "HTTP/1.1 200".utf8))
}
