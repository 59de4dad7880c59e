import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

private enum Order: Codable {
    case add(Int, Reply<Int>?)
    case addLater(Int)
    case delete(Reply<Int>)
}

/// One of several builds of the same kind.
private protocol Build: DurableBehavior where Message == Order {
    var total: Int { get set }
}

extension Build {
    static var kind: String { "build" }

    mutating func receive(_ message: consuming Order, _ turn: inout Turn<Self>) throws {
        switch message {
        case .add(let amount, let reply):
            total += amount
            reply?(total)
        case .addLater(let amount): try turn.startTimer("later", after: .seconds(1), send: .add(amount, nil))
        case .delete(let reply):
            turn.delete()
            reply(0)
        }
    }
}

private struct Old: Build {
    struct Address: Codable { var street = "High Street" }
    var total = 0
    var address = Address()
    var coupon: String?
}

private struct New: Build {
    struct Address: Codable {
        var street = "High Street"
        var country = "UK"
    }
    var total = 0
    var address = Address()
    var coupon: String?
    var level = 3
}

private struct Welcoming: Build {
    static let version = 1
    var total = 0
    var address = New.Address(street: "")
    var coupon: String? = "welcome"
    var level = 3
}

private struct Renamed: Build {
    enum CodingKeys: String, CodingKey { case total = "sum" }
    var total = 0
}

private struct Retyped: Build {
    var total = 0
    var address = ""
}

private struct Reduced: Build {
    static let version = 1
    static let removedFields: Set<String> = ["address"]
    var total = 0
}

/// Has another default each time.
private struct Stamped: Build {
    var total = 0
    var token = UUID().uuidString
}

/// Writes a field that it does not read, and a set.
private struct Derived: Build {
    enum CodingKeys: CodingKey { case total, numbers, double }
    var total = 0
    var numbers = Set(0..<20)

    init() {}

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        total = try fields.decode(Int.self, forKey: .total)
        numbers = try fields.decode(Set<Int>.self, forKey: .numbers)
    }

    func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: CodingKeys.self)
        try fields.encode(total, forKey: .total)
        try fields.encode(numbers.shuffled(), forKey: .numbers)
        try fields.encode(2 * total, forKey: .double)
    }
}

/// Encodes, but does not decode.
private struct BrokenLink: Codable {
    init() {}
    init(from decoder: any Decoder) throws { throw CancellationError() }
}

private struct Bookmark: DurableBehavior {
    static let kind = "bookmark"
    enum Message: Codable {
        case keep(Reply<Bool>), schedule(Reply<Bool>), forward(Reply<Bool>), isEmpty(Reply<Bool>)
        case visit(BrokenLink)
    }
    var link: BrokenLink?

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .keep: link = BrokenLink()
        case .schedule: try turn.startTimer("visit", after: .seconds(1), send: .visit(BrokenLink()))
        case .forward: try turn.send(.visit(BrokenLink()), to: Self.self, key: "b")
        case .isEmpty(let reply): reply(link == nil)
        case .visit: break
        }
    }
}

private struct Refund: DurableBehavior {
    static let kind = "build"
    enum Message: Codable { case refund }
    var paid = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) { paid = 100 }
}

private struct LimitedRefund: DurableBehavior {
    static let kind = "build"
    enum Message: Codable { case refund(atMost: Int?), plan(Reply<Bool>) }
    var paid = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .refund(let limit): paid = limit ?? 100
        case .plan(let reply):
            try turn.startTimer("refund", after: .seconds(20), send: .refund(atMost: 5))
            reply(true)
        }
    }
}

