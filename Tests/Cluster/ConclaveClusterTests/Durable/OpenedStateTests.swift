import Conclave
import ConclaveCoding
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

private protocol Plain: DurableBehavior where Message == Int {}

extension Plain {
    static var kind: String { "plain" }
    mutating func receive(_ message: consuming Int, _ turn: inout Turn<Self>) {}
}

/// State of version 0 around a value.
private struct Holding<Value: Codable & SendableMetatype>: Plain {
    var count = 0
    var value: Value?
}

private struct Line: Codable, Hashable { var name: String }

private struct ColouredLine: Codable, Hashable {
    var name: String
    var colour: String?
}

/// Writes fields that it never reads: a random constant, and a stamp that differs each time.
private struct StampedLine: Codable, HasUnstoredProperties {
    static let unstoredProperties: Set<String> = ["id"]
    enum CodingKeys: CodingKey { case name, id, stamp }
    let id = UUID()
    var name: String

    init(name: String) { self.name = name }
    init(from decoder: any Decoder) throws {
        name = try decoder.container(keyedBy: CodingKeys.self).decode(String.self, forKey: .name)
    }

    func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: CodingKeys.self)
        try fields.encode(name, forKey: .name)
        try fields.encode(id, forKey: .id)
        try fields.encode(UUID(), forKey: .stamp)
    }
}

