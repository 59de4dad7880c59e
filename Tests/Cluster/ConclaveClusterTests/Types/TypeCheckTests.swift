import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// A build of one kind. Its turns store nothing.
private protocol Build: DurableBehavior {}

extension Build {
    static var kind: String { "order" }
    mutating func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

private struct Item: Codable { var sku = "lamp", colour: String? = "red" }
private struct Address: Codable { var city = "Ulm" }
private enum Step: Codable { case open, refunded(cents: Int) }
private enum Currency: String, Codable { case euro, mark }

private struct Stored: Build {
    var cents = 1999, items = [Item()], address = Address(), step = Step.open, currency = Currency.euro
    var stock: [String: Item] = [:]
    var coupon: String?
}

/// Decodes one field of `Stored` as `Value`, and keeps the others.
private protocol Field: Codable, SendableMetatype { init() }

private struct Changed<Value: Field>: Build {
    var value = Value()

    init() {}
    init(from decoder: any Decoder) throws { value = try Value(from: decoder) }
    func encode(to encoder: any Encoder) throws { try value.encode(to: encoder) }
}

private struct Raised<Value: Field>: Build {
    static var version: Int { 1 }
    var value = Value()

    init() {}
    init(from decoder: any Decoder) throws { value = try Value(from: decoder) }
    func encode(to encoder: any Encoder) throws { try value.encode(to: encoder) }
}

private struct Renamed: Field { var total = 0 }
private struct RenamedOptional: Field { var voucher: String? }
private struct Older: Field { var cents = 0 }
private struct Retyped: Field { var cents = "" }
private struct Narrowed: Field {
    var cents: Int32 = 0, currency = WithoutRawCase.Currency.euro
    var stock: [String: Item] = [:]
}
private struct RenamedNested: Field {
    struct Address: Codable { var town = "" }
    var address = Address()
}
private struct RenamedInList: Field {
    struct Item: Codable { var article: String }
    var items: [Item] = []
}
private struct RequiredInDictionary: Field {
    struct Item: Codable { var sku: String, weight: Int }
    var stock: [String: Item] = [:]
}
private struct OlderItems: Field {
    struct Item: Codable { var sku: String }
    var items: [Item] = []
}
private struct WithoutCase: Field {
    enum Step: Codable { case open }
    var step = Step.open
}
private struct WithoutRawCase: Field {
    enum Currency: String, Codable { case euro }
    var currency = Currency.euro
}
private struct Lenient: Field {
    var cents = ""

    init() {}
    init(from decoder: any Decoder) throws {
        cents = (try? decoder.container(keyedBy: CodingKeys.self).decode(String.self, forKey: .cents)) ?? ""
    }
}

private let decodings = Atomic(0)

private struct Counted: Field {
    var stored = Stored()

    init() {}
    init(from decoder: any Decoder) throws {
        decodings.add(1, ordering: .relaxed)
        stored = try Stored(from: decoder)
    }
    func encode(to encoder: any Encoder) throws { try stored.encode(to: encoder) }
}

private let checkedDecodings = Atomic(0)

/// Counts the decodings of stored states. No value of `init()` has this amount.
private struct Watched<Value: Field>: Field {
    private enum Key: CodingKey { case cents }
    var value = Value()

    init() {}
    init(from decoder: any Decoder) throws {
        if (try? decoder.container(keyedBy: Key.self).decode(Int.self, forKey: .cents)) == 7 {
            checkedDecodings.add(1, ordering: .relaxed)
        }
        value = try Value(from: decoder)
    }
    func encode(to encoder: any Encoder) throws { try value.encode(to: encoder) }
}

private struct Same: Field {
    var cents = 0, items = [Item](), address = Address(), step = Step.open, currency = Currency.euro
    var stock = ["default": Item()]
    var coupon: String?
}
private struct Added: Field {
    var cents = 0, items = [Item](), address = Address(), step = Step.open, currency = Currency.euro
    var stock: [String: Item] = [:]
    var coupon: String?, tip = 0
}
private struct OlderWithOptional: Field { var cents = 0, coupon: String? }

/// One simulated server that has stored states, and hosts nothing.
private final class Shop: Sendable {
    let simulation = Simulation(seed: 1)
    let servers: SimulatedActorCluster<Void>
    let lines = Mutex<[LogLine]>([])

