import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

protocol BasketLine: Codable, Sendable {
    init()
    var quantity: Int { get set }
}

protocol BasketBuild: SendableMetatype {
    associatedtype Line: BasketLine
    static var version: Int { get }
    static var removedFields: Set<String> { get }
}

extension BasketBuild { static var removedFields: Set<String> { ["lines.note"] } }

/// Version 0, and four builds of version 1.
enum BasketBuilds {
    struct NotedLine: BasketLine { var quantity = 1, note: String? = "fragile" }
    struct BareLine: BasketLine { var quantity = 1 }
    struct RemarkedLine: BasketLine { var quantity = 1, remark: String? }

    enum Old: BasketBuild {
        typealias Line = NotedLine
        static let version = 0
    }

    enum Noted: BasketBuild {
        typealias Line = NotedLine
        static let version = 1
    }

    enum Bare: BasketBuild {
        typealias Line = BareLine
        static let version = 1
    }

    enum Remarked: BasketBuild {
        typealias Line = RemarkedLine
        static let version = 1
    }

    /// Has renamed the note by mistake.
    enum Renamed: BasketBuild {
        typealias Line = RemarkedLine
        static let version = 1
        static let removedFields: Set<String> = []
    }
}

enum BasketMessage: Codable {
    /// Changes each line, and replies with the number of visits.
    case visit(Reply<Int>)
}

/// Tests that read it are serialized.
let basketDecodings = Atomic(0)

/// Version 1 cannot decode a negative number of visits.
struct Basket<Build: BasketBuild>: DurableBehavior, Sendable {
    struct Negative: Error {}

    static var kind: String { "basket" }
    static var version: Int { Build.version }
    static var removedFields: Set<String> { Build.removedFields }

    var visits = 0
    var lines: [Build.Line] = []

    init() {}

    init(from decoder: any Decoder) throws {
        basketDecodings.add(1, ordering: .relaxed)
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        visits = try fields.decode(Int.self, forKey: .visits)
        lines = try fields.decode([Build.Line].self, forKey: .lines)
        if visits < 0, Build.version > 0 { throw Negative() }
    }

    mutating func receive(_ message: consuming BasketMessage, _ turn: inout Turn<Self>) {
        guard case .visit(let reply) = message else { return }
        visits += 1
        for index in lines.indices { lines[index].quantity += 1 }
        reply(visits)
    }
}

@Suite(.admitted(.alone)) enum BasketSuites {}

/// Simulated servers with baskets of version 0. Only the key `rare` has a line, and a migration meets it last.
struct BasketWorld {
    final class Log: Sendable {
        let lines = Mutex<[String]>([])
    }

    let simulation = Simulation(seed: 1)
    let servers: SimulatedActorCluster<Void>
    let keys: [String]
    private let log = Log()

    var rare: String { keys[keys.count - 1] }

    init(servers count: Int = 1, keys keyCount: Int, options: (inout DurableOptions) -> Void = { _ in }) throws {
        keys = try (0..<keyCount).map { try ActorKey(kind: "basket", key: "\($0)") }.sorted().map(\.key.text)
        servers = try SimulatedActorCluster(simulation, servers: count) {
            options(&$0.durable)
        } setUp: { [log] cluster in
            cluster.system.onLog { line in log.lines.withLock { $0.append(line.text) } }
        }
        for server in servers.servers { try cluster(server.rawValue).host(Basket<BasketBuilds.Old>.self) }
        try visit("new", as: BasketBuilds.Old.self)
        let repairs = try cluster().durableRepairs
        let lines = keys.map { Self.line($0, lines: $0 == rare ? #"{"quantity":1,"note":"fragile"}"# : "") }
        try simulation.run {
            try await repairs.delete("new", of: "basket", requestID: "delete")
            try await repairs.importStates(lines, of: "basket", requestID: "fill")
        }
    }

    static func line(_ key: String, visits: Int = 0, lines: String = "") -> String {
        #"{"key":"\#(key)","state":{"visits":\#(visits),"lines":[\#(lines)]}}"#
    }

    func cluster(_ server: UInt64 = 1) throws -> ActorCluster { try #require(servers.cluster(on: NodeID(server))) }

    /// Kills the server, and starts it with this build.
    func deploy<Build: BasketBuild>(_ build: Build.Type, on server: UInt64 = 1) throws {
        servers.kill(NodeID(server))
        try servers.restart(NodeID(server))
        try cluster(server).host(Basket<Build>.self)
    }

    /// Restarts all servers, and waits until they are active. None hosts baskets.
    func restartAll() throws {
        for server in servers.servers { servers.kill(server) }
        for server in servers.servers { try servers.restart(server) }
        try simulation.advance(by: .seconds(3))
    }

    func deployEverywhere<Build: BasketBuild>(_ build: Build.Type) throws {
        try restartAll()
        for server in servers.servers { try cluster(server.rawValue).host(Basket<Build>.self) }
        try simulation.advance(by: .milliseconds(300))
    }

    @discardableResult
    func visit<Build: BasketBuild>(_ key: String, as build: Build.Type, on server: UInt64 = 1) throws -> Int {
        let baskets = try cluster(server).host(Basket<Build>.self)
        return try simulation.run { try await baskets.ask(key, timeout: .seconds(30)) { .visit($0) } }
    }

    @discardableResult
    func migrate<Build: BasketBuild>(
        to build: Build.Type,
        isDryRun: Bool = false,
        isForced: Bool = false,
        progress: @escaping @Sendable (DurableMigration) -> Void = { _ in }
    ) throws -> DurableMigration {
        let cluster = try cluster()
        return try simulation.run {
            try await cluster.migrate(Basket<Build>.self, isDryRun: isDryRun, isForced: isForced, progress: progress)
        }
    }

    func read<Value: Sendable>(_ body: @escaping @Sendable (DurableTable) -> Value) throws -> Value {
        let directory = try cluster().durableActors
        return try simulation.run { try await directory.read(.seconds(20), body) }
    }

    /// The number of states, by version.
    func versions() throws -> [UInt64: Int] {
        let kind = try ClusterName("basket")
        let states = try read { $0.states(of: kind) }.flatMap(\.values)
        return Dictionary(grouping: states, by: \.version).mapValues(\.count)
    }

    func hasNote() throws -> Bool {
        let actor = try ActorKey(kind: "basket", key: rare)
        return untypedJSON(try #require(try read { $0.state(of: actor) }).bytes).contains("fragile")
    }

    func hasLogged(_ parts: String...) -> Bool {
        log.lines.withLock { $0.contains { line in parts.allSatisfy { line.contains($0) } } }
    }

    /// The reason and the text of the error.
    func refusal(_ body: () throws -> some Any) throws -> String {
        do { return "no error, but \(try body())" } catch let error as ClusterError {
            return "\(error.reason): \(error)"
        }
    }
}