@Suite(.admitted(.computing)) struct OpenedStateTests {
    private func open<Actor: Plain>(_ stored: StoredState?, as: Actor.Type) throws -> OpenedState<Actor> {
        try OpenedState(stored, of: ActorKey(kind: "plain", key: "a"))
    }

    private func change<Actor: Plain>(_ stored: StoredState?, as type: Actor.Type, _ body: (inout Actor) -> Void) throws
        -> StoredState
    {
        let state = try open(stored, as: type)
        body(&state.value)
        return try #require(try state.save())
    }

    private func store<Value: Codable & SendableMetatype>(_ value: Value) throws -> StoredState {
        try change(nil, as: Holding<Value>.self) { $0.value = value }
    }

    /// What the newer build reads after the older one has changed its value.
    private func rollBack<New: Codable & SendableMetatype, Old: Codable & SendableMetatype>(
        _ value: New,
        to: Old.Type,
        _ body: (inout Old) -> Void = { _ in }
    ) throws -> New? {
        let state = try open(store(value), as: Holding<Old>.self)
        // The first write must leave the second one able to keep the fields too.
        state.value.count += 1
        _ = try state.save()
        state.value.count += 1
        body(&state.value.value!)
        return try open(state.save(), as: Holding<New>.self).value.value
    }

    private let lines = [ColouredLine(name: "a", colour: "red"), ColouredLine(name: "b", colour: "blue")]

    @Test("unchanged elements keep their unknown fields when the list changes")
    func elements() throws {
        #expect(try rollBack(lines, to: [Line].self) { $0.reverse() } == lines.reversed())
        #expect(try rollBack(lines, to: [Line].self) { $0.removeFirst() } == [lines[1]])
        #expect(
            try rollBack(lines, to: [Line].self) { $0.insert(Line(name: "c"), at: 0) } == [.init(name: "c")] + lines
        )
        #expect(try rollBack([lines, []], to: [[Line]].self) { $0.reverse() } == [[], lines])
        let many = Set((0..<50).map { ColouredLine(name: "\($0)", colour: "c\($0)") })
        #expect(try rollBack(many, to: Set<Line>.self) { $0.insert(Line(name: "c")) } == many.union([.init(name: "c")]))
    }

    @Test("a change is refused if an unknown field has no certain element", .proves("durable-18"))
    func ambiguousElements() throws {
        #expect(clusterFailure { try rollBack(lines, to: [Line].self) { $0[0].name = "c" } } == .incompatible)
        let twins = lines.map { ColouredLine(name: "a", colour: $0.colour) }
        #expect(clusterFailure { try rollBack(twins, to: [Line].self) { $0.removeLast() } } == .incompatible)
        #expect(try rollBack(twins, to: [Line].self) == twins)
    }

    @Test("the values of a dictionary keep their unknown fields by key")
    func dictionaries() throws {
        let named = ["x": lines[0], "y": lines[1]]
        #expect(try rollBack(named, to: [String: Line].self) { $0["y"] = nil } == ["x": lines[0]])
        let replaced = clusterFailure { try rollBack(named, to: [String: Line].self) { $0["x"] = Line(name: "c") } }
        #expect(replaced == .incompatible)
        // Such keys alternate with their values in a list.
        var table = Dictionary(
            uniqueKeysWithValues: (0..<50).map { (UUID(), ColouredLine(name: "a", colour: "\($0)")) }
        )
        let key = try #require(table.keys.first)
        #expect(clusterFailure { try rollBack(table, to: [UUID: Line].self) { $0[key]?.name = "c" } } == .incompatible)
        let result = try rollBack(table, to: [UUID: Line].self) { $0[key] = nil }
        table[key] = nil
        #expect(result == table)
    }

    @Test("an enum keeps unknown payloads, and a compact value its last values")
    func payloads() throws {
        enum Old: Codable { case open(Int), closed }
        enum New: Codable, Equatable { case open(by: String?, Int), closed }
        #expect(try rollBack(New.open(by: "ann", 1), to: Old.self) == .open(by: "ann", 1))
        #expect(
            clusterFailure { try rollBack(New.open(by: "ann", 1), to: Old.self) { $0 = .open(2) } } == .incompatible
        )
        #expect(try rollBack(New.open(by: "ann", 1), to: Old.self) { $0 = .closed } == .closed)
        struct Short: CompactCodable {
            var x: Int
            func write(to writer: inout CompactWriter) throws { try writer.write(x) }
            init(reading reader: inout CompactReader) throws { x = try reader.read() }
        }
        let move = Coding.Move(x: 1, note: "a")
        #expect(try rollBack(move, to: Short.self) == move)
        #expect(clusterFailure { try rollBack(move, to: Short.self) { $0.x = 2 } } == .incompatible)
    }

    @Test("fields that a build writes but does not read are its own", .proves("durable-18"))
    func ownFields() throws {
        struct Limited: Plain {
            var count = 0, limit = 100
            var value: [StampedLine]?
        }
        let stored = try store([StampedLine(name: "a")])
        let bare = StoredState(version: 0, bytes: try Coding.encode(Holding(value: [StampedLine(name: "a")])))
        let next = try change(stored, as: Holding<[StampedLine]>.self) { $0.value?[0].name = "b" }
        #expect(try open(next, as: Limited.self).value.value?.map(\.name) == ["b"])
        #expect(try open(stored, as: Limited.self).value.limit == 100)
        // Without the writer's note, nothing shows that the stored values are derived.
        #expect(clusterFailure { try open(bare, as: Holding<[StampedLine]>.self) } == .incompatible)
    }

    @Test("a turn is refused if it stores a property that init(from:) does not read", .proves("types-20"))
    func unreadProperty() throws {
        struct Customer: Codable {
            enum CodingKeys: CodingKey { case name, email }
            var name = "", email: String?

            init(email: String?) { self.email = email }
            init(from decoder: any Decoder) throws {
                name = try decoder.container(keyedBy: CodingKeys.self).decode(String.self, forKey: .name)
            }
        }
        // This value lets the type pass as complete.
        _ = try store([Customer(email: nil)])
        let error = #expect(throws: ClusterError.self) { _ = try store([Customer(email: "ann@example.com")]) }
        #expect(error?.reason == .invalid && error?.description.contains("Customer.email") == true)
    }

    @Test("a renamed or moved optional is refused, but a nil one after a rollback is not", .proves("durable-18"))
    func optionals() throws {
        struct Old: Codable { var isBlocked: Bool?, coupon: String? }
        struct Renamed: Codable { var isBanned: Bool?, coupon: String? }
        struct Extended: Codable, Equatable { var isBlocked: Bool?, coupon: String?, level: Int? }
        let old = Old(isBlocked: true)
        #expect(clusterFailure { try open(store(old), as: Holding<Renamed>.self) } == .incompatible)
        #expect(clusterFailure { try open(store([old]), as: Holding<[Renamed]>.self) } == .incompatible)
        #expect(clusterFailure { try open(store(["k": old]), as: Holding<[String: Renamed]>.self) } == .incompatible)
        struct Moved: Plain {
            struct Rest: Codable { var coupon: String? }
            var count = 0
            var value: Rest?, isBlocked: Bool?
        }
        #expect(clusterFailure { try open(store(old), as: Moved.self) } == .incompatible)
        #expect(try rollBack(Extended(level: 1), to: Old.self) == Extended(level: 1))
        #expect(try rollBack(Extended(), to: Old.self) { $0.coupon = "c" } == Extended(coupon: "c"))
        #expect(try rollBack(["k": [Extended(level: 1)]], to: [String: [Old]].self) == ["k": [Extended(level: 1)]])
    }

    @Test("a value whose error the type catches is not overwritten")
    func caughtError() throws {
        struct Lenient: Codable {
            var colour: Coding.Colour
            init(from decoder: any Decoder) throws {
                colour =
                    (try? decoder.container(keyedBy: CodingKeys.self).decode(Coding.Colour.self, forKey: .colour))
                    ?? .red
            }
        }
        #expect(clusterFailure { try rollBack(["colour": "blue"], to: Lenient.self) } == .incompatible)
    }

    @Test("state of a lower version loses only listed fields", .proves("durable-19"))
    func lowerVersion() throws {
        struct First: Plain { var balance = 0, note = "", isBlocked: Bool? }
        struct Second: Plain {
            static let version = 1
            static let removedFields: Set = ["note"]
            var balance = 0, isBlocked: Bool?
        }
        struct Cents: Plain {
            static let version = 1
            var cents = 0, isBlocked: Bool?
        }
        struct Banned: Plain {
            static let version = 1
            var balance = 0, isBanned: Bool?
        }
        let idle = try change(nil, as: First.self) {
            $0.balance = 500
            $0.isBlocked = true
        }
        #expect(clusterFailure { try open(idle, as: Cents.self) } == .incompatible)
        #expect(clusterFailure { try open(idle, as: Banned.self) } == .incompatible)
        let next = try change(idle, as: Second.self) { $0.balance += 1 }
        #expect(try WireFormat.json(next.bytes) { $0 } == "{balance:501,isBlocked:true}")
    }

    @Test("declared fields are stable, and include nil optionals but no dictionary keys")
    func declared() {
        struct Small: Plain { var table = ["a": Line(name: "")], coupon: String? }
        struct Large: Plain { var table = ["b": Line(name: ""), "c": Line(name: "")], coupon: String? = "set" }
        #expect(declaredFields(of: Small.self) == declaredFields(of: Large.self))
        let paths: [UInt64] = [0, 9_412_779_793_688_414_263, 16_398_775_526_859_585_498, 18_148_595_287_677_051_505]
        #expect(declaredFields(of: Small.self) == paths)
    }

    @Test("the writer's note is invisible to a decoder")
    func note() throws {
        let stored = try store(ColouredLine(name: "a"))
        #expect(stored.bytes != (try Coding.encode(Holding(value: ColouredLine(name: "a")))))
        #expect(try Coding.unread(Holding<ColouredLine>.self, stored.bytes).isEmpty)
        #expect(try WireFormat.json(stored.bytes) { $0 } == "{count:0,value:{name:a}}")
    }

    @Test("the digest of a case covers nested cases, but no other arguments")
    func cases() throws {
        enum Payment: Codable { case pay(Int), refund(Int) }
        enum Message: Codable { case payment(note: String?, Payment), close, add(Int, Line) }
        func digest(_ message: Message) throws -> UInt32 { caseDigest(of: try Coding.encode(message)) }
        let distinct: [Message] = [.payment(note: nil, .pay(1)), .payment(note: nil, .refund(1)), .close]
        #expect(Set(try distinct.map(digest)).count == 3)
        #expect(try digest(.payment(note: "a", .pay(2))) == digest(distinct[0]))
        #expect(try digest(.add(1, Line(name: "a"))) == digest(.add(2, Line(name: "b"))))
        #expect(try digest(.close) == 3_886_520_060)
        #expect(caseDigest(of: [0xFF]) == 1)
    }

    @Test("the digest of arguments ignores nil fields and the order of hashed collections")
    func arguments() {
        enum Old: Codable { case put(Set<Int>, [Double: Int], [String: Int], [Int], Reply<Int>?) }
        enum New: Codable { case put(note: String?, Set<Int>, [Double: Int], [String: Int], [Int], Reply<Int>?) }
        func digest(capacity: Int, list: [Int] = [1, 2], shift: Int = 0, isNew: Bool = false) -> UInt32 {
            var set = Set<Int>(minimumCapacity: capacity)
            var pairs = [Double: Int](minimumCapacity: capacity)
            var named = [String: Int](minimumCapacity: capacity)
            for number in 0..<20 {
                set.insert(number)
                pairs[Double(number)] = (number + shift) % 20
                named["\(number)"] = number
            }
            if isNew { return argumentDigest(of: New.put(note: nil, set, pairs, named, list, nil)) }
            return argumentDigest(of: Old.put(set, pairs, named, list, nil))
        }
        let equal = [digest(capacity: 0), digest(capacity: 999), digest(capacity: 99, isNew: true)]
        #expect(Set(equal) == [893_930_357])
        #expect(digest(capacity: 0) != digest(capacity: 0, list: [2, 1]))
        #expect(digest(capacity: 0) != digest(capacity: 0, shift: 1))
        #expect(Reply<Int>.self as Any.Type is any OmittedFromDigest.Type)
    }
}