    init(_ states: [Stored], version: UInt64 = 0) throws {
        servers = try SimulatedActorCluster(simulation, servers: 1) { _ in }
        try cluster.system.onLog { [weak self] line in self?.lines.withLock { $0.append(line) } }
        try simulation.advance(by: .seconds(3))
        let lines = try states.enumerated().map { index, value in
            let actor = try ActorKey(kind: "order", key: "\(index)")
            let opened = try OpenedState<Stored>(nil, of: actor)
            opened.value = value
            let bytes = try opened.save()?.bytes ?? encodeDurable(value)
            return StateLine.text(of: StoredState(version: version, bytes: bytes), actor, type: nil)
        }
        let repairs = try cluster.durableRepairs
        _ = try simulation.run { try await repairs.importStates(lines, of: "order", requestID: "fill") }
        self.lines.withLock { $0 = [] }
    }

    var cluster: ActorCluster { get throws { try #require(servers.cluster(on: NodeID(1))) } }

    func host(_ type: (some DurableBehavior).Type) throws {
        try cluster.host(type)
        try simulation.advance(by: .seconds(3))
    }

    func check(_ type: any DurableBehavior.Type) throws -> TypeReport {
        let cluster = try cluster
        return try simulation.run { try await cluster.checkTypes([type]) }
    }

    func texts(from level: LogLine.Level) -> [String] { lines.withLock { $0.filter { $0.level >= level }.map(\.text) } }
}

@Suite(.admitted(.realTime)) struct TypeCheckTests {
    /// The keys 1 to 4 each have one rare value.
    private let states =
        [
            Stored(), Stored(step: .refunded(cents: 1)), Stored(currency: .mark), Stored(stock: ["a": Item()]),
            Stored(coupon: "spring"),
        ] + Array(repeating: Stored(), count: 20)

    @Test("each kind of bad build is found, with a key that a turn refuses", .proves("types-1"))
    func badBuilds() throws {
        let shop = try Shop(states)
        let builds: [(type: any DurableBehavior.Type, key: String?, words: [String])] = [
            (Changed<Renamed>.self, nil, ["'cents'", "lacks 'total'", "CodingKeys"]),
            (Changed<RenamedOptional>.self, nil, ["seems renamed", "CodingKeys"]),
            (Changed<RenamedNested>.self, nil, ["'address.city'", "lacks 'address.town'"]),
            (Changed<RenamedInList>.self, nil, [#""article" is missing at items[0]"#, "'sku'", "CodingKeys"]),
            (Changed<Retyped>.self, nil, ["expected a string, found an integer at cents", "init(from:)"]),
            (Changed<Lenient>.self, nil, ["nor can keep", "'cents'"]),
            (Changed<WithoutCase>.self, "1", [#"no case "refunded" at step"#, "enum case"]),
            (Changed<WithoutRawCase>.self, "2", ["mark at currency"]),
            (Changed<RequiredInDictionary>.self, "3", [#""weight" is missing"#, "optional"]),
        ]
        for (type, key, words) in builds {
            let finding = try #require(try shop.check(type).problems.first, "\(type)")
            #expect(finding.effect == .refused && finding.key == key ?? finding.key, "\(finding)")
            #expect(words.allSatisfy { finding.description.contains($0) }, "\(finding)")
            #expect(throws: ClusterError.self) { _ = try shop.servers.state(of: type, key: finding.key) }
        }
    }

    @Test("the log names a renamed field once, without a call", .proves("types-1"))
    func log() throws {
        let shop = try Shop([Stored(), Stored()])
        try shop.cluster.host(Changed<Renamed>.self)
        try shop.simulation.advance(by: .seconds(1))
        #expect(shop.texts(from: .error).count { $0.contains("'cents'") && $0.contains("CodingKeys") } == 1)
        #expect(try shop.check(Changed<Renamed>.self).problems.count == 1 && shop.texts(from: .error).count == 1)
    }

    @Test("the log names a nested rename, a changed type and a higher version", .proves("types-1"))
    func conflicts() throws {
        let builds: [(type: any DurableBehavior.Type, version: UInt64, words: String)] = [
            (Changed<RenamedNested>.self, 0, "'address.city'"), (Changed<Retyped>.self, 0, "expected a string"),
            (Raised<Renamed>.self, 0, "'cents'"), (Stored.self, 1, "has version 1"),
        ]
        for (type, version, words) in builds {
            let shop = try Shop([Stored()], version: version)
            try shop.host(type)
            #expect(shop.texts(from: .error).contains { $0.contains(words) }, "\(type)")
        }
    }

    @Test("host finds a conflict among the last of many states", .proves("types-1"))
    func lateConflict() throws {
        var states = Array(repeating: Stored(), count: 300)
        let keys = try states.indices.map { (index: $0, actor: try ActorKey(kind: "order", key: "\($0)")) }
        states[try #require(keys.max { $0.actor < $1.actor }).index].coupon = "spring"
        struct NumberedCoupon: Field { var cents = 0, coupon = 0 }
        let shop = try Shop(states)
        try shop.host(Changed<NumberedCoupon>.self)
        #expect(shop.texts(from: .error).count { $0.contains("found a string at coupon") } == 1)
    }

    @Test("host decodes no state for an unchanged, a newer or an older build", .proves("types-1"))
    func noConflict() throws {
        let builds: [any DurableBehavior.Type] = [
            Changed<Watched<Same>>.self, Changed<Watched<Added>>.self, Changed<Watched<OlderWithOptional>>.self,
        ]
        var states = Array(states.prefix(5))
        for index in states.indices { states[index].cents = 7 }
        for type in builds {
            let shop = try Shop(states)
            let before = checkedDecodings.load(ordering: .relaxed)
            try shop.host(type)
            #expect(checkedDecodings.load(ordering: .relaxed) == before, "\(type)")
            #expect(try shop.check(type).problems.isEmpty)
            #expect(checkedDecodings.load(ordering: .relaxed) > before)
        }
    }

    @Test("a build with an enum's fallback for a stored case does not start")
    func fallback() throws {
        struct Older: Build {
            var currency = OrderForms.Fallback.Step.unknown
        }
        let shop = try Shop([Stored()])
        let cluster = try shop.cluster
        let reason = clusterFailure {
            try shop.simulation.run { try await cluster.requireCompatibleTypes([Older.self]) }
        }
        #expect(reason == .incompatible)
        #expect(shop.texts(from: .warning).count { $0.contains("overwrite them: 'currency'") } == 1)
    }

    @Test("a check finds duplicates in a state that has no other new value")
    func lateDuplicates() throws {
        struct Distinct: Field {
            struct Item: Codable, Hashable { var sku: String, colour: String? }
            var items: Set<Item> = []
        }
        var states = Array(repeating: Stored(items: [Item(), Item(sku: "desk")]), count: 5)
        let keys = try states.indices.map { (index: $0, actor: try ActorKey(kind: "order", key: "\($0)")) }
        states[try #require(keys.max { $0.actor < $1.actor }).index].items = [Item(), Item()]
        let findings = try Shop(states).check(Changed<Distinct>.self).findings
        #expect(findings.filter { $0.effect == .altered }.map(\.fields) == [["items"]])
    }

    @Test("a negative version is an error")
    func negativeVersion() throws {
        struct Negative: Build { static let version = -1 }
        #expect(throws: ClusterError.self) { try Shop([Stored()]).check(Negative.self) }
    }

    @Test("an older build raises no alarm, unless the stored version is higher", .proves("types-2"))
    func olderBuilds() throws {
        let shop = try Shop(states)
        #expect(try shop.check(Stored.self).findings.isEmpty)
        for type in [Changed<Older>.self, Changed<OlderItems>.self] as [any DurableBehavior.Type] {
            let report = try shop.check(type)
            #expect(!report.findings.isEmpty && report.findings.allSatisfy { $0.effect == .kept && !$0.isProblem })
        }
        #expect(
            shop.texts(from: .warning).isEmpty && shop.texts(from: .info).contains { $0.contains("'items.colour'") }
        )
        let report = try Shop([Stored()], version: 2).check(Raised<Older>.self)
        #expect(report.problems.first?.description.contains("has version 2, and this build has 1") == true)
    }

    @Test("a raised version may remove a field, but not replace it unnoticed", .proves("types-2"))
    func raisedVersion() throws {
        struct Listed: Build {
            static let version = 1
            static let removedFields: Set = ["cents", "items", "address", "step", "currency", "stock"]
            var total = 0
        }
        let shop = try Shop([Stored()])
        #expect(try shop.check(Raised<Older>.self).findings.map(\.isProblem) == [false])
        for type in [Raised<Renamed>.self, Raised<Lenient>.self] as [any DurableBehavior.Type] {
            let finding = try #require(try shop.check(type).problems.first)
            #expect(finding.effect == .refused && finding.fields.contains("cents"))
        }
        #expect(try shop.check(Listed.self).findings.isEmpty)
    }

    @Test("a build that fails the required check has stored nothing", .proves("types-2"))
    func fatal() throws {
        let shop = try Shop([Stored()])
        let cluster = try shop.cluster
        let error = #expect(throws: ClusterError.self) {
            try shop.simulation.run { try await cluster.requireCompatibleTypes([Changed<Renamed>.self]) }
        }
        #expect(error?.reason == .incompatible && error?.description.contains("'cents'") == true)
        #expect(cluster.replica.view.content.shards.kinds.values.allSatisfy { $0.fields.isEmpty })
        try shop.simulation.run { try await cluster.requireCompatibleTypes([Stored.self, Changed<Older>.self]) }
    }

    @Test("the decodings do not grow with the states, and host does not repeat them", .proves("types-1"))
    func cost() throws {
        var states = (0..<500).map { Stored(cents: 1 << 30 + $0, stock: ["\($0 % 20)": Item(sku: "\($0)")]) }
        // The rare values come last, when their fields have had more than 256 others.
        let keys = try states.indices.map { (index: $0, actor: try ActorKey(kind: "order", key: "\($0)")) }
        let last = keys.sorted { $0.actor > $1.actor }.map(\.index)
        states[last[0]].currency = .mark
        states[last[1]].cents = 1 << 31
        let shop = try Shop(states)
        #expect(try shop.check(Changed<Narrowed>.self).problems.map(\.key) == last[..<2].reversed().map { "\($0)" })
        #expect(try shop.check(Changed<Counted>.self).findings.isEmpty)
        let count = decodings.load(ordering: .relaxed)
        #expect(count < 300)
        try shop.cluster.host(Changed<Counted>.self)
        try shop.simulation.advance(by: .seconds(1))
        // `host` decodes the value of `init()`, for its fields and for its properties.
        #expect(decodings.load(ordering: .relaxed) <= count + 2)
    }
}

#if os(Linux)
    extension TypeCheckTests {
        @Test("a state whose decoding traps is a finding, and ends no process")
        func trap() async {
            await #expect(processExitsWith: .success) {
                struct Writer: DurableBehavior {
                    static let kind = "order"
                    var cents = 0

                    mutating func receive(_ reply: consuming Reply<Done>, _ turn: inout Turn<Self>) {
                        cents = 1
                        reply()
                    }
                }
                struct Trapping: Field {
                    var cents = 0

                    init() {}
                    init(from decoder: any Decoder) throws {
                        cents = try decoder.container(keyedBy: CodingKeys.self).decode(Int.self, forKey: .cents)
                        precondition(cents == 0, "the test's decoding traps")
                    }
                }
                var options = ActorClusterOptions(directory: "", isNewCluster: true)
                options.storage = .memory()
                let cluster = try await ActorCluster(options, in: ActorSystem("orders", workers: 2))
                _ = try await cluster.host(Writer.self).ask("a", timeout: .seconds(120)) { $0 }
                let problems = try await cluster.checkTypes([Changed<Trapping>.self]).problems
                precondition(problems.map(\.key) == ["a"] && problems[0].description.contains("traps"))
                await cluster.system.shutdown()
            }
        }

        @Test("a state whose encoding traps is a finding, and ends no process")
        func trapInEncoder() async {
            await #expect(processExitsWith: .success) {
                struct Trapping: Build {
                    var cents: Int8 = 0

                    func encode(to encoder: any Encoder) throws {
                        precondition(cents == 0, "the test's encoding traps")
                        try Older().encode(to: encoder)
                    }
                }
                var options = ActorClusterOptions(directory: "", isNewCluster: true)
                options.storage = .memory()
                let cluster = try await ActorCluster(options, in: ActorSystem("orders", workers: 2))
                let actors = try ["a", "b", "c"].map { try ActorKey(kind: "order", key: $0) }.sorted()
                let lines = try zip(actors, [1, 2, 1999]).map { actor, cents in
                    let state = try StoredState(version: 0, bytes: encodeDurable(Older(cents: cents)))
                    return StateLine.text(of: state, actor, type: nil)
                }
                try await cluster.durableRepairs.importStates(
                    lines,
                    of: "order",
                    requestID: "i",
                    timeout: .seconds(120)
                )
                let report = try await cluster.checkTypes([Trapping.self])
                precondition(report.problems.map(\.key) == [actors[0].key.text], "\(report)")
                await cluster.system.shutdown()
            }
        }
    }
#endif
