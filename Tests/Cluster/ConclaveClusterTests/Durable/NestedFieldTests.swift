import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

private protocol Line: Codable, Hashable, Sendable {
    init()
    var quantity: Int { get set }
}

private struct Noted: Line { var quantity = 1, note: String? = "fragile" }
private struct Remarked: Line { var quantity = 1, remark: String? }
private struct Bare: Line { var quantity = 1 }

private protocol Version { static var number: Int { get } }
private enum First: Version { static let number = 0 }
private enum Second: Version { static let number = 1 }
private enum Listing: Version { static let number = 1 }

/// A place that the value of `init()` does not show.
enum NestedPlace: CaseIterable, Codable, Sendable { case list, set, names, ids, optional, payload, deep }

private enum CartMessage: Codable {
    case fill(NestedPlace, Reply<Done>)
    case visit(Reply<Done>)
    case changeList(Reply<Done>)
    case changeOptional(Reply<Done>)
}

private struct Cart<Element: Line, Build: Version & SendableMetatype>: DurableBehavior {
    enum Stage: Codable {
        case empty
        case packed(line: Element)
    }

    static var kind: String { "cart" }
    static var version: Int { Build.number }
    static var removedFields: Set<String> { Build.self == Listing.self ? ["list.note"] : [] }

    var visits = 0
    var list: [Element] = []
    var set: Set<Element> = []
    var names: [String: Element] = [:]
    var ids: [UUID: Element] = [:]
    var optional: Element?
    var stage = Stage.empty
    var deep: [Int: [[Element]?]] = [:]

    mutating func receive(_ message: consuming CartMessage, _ turn: inout Turn<Self>) {
        visits += 1
        switch message {
        case .fill(let place, let reply):
            fill(place)
            reply(Done())
        case .visit(let reply): reply(Done())
        case .changeList(let reply):
            list[0].quantity += 1
            reply(Done())
        case .changeOptional(let reply):
            optional?.quantity += 1
            reply(Done())
        }
    }

    private mutating func fill(_ place: NestedPlace) {
        switch place {
        case .list: list = [Element()]
        case .set: set = [Element()]
        case .names: names = ["lamp": Element()]
        case .ids: ids = [UUID(): Element()]
        case .optional: optional = Element()
        case .payload: stage = .packed(line: Element())
        case .deep: deep = [7: [nil, [Element()]]]
        }
    }
}

/// One key that version 0 has written. Each call of `deploy` restarts the server with another build.
@Suite(.admitted(.realTime)) struct NestedFieldTests {
    private let id = NodeID(1)
    private let simulation = Simulation(seed: 1)
    private let servers: SimulatedActorCluster<Void>

    init() throws { servers = try SimulatedActorCluster(simulation, servers: 1) { _ in } }

    private func deploy<Element, Build>(
        _ build: Cart<Element, Build>.Type,
        key: String = "idle",
        _ request: @escaping @Sendable (Reply<Done>) -> CartMessage = { .visit($0) }
    ) throws {
        try simulation.run { await servers.stop(id) }
        try servers.restart(id)
        let carts = try #require(servers.cluster(on: id)).host(build)
        _ = try simulation.run { try await carts.ask(key, timeout: .seconds(20)) { request($0) } }
    }

    private func hasNote() throws -> Bool {
        let directory = try #require(servers.cluster(on: id)).durableActors
        let json = try simulation.run { try await directory.actor("idle", of: "cart").stateJSON }
        return try #require(json).contains("fragile")
    }

    @Test(
        "an idle key keeps a nested field that a later build of its version lacks",
        .proves("durable-19"),
        arguments: NestedPlace.allCases
    )
    func idleKey(place: NestedPlace) throws {
        try deploy(Cart<Noted, First>.self) { .fill(place, $0) }
        try deploy(Cart<Noted, Second>.self, key: "another")
        #expect(clusterFailure { try deploy(Cart<Remarked, Second>.self) } == .incompatible)
        try deploy(Cart<Bare, Second>.self)
        #expect(try hasNote())
    }

    @Test("a build does not change a nested record that has a field of another build", .proves("durable-18"))
    func changedRecord() throws {
        try deploy(Cart<Noted, First>.self) { .fill(.optional, $0) }
        #expect(clusterFailure { try deploy(Cart<Bare, First>.self) { .changeOptional($0) } } == .incompatible)
        try deploy(Cart<Bare, First>.self)
        #expect(try hasNote())
    }

    @Test("a raised version may remove a listed nested field and add another", .proves("durable-19"))
    func removal() throws {
        try deploy(Cart<Noted, First>.self) { .fill(.list, $0) }
        try deploy(Cart<Remarked, Listing>.self) { .changeList($0) }
        #expect(try !hasNote())
    }

    @Test("a nested field that an older version writes later is kept", .proves("durable-19"))
    func writtenLater() throws {
        try deploy(Cart<Noted, Second>.self, key: "another")
        try deploy(Cart<Noted, First>.self) { .fill(.list, $0) }
        #expect(clusterFailure { try deploy(Cart<Remarked, Second>.self) } == .incompatible)
        #expect(try hasNote())
    }
}

#if os(Linux)
    /// Version 1 traps when it decodes the state that version 0 stores.
    private struct Shelf<Build: Version & SendableMetatype>: DurableBehavior {
        static var kind: String { "shelf" }
        static var version: Int { Build.number }

        var writer: Int?

        init() {}

        init(from decoder: any Decoder) throws {
            writer = try decoder.container(keyedBy: CodingKeys.self).decodeIfPresent(Int.self, forKey: .writer)
            precondition(writer == nil || writer == Build.number, "the test's decoding traps")
        }

        mutating func receive(_ message: consuming CartMessage, _ turn: inout Turn<Self>) {
            writer = Build.number
            if case .visit(let reply) = message { reply(Done()) }
        }
    }

    private func visit<Build>(_ key: String, of build: Shelf<Build>.Type, in options: ActorClusterOptions) async throws
    {
        let cluster = try await ActorCluster(options, in: ActorSystem("shelves", workers: 2))
        _ = try await cluster.host(build).ask(key, timeout: .seconds(120)) { .visit($0) }
        await cluster.system.shutdown()
    }

    extension NestedFieldTests {
        @Test("an idle key whose decoding traps stops neither the process nor its kind")
        func trap() async {
            await #expect(processExitsWith: .success) {
                var options = ActorClusterOptions(directory: "", isNewCluster: true)
                options.storage = .memory()
                try await visit("idle", of: Shelf<First>.self, in: options)
                options.isNewCluster = false
                try await visit("another", of: Shelf<Second>.self, in: options)
            }
        }
    }
#endif
