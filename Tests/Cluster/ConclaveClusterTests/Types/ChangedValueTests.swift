import ConclaveCoding
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

private typealias Step = OrderForms.Fallback.Step

private struct Holder<Value: Codable & Sendable>: DurableBehavior {
    static var kind: String { "order" }
    static var version: Int { 1 }
    // The nil field gives each state a writer's note, so its bytes never equal its encoding.
    var value: Value?, coupon: String?

    mutating func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

@Suite(.admitted(.computing)) struct ChangedValueTests {
    private func changed<Old: Codable & Sendable, New: Codable & Sendable>(
        _ old: Old,
        as type: New.Type,
        version: UInt64 = 1
    ) throws -> [String] {
        let actor = try ActorKey(kind: "order", key: "a")
        let opened = try OpenedState<Holder<Old>>(nil, of: actor)
        opened.value.value = old
        let saved = try #require(try opened.save())
        let value = StoredValue(StoredState(version: version, bytes: saved.bytes), of: actor)
        let found = Holder<New>.differences(in: value).filter { $0.effect != .kept }
        #expect(found.allSatisfy { $0.effect == .altered && $0.severity == (version == 1 ? .problem : .note) })
        // A turn refuses exactly what a check calls a problem.
        let turn = try OpenedState<Holder<New>>(value.state, of: actor)
        turn.value.coupon = "spring"
        let isRefused = clusterFailure { try turn.save() } == .incompatible
        #expect(isRefused == (version == 1 && !found.isEmpty))
        return found.flatMap(\.fields)
    }

    @Test("a check names an enum's fallback at any depth", .proves("types-8"), arguments: [0, 1] as [UInt64])
    func fallbacks(version: UInt64) throws {
        struct Line<Value: Codable & Sendable>: Codable { var count = 1, step: Value }
        struct Lenient: Codable {
            var step: Step?

            init(from decoder: any Decoder) throws { step = try Step(rawValue: Line<String>(from: decoder).step) }
        }
        #expect(try changed("refunded", as: Step.self, version: version) == ["value"])
        #expect(try changed("unknown", as: Step.self, version: version) == [])
        #expect(try changed(["unknown", "refunded"], as: [Step].self, version: version) == ["value"])
        let lines = ["lamp": [Line(step: "refunded")]]
        #expect(try changed(lines, as: [String: [Line<Step>]].self, version: version) == ["value.step"])
        #expect(try changed([true: "refunded"], as: [Bool: Step].self, version: version) == ["value"])
        #expect(
            try changed(Line(step: "refunded"), as: Lenient.self, version: version) == ["value.count", "value.step"]
        )
    }

    @Test("a check names a list whose duplicates a set drops")
    func duplicates() throws {
        struct Item: Codable, Hashable { let id: Int }
        #expect(try changed(["a", "b", "a"], as: Set<String>.self) == ["value"])
        #expect(try changed([1, 1, 2].map(Item.init), as: Set<Item>.self) == ["value"])
        #expect(try changed([7, 7] as [UInt8], as: Set<UInt8>.self) == ["value"])
    }

    @Test("another sort of value counts as converted only after a raised version")
    func conversions() throws {
        #expect(try changed("open", as: OrderForms.Converted.Step.self, version: 0) == [])
        #expect(try changed("open", as: OrderForms.Converted.Step.self) == ["value"])
    }

    @Test("order, wider numbers, and added or kept fields are no changed values")
    func unchanged() throws {
        enum Event: Codable, Hashable { case none, paid(Int?, String, tip: Int?) }
        struct Wrapped: Codable {
            var tags = Set(0..<50)

            init() {}
            init(from decoder: any Decoder) throws { tags = try Set(from: decoder) }
            func encode(to encoder: any Encoder) throws { try Array(tags).encode(to: encoder) }
        }
        struct Mixed: Codable {
            var date = Date(timeIntervalSince1970: 0.1), id = UUID(), price = Decimal(string: "19.990")
            var link = URL(string: "https://example.com"), data = Data([0, 200]), wait = Duration.seconds(-1)
            var numbers = [Double.nan, -0.0, .infinity], large = UInt128.max, small = Int128.min
            var events: Set<Event> = [.none, .paid(nil, "a", tip: 1), .paid(1, "b", tip: nil)]
            var named: [String: Int?] = ["_0": 1, "_2": nil, "a": 3],
                pairs: [Double: Set<UInt8>] = [1: [1, 2, 3], 2: []]
            var wrapped = Wrapped()
        }
        #expect(try changed(Mixed(), as: Mixed.self) == [])
        #expect(try changed(Array(0..<50), as: Set<Int>.self) == [])
        #expect(try changed([-300, 0, 7], as: [Double].self) == [])
        #expect(try changed(Float(0.1), as: Double.self) == [])
        #expect(try changed(Data([1, 200]), as: [Int].self) == [])
        #expect(try changed([OrderForms.Line()], as: [OrderForms.TaggedLine].self) == [])
        #expect(try changed([OrderForms.TaggedLine()], as: [OrderForms.Line].self) == [])
    }
}