@Suite(.admitted(.computing)) struct DurableUpgradeTests {
    private typealias Actors = ActorRef<KeyedMessage<String, Order>>

    private let simulation = Simulation(seed: 1)
    private let servers: SimulatedActorCluster<Void>
    private let id = NodeID(1)

    init() throws { servers = try SimulatedActorCluster(simulation, servers: 1) { _ in } }

    private func restart<Actor: Build>(with build: Actor.Type) throws -> Actors {
        try simulation.run { await servers.stop(id) }
        try servers.restart(id)
        return try #require(servers.cluster(on: id)).host(build)
    }

    private func add(_ amount: Int, _ actors: Actors) throws -> Int {
        try simulation.run { try await actors.ask("a") { .add(amount, $0) } }
    }

    private func json() throws -> String? {
        let directory = try #require(servers.cluster(on: id)).durableActors
        return try simulation.run { try await directory.actor("a", of: "build").stateJSON }
    }

    @Test("a newer build gives added fields their defaults, and leaves a nil as it is", .proves("durable-18"))
    func addedFields() throws {
        #expect(try add(5, restart(with: Old.self)) == 5)
        #expect(try add(1, restart(with: Welcoming.self)) == 6)
        #expect(try json() == #"{"total":6,"address":{"street":"High Street","country":"UK"},"level":3}"#)
    }

    @Test("a default that varies is stored by the first change, and not by a read")
    func varyingDefault() throws {
        let actors = try restart(with: Stamped.self)
        #expect(try add(0, actors) == 0)
        #expect(try json() == nil)
        #expect(try add(1, actors) == 1)
        let first = try #require(try json())
        #expect(try add(0, restart(with: Stamped.self)) == 1)
        #expect(try json() == first)
    }

    @Test("a build rewrites its own state, although it does not read a derived field")
    func derivedField() throws {
        let actors = try restart(with: Derived.self)
        for total in 1...3 { #expect(try add(1, actors) == total) }
    }

    @Test("an older build changes newer state, and keeps the fields that it does not know", .proves("durable-18"))
    func olderBuild() throws {
        let new = try restart(with: New.self)
        try simulation.run { new.send(.addLater(10), to: "a") }
        #expect(try add(5, new) == 5)
        let old = try restart(with: Old.self)
        try simulation.advance(by: .seconds(6))
        #expect(try add(1, old) == 16)
        #expect(try json() == #"{"total":16,"address":{"street":"High Street","country":"UK"},"level":3}"#)
        #expect(try add(1, restart(with: New.self)) == 17)
        let again = try restart(with: Old.self)
        #expect(try simulation.run { try await again.ask("a") { .delete($0) } } == 0)
        #expect(try add(0, again) == 0)
    }

    @Test("a turn fails if its own build cannot decode the state or a timer's message", .proves("durable-18"))
    func undecodable() throws {
        let cluster = try #require(servers.cluster(on: id))
        let actors = try cluster.host(Bookmark.self)
        func ask(_ make: @escaping @Sendable (Reply<Bool>) -> Bookmark.Message) throws -> Bool {
            try simulation.run { try await actors.ask("a") { make($0) } }
        }
        #expect(clusterFailure { try ask { .keep($0) } } == .invalid)
        #expect(clusterFailure { try ask { .schedule($0) } } == .invalid)
        #expect(clusterFailure { try ask { .forward($0) } } == .invalid)
        #expect(try ask { .isEmpty($0) })
    }

    @Test("a stored message with a set field that the build does not know waits", .proves("durable-20"))
    func unknownMessageField() throws {
        let new = try #require(servers.cluster(on: id)).host(LimitedRefund.self)
        _ = try simulation.run { try await new.ask("a") { .plan($0) } }
        func refunded<Actor: DurableBehavior>(by build: Actor.Type) throws -> String? {
            try simulation.run { await servers.stop(id) }
            try servers.restart(id)
            _ = try #require(servers.cluster(on: id)).host(build)
            try simulation.advance(by: .seconds(40))
            return try json()
        }
        #expect(try refunded(by: Refund.self) == nil)
        #expect(try refunded(by: LimitedRefund.self) == #"{"paid":5}"#)
    }

    @Test("state with a renamed or retyped field is refused and kept", .proves("durable-18"))
    func refusedState() throws {
        #expect(try add(5, restart(with: Old.self)) == 5)
        #expect(clusterFailure { try add(0, restart(with: Renamed.self)) } == .incompatible)
        #expect(clusterFailure { try add(0, restart(with: Retyped.self)) } == .incompatible)
        #expect(clusterFailure { try servers.cluster(on: id)?.host(Old.self) } == .nameTaken)
        #expect(try add(0, restart(with: Old.self)) == 5)
    }

    @Test("a higher version may drop fields, and a lower one then refuses the state", .proves("durable-19"))
    func versions() throws {
        #expect(try add(5, restart(with: Old.self)) == 5)
        #expect(try add(1, restart(with: Reduced.self)) == 6)
        #expect(try json() == #"{"total":6}"#)
        #expect(clusterFailure { try add(0, restart(with: Old.self)) } == .incompatible)
    }
}
