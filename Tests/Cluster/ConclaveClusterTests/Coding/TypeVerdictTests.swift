import ConclaveBytes
import ConclaveCoding
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState
@testable import ConclaveRaft

/// An ordinary type, and the property for which all its values are refused.
private protocol Sample: Codable, SendableMetatype {
    static var refused: String? { get }
    init(_ random: inout TestRandom)
}

extension Sample {
    static var refused: String? { nil }
}

extension TestRandom {
    /// Often the value that a lost property gets.
    fileprivate mutating func small() -> Int { below(2) * below(1000) }
    fileprivate mutating func text() -> String { String(repeating: "a", count: below(3)) }
    fileprivate mutating func date() -> Date { Date(timeIntervalSinceReferenceDate: 8e8 + Double(small()) * 1.234567) }
}

private struct Stamp: Sample {
    static let style = Date.ISO8601FormatStyle(includingFractionalSeconds: true)
    var date: Date

    init(_ random: inout TestRandom) { date = random.date() }
    init(from decoder: any Decoder) throws { date = try Self.style.parse(String(from: decoder)) }
    func encode(to encoder: any Encoder) throws { try Self.style.format(date).encode(to: encoder) }
}

private struct Login: Sample {
    enum CodingKeys: CodingKey { case type, user, time }
    var user: String, date: Date

    init(_ random: inout TestRandom) {
        user = random.text()
        date = random.date()
    }

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        user = try fields.decode(String.self, forKey: .user)
        date = try Date(timeIntervalSince1970: fields.decode(Double.self, forKey: .time))
    }

    func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: CodingKeys.self)
        try fields.encode("login", forKey: .type)
        try fields.encode(user, forKey: .user)
        try fields.encode(date.timeIntervalSince1970, forKey: .time)
    }
}

private struct Price: Sample {
    var amount: Decimal

    init(_ random: inout TestRandom) { amount = Decimal(random.small() * 137) / 100 }
    init(from decoder: any Decoder) throws { amount = try Decimal(Double(from: decoder)) }
    func encode(to encoder: any Encoder) throws { try Double("\(amount)").encode(to: encoder) }
}

/// Stores only the bytes that are not read yet.
private struct Buffer: Sample {
    var bytes: [UInt8], readCount = 0

    init(_ random: inout TestRandom) {
        bytes = Array(repeating: 7, count: random.below(5))
        readCount = random.below(bytes.count + 1)
    }

    init(from decoder: any Decoder) throws { bytes = try decoder.singleValueContainer().decode([UInt8].self) }
    func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(Array(bytes[readCount...]))
    }
}

private final class RawBuffer: Sample {
    let pointer = UnsafeMutableRawPointer.allocate(byteCount: 1, alignment: 1)
    var readCount = 0, count: Int

    init(_ random: inout TestRandom) {
        readCount = random.below(3)
        count = readCount + random.below(3)
    }

    init(from decoder: any Decoder) throws { count = try String(from: decoder).count }
    deinit { pointer.deallocate() }
    func encode(to encoder: any Encoder) throws {
        try String(repeating: "x", count: count - readCount).encode(to: encoder)
    }
}

private struct Colour: Sample {
    var red: Int, green: Int

    init(_ random: inout TestRandom) {
        red = random.small()
        green = random.small()
    }

    init(from decoder: any Decoder) throws {
        (red, green) = try Int(from: decoder).quotientAndRemainder(dividingBy: 1000)
    }
    func encode(to encoder: any Encoder) throws { try (1000 * red + green).encode(to: encoder) }
}

private struct Sparse: Sample {
    enum CodingKeys: String, CodingKey { case tags = "t", count }
    var tags: [Int], count = 0

    init(_ random: inout TestRandom) {
        tags = Array(0..<random.below(2))
        count = random.small()
    }

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        tags = try fields.decodeIfPresent([Int].self, forKey: .tags) ?? []
        if fields.contains(.count) { count = try fields.decode(Int.self, forKey: .count) }
    }

    func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: CodingKeys.self)
        if !tags.isEmpty { try fields.encode(tags, forKey: .tags) }
        if count != 0 { try fields.encode(count, forKey: .count) }
    }
}

/// Writes its case beside the keys of its payload.
private enum Shape: Sample {
    struct Circle: Codable { var radius: Int, label: String? = nil }
    struct Square: Codable { var side: Int }
    enum CodingKeys: CodingKey { case type }
    case circle(Circle), square(Square)

    init(_ random: inout TestRandom) {
        self = random.below(2) == 0 ? .circle(Circle(radius: random.small())) : .square(Square(side: random.small()))
    }

    init(from decoder: any Decoder) throws {
        let isCircle = try decoder.container(keyedBy: CodingKeys.self).decode(String.self, forKey: .type) == "circle"
        self =
            try isCircle ? .circle(Circle(from: decoder)) : .square(decoder.singleValueContainer().decode(Square.self))
    }

    func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: CodingKeys.self)
        switch self {
        case .circle(let circle):
            try fields.encode("circle", forKey: .type)
            try circle.encode(to: encoder)
        case .square(let square):
            try fields.encode("square", forKey: .type)
            try square.encode(to: encoder)
        }
    }
}

private struct Renamed: Sample {
    enum CodingKeys: String, CodingKey { case name = "n", count = "c", date = "d" }
    var name: String?, count: Int?, date: Date

    init(_ random: inout TestRandom) {
        name = random.below(2) == 0 ? nil : random.text()
        count = random.below(2) == 0 ? nil : random.small()
        date = random.date()
    }
}

private struct Payment: Sample {
    static let refused: String? = "Payment.id"
    enum CodingKeys: CodingKey { case id, cents }
    let id = UUID()
    var cents: Int

    init(_ random: inout TestRandom) { cents = random.small() }
    init(from decoder: any Decoder) throws {
        cents = try decoder.container(keyedBy: CodingKeys.self).decode(Int.self, forKey: .cents)
    }
}

private struct Cart: Sample {
    static let refused: String? = "Cart.total"
    var prices: [Int]
    lazy var total = prices.reduce(0, +)

    init(_ random: inout TestRandom) {
        prices = [random.small()]
        if random.below(4) == 0 { _ = total }
    }
}

private struct Meter: Sample {
    static let refused: String? = "Meter.last"
    enum CodingKeys: CodingKey { case count }
    var count = 0, last: Result<Int, any Error> = .success(0)

    init(_ random: inout TestRandom) { last = .success(random.small()) }
}

private struct Customer: Sample {
    static let refused: String? = "Customer.email"
    enum CodingKeys: String, CodingKey { case name = "client" }
    var name = "", email = ""

    init(_ random: inout TestRandom) {
        name = random.text()
        email = random.text()
    }
}

private struct Slot<Value: Sample>: DurableBehavior {
    static var kind: String { "slot" }
    var value: Value?, turns = 0

    func receive(_ message: consuming Int, _ turn: inout Turn<Self>) {}
}

@Suite("Coding: one verdict for each type", .admitted(.computing)) struct TypeVerdictTests {
    private static var types: [any Sample.Type] {
        [
            Stamp.self, Login.self, Price.self, Buffer.self, RawBuffer.self, Colour.self, Sparse.self, Shape.self,
            Renamed.self, Payment.self, Cart.self, Meter.self, Customer.self,
        ]
    }

    /// Stores the value, and changes the state after each of two activations.
    private func store<Value: Sample>(_ value: Value) throws {
        var stored: StoredState?
        for turn in 1...3 {
            let state = try OpenedState<Slot<Value>>(stored, of: ActorKey(kind: "slot", key: "a"))
            if turn == 1 { state.value.value = value }
            state.value.turns = turn
            stored = try state.save()
        }
    }

    private func check<Value: Sample>(_ type: Value.Type, _ random: inout TestRandom) {
        for _ in 0..<testSize(quick: 40, full: 400) {
            let value = Value(&random)
            // Each use has another outermost type, and so its own judgement.
            let uses: [String: Result<Any, any Error>] = [
                "state": Result { try store(value) },
                "message": Result { try encodeStored([value]) },
                "command": Result { try MachineJSON.encodeMarked(["a": value]) },
            ]
            for (use, result) in uses {
                let refusal = if case .failure(let error) = result { "\(error)" } else { String?.none }
                let isRight = Value.refused.map { refusal?.contains($0) == true } ?? (refusal == nil)
                #expect(isRight, "\(value) as a \(use): \(refusal ?? "accepted")")
            }
        }
    }

    @Test("a type is accepted or refused for all its values, in each use", .proves("types-20"))
    func verdicts() {
        var random = TestRandom.seeded()
        for type in Self.types { check(type, &random) }
    }

    @Test("a state that its own decoder changes stays usable when it gains a field", .proves("types-8"))
    func addedField() throws {
        struct Grown: DurableBehavior {
            static let kind = "slot"
            var value: Stamp?, turns = 0, added = 0

            func receive(_ message: consuming Int, _ turn: inout Turn<Self>) {}
        }
        var random = TestRandom(seed: 1)
        var unstableCount = 0
        for _ in 0..<40 {
            let key = try ActorKey(kind: "slot", key: "a")
            let first = try OpenedState<Slot<Stamp>>(nil, of: key)
            first.value.value = Stamp(&random)
            let audit = FieldAudit()
            let second = try OpenedState<Grown>(first.save(), of: key, audit: audit)
            unstableCount += first.unstableFields.count
            second.value.added = 1
            #expect(try audit.changedByEncoding(includesConverted: true) == [])
            #expect(try second.save() != nil)
        }
        #expect(unstableCount > 0)
    }
}
